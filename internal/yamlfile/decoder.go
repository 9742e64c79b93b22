package yamlfile

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Error means that a file is refused although it may be valid YAML.
type Error struct {
	// Line counts from 1. It is 0 if the error concerns the whole file.
	Line   int
	Reason string
}

func (e *Error) Error() string {
	if e.Line == 0 {
		return e.Reason
	}
	return fmt.Sprintf("line %d: %s", e.Line, e.Reason)
}

// Decoder reads the documents of one file.
type Decoder struct {
	library *yaml.Decoder
	tooMany error
	expander
}

// NewDecoder returns a decoder for YAML documents, or for JSON objects that follow each other.
func NewDecoder(data []byte) *Decoder {
	if err := CheckSize(data); err != nil {
		return &Decoder{tooMany: err}
	}
	return &Decoder{library: yaml.NewDecoder(bytes.NewReader(jsonAsYAML(data)))}
}

// Next returns the next document, which has one child. The error is io.EOF after the last one, an
// [*Error], or a syntax error of the YAML library.
//
// The expansions of an alias share the nodes below it, so the caller must not change a node.
func (d *Decoder) Next() (*yaml.Node, error) {
	if d.tooMany != nil {
		return nil, d.tooMany
	}
	var document yaml.Node
	if err := d.library.Decode(&document); err != nil {
		return nil, err
	}
	if _, err := d.expand(&document); err != nil {
		return nil, err
	}
	return &document, nil
}

// Expanded reports whether the documents so far had an alias or a merge key.
func (d *Decoder) Expanded() bool { return d.added.values > 0 }

// WholeNumber parses an integer in the spellings that kubectl accepts, such as 1000000, 1_000_000,
// 0xf4240 and 1e+06, which is how Helm prints it. A leading zero does not mean octal.
func WholeNumber(text string) (n int64, ok bool) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, true
	}
	if strings.HasPrefix(text, "0x") || strings.HasPrefix(text, "0o") {
		n, err := strconv.ParseInt(text, 0, 64)
		return n, err == nil
	}
	const exact = 1 << 53
	f, err := strconv.ParseFloat(text, 64)
	// A fraction of three digits may be a group of thousands: 1.000.
	_, fraction, _ := strings.Cut(text, ".")
	if err != nil || f != math.Trunc(f) || math.Abs(f) > exact || fraction == "000" {
		return 0, false
	}
	return int64(f), true
}

// Bool parses true and false, and the spellings of YAML 1.1 that kubectl accepts.
func Bool(text string) (value, ok bool) {
	switch strings.ToLower(text) {
	case "true", "yes", "y", "on":
		return true, true
	case "false", "no", "n", "off":
		return false, true
	}
	return false, false
}
