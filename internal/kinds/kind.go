package kinds

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/traffic"
)

// APIVersion is the group and version of federator's own kinds, and of its CRDs.
const APIVersion = "federator.dev/v1alpha1"

// Info is the part of a [Declaration] that does not depend on the Go type.
type Info struct {
	// Name is the value of "kind" in documents, such as "ExportRule".
	Name string
	// APIVersion is the value of "apiVersion". The default is [APIVersion].
	APIVersion string
	// OlderAPIVersions are also accepted. They have the same schema.
	OlderAPIVersions []string
	// Plural and Aliases are other names on the command line, in lower case.
	Plural  string
	Aliases []string
	// ShortForm is the value of "kind" in the files of release 0.2, which have only kind, name and
	// spec. New kinds leave it empty.
	ShortForm string

	// Namespaced objects are named NAMESPACE/NAME. Only the object called GlobalName, if that is
	// set, has no namespace.
	Namespaced bool
	GlobalName string
	// DottedNames allows every name that Kubernetes does. Otherwise it must be that of a service.
	DottedNames bool
	// PerCluster objects belong to one cluster of the region, and metadata.cluster names it.
	PerCluster bool

	// StoredAs is the kind of the replicated object that holds the spec. It is stored data, so it
	// must never change. The default is Name in lower case.
	StoredAs catalog.ObjectKind
	// Role is the lowest role that may write the kind. The default is admin. Every role may read it.
	Role catalog.Role
	// Protocol is the Raft protocol that every replica of every region must support before an object
	// is written. The first write raises the region to it. The default is the protocol of StoredAs.
	Protocol int
}

// Declaration describes a kind whose spec has the Go type T. The JSON encoding of T is what the
// client sends and the region stores. If *T has a method Limitations or Warnings, the loader
// warns of its result.
type Declaration[T any] struct {
	Info
	// Required lists the fields that a spec in a file must have.
	Required []string
	// Validate returns everything that is wrong with an object. It runs in the client and again in
	// the agent. An error with a method FieldPath() []string is reported at the line of that field.
	Validate func(name string, spec T) []error
	// Columns are shown by "federator get", after the name.
	Columns []Column[T]

	// Read and Print convert between T and the spec of a document. Set them only if that spec
	// differs from the JSON encoding of T.
	Read  func(*Document) T
	Print func(name string, spec T) any
}

// Column is a column of the table that "federator get" prints.
type Column[T any] struct {
	Heading string
	Value   func(T) string
}

// Kind is a declared kind. Its methods accept specs as JSON.
type Kind struct {
	Info
	// Headings are those of the declared columns.
	Headings []string
	codec    codec
}

// codec hides the type parameter of a [Declaration].
type codec interface {
	read(*Document) any
	check(name string, spec []byte) ([]byte, error)
	print(name string, spec []byte) (any, error)
	row(spec []byte) ([]string, error)
}

// Declare returns the kind that d describes.
func Declare[T any](d Declaration[T]) *Kind {
	d.APIVersion = cmp.Or(d.APIVersion, APIVersion)
	d.StoredAs = cmp.Or(d.StoredAs, catalog.ObjectKind(strings.ToLower(d.Name)))
	d.Protocol = cmp.Or(d.Protocol, d.StoredAs.Protocol())
	d.Role = cmp.Or(d.Role, catalog.RoleAdmin)
	k := &Kind{Info: d.Info, codec: d}
	for _, c := range d.Columns {
		k.Headings = append(k.Headings, c.Heading)
	}
	return k
}

// Check decodes a spec strictly and validates it. It returns the canonical JSON of the spec.
func (k *Kind) Check(name string, spec []byte) ([]byte, error) {
	if err := k.checkName(name); err != nil {
		return nil, err
	}
	return k.codec.check(name, spec)
}

// Row returns the cells of the declared columns.
func (k *Kind) Row(spec []byte) ([]string, error) { return k.codec.row(spec) }

// Ref returns how messages and the command line refer to an object, such as "exportrule/payments".
func (k *Kind) Ref(name string) string { return strings.ToLower(k.Name) + "/" + name }

// maxName is the longest name of an object, in bytes.
const maxName = 253

// checkName applies the rules that all kinds share.
func (k *Kind) checkName(name string) error {
	switch {
	case name == "" || len(name) > maxName || strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' }):
		return fmt.Errorf("expected a name of 1 to %d ASCII characters without spaces, found %.100q", maxName, name)
	case k.DottedNames:
		namespace, name, _ := strings.Cut(name, "/")
		if !traffic.IsSubdomain(name) {
			return fmt.Errorf("expected NAMESPACE/NAME with a name of lower-case letters, digits, '-' and '.', found the name %.100q", name)
		}
		return catalog.ValidateLabel("namespace", namespace)
	case k.Namespaced && name != k.GlobalName:
		_, err := catalog.ParseServiceName(name)
		return err
	case strings.Contains(name, "/"):
		return fmt.Errorf("expected a name without '/', found %q: a %s has no namespace", name, k.Name)
	}
	return nil
}

func (d Declaration[T]) read(doc *Document) any {
	var spec T
	if d.Read != nil && !doc.shortForm {
		spec = d.Read(doc)
	} else {
		doc.Decode(doc.Spec, "spec", &spec)
	}
	doc.require(d.Required)
	if doc.OK() && d.Validate != nil { // a field that could not be read would be reported twice
		for _, err := range d.Validate(doc.Name, spec) {
			doc.report(err)
		}
	}
	if limited, ok := any(&spec).(interface{ Limitations() traffic.Limitations }); ok && doc.OK() {
		doc.warnOfLimitations(limited.Limitations())
	}
	if doubtful, ok := any(&spec).(interface{ Warnings() []error }); ok && doc.OK() {
		for _, warning := range doubtful.Warnings() {
			doc.warn(warning)
		}
	}
	return spec
}

func (d Declaration[T]) check(name string, data []byte) ([]byte, error) {
	var spec T
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&spec); err != nil {
		return nil, fmt.Errorf("cannot decode the spec: %w", err)
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("cannot decode the spec: expected one JSON value, found more")
	}
	if d.Validate != nil {
		if err := errors.Join(d.Validate(name, spec)...); err != nil {
			return nil, err
		}
	}
	return json.Marshal(spec)
}

func (d Declaration[T]) print(name string, data []byte) (any, error) {
	if d.Print == nil {
		return json.RawMessage(data), nil
	}
	var spec T
	err := json.Unmarshal(data, &spec)
	return d.Print(name, spec), err
}

func (d Declaration[T]) row(data []byte) (cells []string, err error) {
	var spec T
	err = json.Unmarshal(data, &spec)
	for _, c := range d.Columns {
		cells = append(cells, c.Value(spec))
	}
	return cells, err
}
