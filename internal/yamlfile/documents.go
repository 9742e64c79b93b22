package yamlfile

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v3"
)

// The limits of a file of documents.
const (
	MaxBytes     = 1 << 20
	MaxDocuments = 1000
	MaxErrors    = 100 // reported; what is beyond is counted

	maxKept = 100_000 // mistakes; what is beyond is not counted
)

// Form is what the documents of a file have to be, each with a spec of type T:
//
//	kind: Policy
//	name: shop/checkout
//	spec: {regionOrder: [us-west, eu-central]}
type Form[T any] struct {
	Kind string
	// One and Many name the things in mistakes: "policy", "policies".
	One, Many string
	// Validate returns all errors of a document. An error with a method FieldPath() []string is
	// reported at that field; the path begins with "name" or with a field of the spec. Other errors
	// are reported at the start of the document, and only if the whole document could be parsed.
	Validate func(name string, spec T) []error
}

// Named is one document of a file.
type Named[T any] struct {
	Name string
	Spec T
	// Line is where the document begins, from 1.
	Line int
}

// located is an error that knows which field it is about.
type located interface {
	error
	FieldPath() []string
}

// Documents reads a file. There is at least one document; all are valid, in the
// order of the file, each name once. The error is a [Mistakes] with everything that is
// wrong, or says that the file is too big or has no document.
func Documents[T any](data []byte, form Form[T]) ([]Named[T], error) {
	if len(data) > MaxBytes {
		return nil, fmt.Errorf("%s: expected at most %d bytes, found %d: split the file", form.Many, MaxBytes, len(data))
	}
	roots, err := Parse(data)
	if err != nil {
		return nil, err
	}
	if len(roots) > MaxDocuments {
		return nil, refusal(roots[MaxDocuments].Line, fmt.Sprintf("expected at most %d documents: split the file", MaxDocuments))
	}
	f := file[T]{form: form, seen: make(map[string]int)}
	for _, root := range roots {
		f.document(root)
	}
	if len(f.mistakes) > 0 {
		return nil, Mistakes(f.mistakes)
	}
	if len(f.read) == 0 {
		return nil, fmt.Errorf("%s: expected at least one document with kind, name and spec, found none", form.Many)
	}
	return f.read, nil
}

// file is a file in the reading.
type file[T any] struct {
	form     Form[T]
	read     []Named[T]
	seen     map[string]int // line of each name
	mistakes []Mistake
}

func (f *file[T]) fail(line int, reason string) {
	f.mistakes = append(f.mistakes, Mistake{Line: line, Reason: reason})
}

func (f *file[T]) document(root *yaml.Node) {
	if what := misplaced(root); what != "" {
		f.fail(root.Line, fmt.Sprintf("%s; expected kind: %s, name and spec", what, f.form.Kind))
		return
	}
	if n := ValueOf(root, "kind"); n != nil && n.Value != f.form.Kind && slices.Contains([]string{"Policy", "ExportRule", "DrillSchedule"}, n.Value) {
		f.fail(n.Line, fmt.Sprintf("kind: expected %q, found %q", f.form.Kind, n.Value)) // what follows is right for that one
		return
	}
	if len(f.mistakes) >= maxKept {
		return
	}
	r := NewReader(maxKept - len(f.mistakes))
	r.values = make(map[*yaml.Node]map[string]*yaml.Node)
	var kind string
	d := Named[T]{Line: root.Line}
	found := r.Fields(root, "", []Field{
		Required("kind", func(n *yaml.Node, at string) { kind = r.Text(n, at) }),
		Required("name", func(n *yaml.Node, at string) { d.Name = r.Text(n, at) }),
		Required("spec", func(n *yaml.Node, at string) { r.decode(n, reflect.ValueOf(&d.Spec).Elem(), at) }),
	})
	if n := found["kind"]; n != nil && kind != f.form.Kind && !r.broken[n] {
		r.Fail(n, "kind: expected %q, found %q", f.form.Kind, Clip(kind))
	}
	f.validate(r, root, found, d)
	if n := found["name"]; n != nil && !r.broken[n] {
		f.once(r, n, d)
	}
	f.mistakes = append(f.mistakes, r.Mistakes()...)
	f.read = append(f.read, d)
}

// misplaced recognizes a document that is meant for another command, and names that command.
// Otherwise it returns "".
func misplaced(root *yaml.Node) string {
	switch {
	case ValueOf(root, "apiVersion") != nil:
		return "this is a Kubernetes object, which belongs to kubectl apply"
	case ValueOf(root, "kind") == nil && ValueOf(root, "services") != nil:
		return "this is a services file, which belongs to federator apply -f FILE"
	}
	return ""
}

// once notes the name of a document, and fails if it came before.
func (f *file[T]) once(r *Reader, n *yaml.Node, d Named[T]) {
	if first, twice := f.seen[d.Name]; twice {
		r.Fail(n, "name: expected each %s once, found %q again (first at line %d)", f.form.One, Clip(d.Name), first)
		return
	}
	f.seen[d.Name] = d.Line
}

// validate adds what is wrong with the values that could be read.
func (f *file[T]) validate(r *Reader, root *yaml.Node, found map[string]*yaml.Node, d Named[T]) {
	subject := ""
	if n := found["name"]; n != nil && !r.broken[n] {
		subject = fmt.Sprintf("%s %q: ", f.form.One, Clip(d.Name))
	}
	for _, err := range f.form.Validate(d.Name, d.Spec) {
		at := root
		if wrong, ok := errors.AsType[located](err); ok {
			if path := wrong.FieldPath(); path[0] == "name" {
				at = found["name"]
			} else if at = found["spec"]; at != nil {
				at = r.locate(at, path)
			}
		}
		if at != nil && !r.brokenIn(at) {
			r.note(at, subject+err.Error())
		}
	}
}
