package kinds

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/traffic"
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

// Declare returns the kind that d describes.
func Declare[T any](d Declaration[T]) *Kind {
	c := codec{newSpec: func() any { return new(T) }, required: d.Required}
	c.validate = func(name string, spec any) []error {
		if d.Validate == nil {
			return nil
		}
		return d.Validate(name, *spec.(*T))
	}
	c.cells = func(spec any) (cells []string) {
		for _, column := range d.Columns {
			cells = append(cells, column.Value(*spec.(*T)))
		}
		return cells
	}
	if d.Read != nil {
		c.readSpec = reader(d.Read)
	}
	if d.Print != nil {
		c.printSpec = printer(d.Print)
	}
	var headings []string
	for _, column := range d.Columns {
		headings = append(headings, column.Heading)
	}
	return newKind(d.Info, headings, c)
}

// newKind fills in the defaults of info.
func newKind(info Info, headings []string, c codec) *Kind {
	info.APIVersion = cmp.Or(info.APIVersion, APIVersion)
	info.StoredAs = cmp.Or(info.StoredAs, catalog.ObjectKind(strings.ToLower(info.Name)))
	info.Protocol = cmp.Or(info.Protocol, info.StoredAs.Protocol())
	info.Role = cmp.Or(info.Role, catalog.RoleAdmin)
	return &Kind{Info: info, Headings: headings, codec: c}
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
