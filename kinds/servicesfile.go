package kinds

import (
	"errors"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/internal/yamlfile"
	"github.com/federator/federator/source/file"
)

func isServicesFile(root *yaml.Node) bool {
	return yamlfile.ValueOf(root, "kind") == nil && (yamlfile.ValueOf(root, "services") != nil || yamlfile.ValueOf(root, "clients") != nil)
}

// servicesFile adds a StaticService for each entry of a services file.
func (in *input) servicesFile(root *yaml.Node) {
	services, mistakes := parseServices(root, in.readFile)
	in.mistakes = append(in.mistakes, mistakes...)
	if clients := yamlfile.ValueOf(root, "clients"); clients != nil {
		in.Warnings = append(in.Warnings, Problem{in.path, clients.Line, "clients is ignored: only an agent's own services file announces client networks"})
	}
	if len(services.Sets) == 0 {
		return
	}
	lines := map[string]int{}
	for _, entry := range yamlfile.ValueOf(root, "services").Content {
		lines[yamlfile.ValueOf(entry, "name").Value] = entry.Line
	}
	kind := in.Kinds.Named(KindStaticService)
	for i := range services.Sets {
		name := services.Sets[i].Service.String()
		in.add(Object{Kind: kind, Name: name, Line: lines[name]}, ServiceOf(&services.Sets[i]))
	}
}

// inlineCA is the file name under which the parser of services files reads a "ca" field.
const inlineCA = "(the ca field)"

// readService reads a spec as the only entry of a services file.
func readService(d *Document) Service {
	if d.Spec.Kind != yaml.MappingNode {
		d.Fail(d.Spec, "spec: expected fields, found %s", yamlfile.Describe(d.Spec))
	}
	if !d.OK() {
		return Service{}
	}
	line := d.Spec.Line
	text := func(s string) *yaml.Node {
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: s, Line: line}
	}
	fields, ca := d.withCAFile()
	entry := &yaml.Node{Kind: yaml.MappingNode, Line: line, Content: slices.Concat([]*yaml.Node{text("name"), text(d.Name)}, fields)}
	list := &yaml.Node{Kind: yaml.SequenceNode, Line: line, Content: []*yaml.Node{entry}}
	root := &yaml.Node{Kind: yaml.MappingNode, Line: line, Content: []*yaml.Node{text("services"), list}}
	services, mistakes := parseServices(root, func(path string) ([]byte, error) {
		if path == inlineCA {
			return []byte(ca), nil
		}
		return d.ReadFile(path)
	})
	for _, m := range mistakes {
		d.Fail(&yaml.Node{Line: m.Line}, "%s", strings.Replace(m.Reason, "services[0]", "spec", 1))
	}
	if len(mistakes) > 0 {
		return Service{}
	}
	return ServiceOf(&services.Sets[0])
}

// withCAFile returns the entries of the spec with "caFile: inlineCA" in place of a "ca" field, and
// the value of that field. It changes copies, because an alias may share the nodes with other objects.
func (d *Document) withCAFile() (fields []*yaml.Node, ca string) {
	fields = slices.Clone(d.Spec.Content)
	check := slices.Index(fields, yamlfile.ValueOf(d.Spec, "check"))
	if check < 0 {
		return fields, ""
	}
	for _, probe := range copyAt(fields, check).Content {
		for i := 0; probe.Kind == yaml.MappingNode && i+1 < len(probe.Content); i += 2 {
			if key, value := probe.Content[i], probe.Content[i+1]; key.Value == "ca" {
				ca = d.LongText(value, "spec.check.ca")
				key.Value, *value = "caFile", yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: inlineCA, Line: value.Line}
			}
		}
	}
	return fields, ca
}

// copyAt replaces a node of a list with a deep copy, and returns that.
func copyAt(nodes []*yaml.Node, i int) *yaml.Node {
	n := new(*nodes[i])
	n.Content = slices.Clone(n.Content)
	for child := range n.Content {
		copyAt(n.Content, child)
	}
	nodes[i] = n
	return n
}

// parseServices parses a node as a services file.
func parseServices(root *yaml.Node, readFile file.ReadFile) (file.Services, []yamlfile.Mistake) {
	services, err := file.ParseNode(root, "", readFile)
	var mistakes file.Mistakes
	if err != nil && !errors.As(err, &mistakes) {
		mistakes = file.Mistakes{{Line: root.Line, Reason: err.Error()}}
	}
	return services, mistakes
}
