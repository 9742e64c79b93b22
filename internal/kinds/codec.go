package kinds

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/federator/federator/internal/policy/traffic"
)

// codec is a declaration without its type parameter. Each spec is a pointer to a value of that type.
type codec struct {
	newSpec  func() any
	required []string
	validate func(name string, spec any) []error
	cells    func(spec any) []string
	// readSpec and printSpec are nil if the spec of a document is the JSON encoding of the type.
	readSpec  func(*Document) any
	printSpec func(name string, spec any) any
}

func reader[T any](read func(*Document) T) func(*Document) any {
	return func(d *Document) any { return new(read(d)) }
}

func printer[T any](convert func(string, T) any) func(string, any) any {
	return func(name string, spec any) any { return convert(name, *spec.(*T)) }
}

func (c codec) read(doc *Document) (spec any) {
	if c.readSpec != nil && !doc.shortForm {
		spec = c.readSpec(doc)
	} else {
		spec = c.newSpec()
		doc.Decode(doc.Spec, "spec", spec)
	}
	doc.require(c.required)
	if doc.OK() { // a field that could not be read would be reported twice
		for _, err := range c.validate(doc.Name, spec) {
			doc.report(err)
		}
	}
	if limited, ok := spec.(interface{ Limitations() traffic.Limitations }); ok && doc.OK() {
		doc.warnOfLimitations(limited.Limitations())
	}
	if doubtful, ok := spec.(interface{ Warnings() []error }); ok && doc.OK() {
		for _, warning := range doubtful.Warnings() {
			doc.warn(warning)
		}
	}
	return spec
}

func (c codec) check(name string, data []byte) ([]byte, error) {
	spec := c.newSpec()
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(spec); err != nil {
		return nil, fmt.Errorf("cannot decode the spec: %w", err)
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("cannot decode the spec: expected one JSON value, found more")
	}
	if err := errors.Join(c.validate(name, spec)...); err != nil {
		return nil, err
	}
	return json.Marshal(spec)
}

func (c codec) print(name string, data []byte) (any, error) {
	if c.printSpec == nil {
		return json.RawMessage(data), nil
	}
	spec := c.newSpec()
	err := json.Unmarshal(data, spec)
	return c.printSpec(name, spec), err
}

func (c codec) row(data []byte) ([]string, error) {
	spec := c.newSpec()
	err := json.Unmarshal(data, spec)
	return c.cells(spec), err
}
