package kinds

import (
	"errors"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/yamlfile"
	"github.com/federator/federator/source/file"
)

// Document is a YAML document that is being read. Its reader collects the mistakes.
type Document struct {
	*yamlfile.Reader
	// Name is NAME or NAMESPACE/NAME. [Declaration.Read] may change it.
	Name string
	// Spec is the value of "spec".
	Spec *yaml.Node
	// Annotations is nil if there are none.
	Annotations *yaml.Node
	// NoGateways leaves out the parts of a route or a grant that concern Gateways.
	NoGateways bool
	// ReadFile reads a file that the document refers to.
	ReadFile file.ReadFile

	kind      *Kind
	nameNode  *yaml.Node
	cluster   string
	namespace string // for an object that names none
	warnings  []yamlfile.Mistake
}

// ignore accepts a field that Kubernetes uses and federator does not store.
func ignore(name string) yamlfile.Field {
	return yamlfile.Optional(name, func(*yaml.Node, string) {})
}

// readHeader reads everything but the content of the spec.
func (d *Document) readHeader(root *yaml.Node) {
	d.Fields(root, "", []yamlfile.Field{
		ignore("kind"),
		yamlfile.Required("spec", func(n *yaml.Node, _ string) { d.Spec = n }),
		ignore("apiVersion"),
		ignore("status"),
		yamlfile.Required("metadata", d.readMetadata),
	})
	if !d.OK() {
		return
	}
	if err := d.kind.checkName(d.Name); err != nil {
		d.Fail(d.nameNode, "%v", err)
	}
}

// useDefaultNamespace completes a name without a namespace. The global object keeps its name, unless
// it is for one service.
func (d *Document) useDefaultNamespace() {
	global := d.Name == d.kind.GlobalName && yamlfile.ValueOf(d.Spec, "service") == nil
	if d.kind.Namespaced && d.namespace != "" && !global && !strings.Contains(d.Name, "/") {
		d.Name = d.namespace + "/" + d.Name
	}
}

func (d *Document) readName(n *yaml.Node, at string) { d.Name, d.nameNode = d.Text(n, at), n }

func (d *Document) readMetadata(n *yaml.Node, at string) {
	fields := []yamlfile.Field{
		yamlfile.Required("name", d.readName),
		yamlfile.Optional("namespace", func(n *yaml.Node, at string) {
			if d.namespace != "" && n.Kind == yaml.ScalarNode && (n.Value == "" || yamlfile.IsNull(n)) {
				return
			}
			d.Name = d.Text(n, at) + "/" + d.Name
			if !d.kind.Namespaced {
				d.Fail(n, "%s: a %s has no namespace; remove this field", at, d.kind.Name)
			}
		}),
		yamlfile.Optional("annotations", func(n *yaml.Node, _ string) { d.Annotations = n }),
		ignore("labels"), ignore("creationTimestamp"), ignore("finalizers"), ignore("generation"),
		ignore("managedFields"), ignore("ownerReferences"), ignore("resourceVersion"), ignore("uid"),
		ignore("deletionGracePeriodSeconds"), ignore("deletionTimestamp"), ignore("generateName"), ignore("selfLink"),
	}
	if d.kind.PerCluster {
		fields = append(fields, yamlfile.Optional("cluster", func(n *yaml.Node, at string) {
			d.cluster = d.Text(n, at)
			if d.cluster == "" {
				d.warnAt(n, at+" is empty, so its default applies; give it a value, or remove it")
			}
		}))
	}
	found := d.Fields(n, at, fields)
	d.useDefaultNamespace()
	if d.OK() && d.kind.Namespaced && found["namespace"] == nil && d.namespace == "" && d.Name != d.kind.GlobalName {
		d.Fail(n, "%s.namespace: expected the namespace of this %s, found none; add it, or pass --namespace", at, d.kind.Name)
	}
}

func (d *Document) require(fields []string) {
	for _, field := range fields {
		if d.Spec.Kind == yaml.MappingNode && yamlfile.ValueOf(d.Spec, field) == nil {
			d.Fail(d.Spec, "spec.%s: expected a value, found none", field)
		}
	}
}

// LongText reads a string that may be longer than [yamlfile.MaxText], such as a certificate.
func (d *Document) LongText(n *yaml.Node, at string) string {
	if n.Kind != yaml.ScalarNode || yamlfile.IsNull(n) {
		d.Fail(n, "%s: expected text, found %s", at, yamlfile.Describe(n))
	}
	return n.Value
}

// DecodeWithLongTexts decodes the spec, and hides those of the nodes from the decoder that are longer than
// [yamlfile.MaxText]. The caller then takes their values from the nodes.
func (d *Document) DecodeWithLongTexts(into any, nodes []*yaml.Node) {
	for _, n := range nodes {
		if text := n.Value; len(text) > yamlfile.MaxText {
			n.Value = "long text"
			defer func() { n.Value = text }()
		}
	}
	d.Decode(d.Spec, "spec", into)
}

// Report records each validation error at the line of its field, or else at the line of the name.
func (d *Document) Report(errs ...error) {
	for _, err := range errs {
		d.Fail(d.nodeOf(err), "%s: %v", d.kind.Ref(d.Name), err)
	}
}

// Warn is like [Document.Report], for settings that do not make the object invalid.
func (d *Document) Warn(warnings ...error) {
	for _, warning := range warnings {
		d.warnAt(d.nodeOf(warning), warning.Error())
	}
}

// warnOfLimitations warns of the settings that some clients do not obey.
func (d *Document) warnOfLimitations(l traffic.Limitations) {
	for _, warning := range l.Warnings() {
		at := d.nameNode
		if field, ok := strings.CutPrefix(warning, "spec."); ok {
			at = Locate(d.Spec, strings.FieldsFunc(field[:strings.IndexAny(field, ",: ")], func(r rune) bool { return strings.ContainsRune(".[]", r) }))
		}
		d.warnAt(at, warning)
	}
}

func (d *Document) warnAt(n *yaml.Node, warning string) {
	if len(d.warnings) < yamlfile.MaxErrors {
		d.warnings = append(d.warnings, yamlfile.Mistake{Line: n.Line, Reason: d.kind.Ref(d.Name) + ": " + warning})
	}
}

func (d *Document) nodeOf(err error) *yaml.Node {
	var located interface{ FieldPath() []string }
	if errors.As(err, &located) && len(located.FieldPath()) > 0 && located.FieldPath()[0] != "name" {
		return Locate(d.Spec, located.FieldPath())
	}
	return d.nameNode
}

// Locate follows keys and list indexes from a node as far as they exist. In a list, a key selects
// the first entry that has it.
func Locate(n *yaml.Node, path []string) *yaml.Node {
	for _, step := range path {
		next := yamlfile.ValueOf(n, step)
		if i, err := strconv.Atoi(step); err == nil && n.Kind == yaml.SequenceNode && i >= 0 && i < len(n.Content) {
			next = n.Content[i]
		}
		for i := 0; next == nil && n.Kind == yaml.SequenceNode && i < len(n.Content); i++ {
			next = yamlfile.ValueOf(n.Content[i], step)
		}
		if next == nil {
			break
		}
		n = next
	}
	return n
}

// fieldError is a validation error about one field of a spec.
type fieldError struct {
	field string
	error
}

func (e fieldError) Error() string       { return e.field + ": " + e.error.Error() }
func (e fieldError) FieldPath() []string { return []string{e.field} }

// InField attributes the errors that are not nil to a field of the spec.
func InField(field string, errs ...error) (out []error) {
	for _, err := range errs {
		if err != nil {
			out = append(out, fieldError{field, err})
		}
	}
	return out
}

// SplitErrors returns the errors that [errors.Join] combined.
func SplitErrors(err error) []error {
	var joined interface{ Unwrap() []error }
	switch {
	case err == nil:
		return nil
	case errors.As(err, &joined):
		return joined.Unwrap()
	}
	return []error{err}
}
