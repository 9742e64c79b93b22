package istio

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/yamlfile"
)

const maxDepth = 64

// source is an object of the input.
type source struct {
	file string
	// position is the object's place among those of all files.
	position    int
	group, kind string
	name        traffic.Name
	// created is empty in a manifest.
	created string
	root    *node
	// isNamespaceGuessed is true if neither the object nor the user has named one.
	isNamespaceGuessed bool
}

func (s *source) String() string { return fmt.Sprintf("%.100s %.320s", s.kind, s.name) }

func (s *source) isIstio() bool { return strings.HasSuffix(s.group, ".istio.io") }

func (s *source) spec() *node { return s.root.get("spec") }

// hasUnreadValue reports whether a reader has left a value of the object unread.
func (s *source) hasUnreadValue() bool { return s.root.firstUnread() != nil }

// objectsOf returns Istio's objects of a kind in the order in which Istio resolves their conflicts.
func (c *conversion) objectsOf(kind string) (all []*source) {
	all = lists.Filter(c.sources, func(s *source) bool { return s.isIstio() && s.kind == kind })
	slices.SortFunc(all, func(a, b *source) int {
		return cmp.Or(cmp.Compare(a.created, b.created), cmp.Compare(a.name.Name, b.name.Name), a.name.Compare(b.name))
	})
	return all
}

func (c *conversion) read(files []File) error {
	size := 0
	for _, f := range files {
		size += len(f.Data)
		if len(f.Data) > MaxFileBytes || size > MaxBytes {
			return fmt.Errorf("%s: %w", f.Name, errTooLarge)
		}
		if err := c.readFile(f); err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	c.dropReplaced()
	return nil
}

func (c *conversion) readFile(f File) error {
	documents, err := yamlfile.Parse(f.Data)
	if err != nil {
		return err
	}
	for _, document := range documents {
		if err := c.readDocument(f.Name, document, "", ""); err != nil {
			return err
		}
	}
	return nil
}

// readDocument reads an object or a list. The items of a list may leave their version and kind to it.
func (c *conversion) readDocument(file string, document *yaml.Node, version, kind string) error {
	if yamlfile.IsNull(document) {
		return nil
	}
	if err := checkKeys(document); err != nil {
		return err
	}
	textOf := func(n *yaml.Node, key string) string {
		if value := yamlfile.ValueOf(n, key); value != nil && !yamlfile.IsNull(value) {
			return value.Value
		}
		return ""
	}
	version = cmp.Or(textOf(document, "apiVersion"), version)
	kind = cmp.Or(textOf(document, "kind"), kind)
	items := yamlfile.ValueOf(document, "items")
	if document.Kind == yaml.SequenceNode { // as jq prints .items
		items = document
	}
	if items != nil && yamlfile.ValueOf(document, "spec") == nil {
		for _, item := range items.Content {
			if err := c.readDocument(file, item, version, strings.TrimSuffix(kind, "List")); err != nil {
				return err
			}
		}
		return nil
	}
	metadata := yamlfile.ValueOf(document, "metadata")
	group, _, _ := strings.Cut(version, "/")
	s := &source{
		file:     file,
		position: len(c.sources),
		group:    group,
		kind:     kind,
		name:     traffic.Name{Namespace: cmp.Or(textOf(metadata, "namespace"), c.Namespace, "default"), Name: textOf(metadata, "name")},
		created:  textOf(metadata, "creationTimestamp"),
	}
	s.isNamespaceGuessed = textOf(metadata, "namespace") == "" && c.Namespace == ""
	switch {
	case kind == "Kustomization":
		return nil
	case version == "" || kind == "":
		return fmt.Errorf("line %d: expected an object with apiVersion and kind; leave out the files that have no objects", document.Line)
	case !s.isIstio() && rowsOf(kind) != nil && !strings.Contains(group, "."):
		return fmt.Errorf("line %d: apiVersion: expected a group of Istio and its version, found %.100q", document.Line, version)
	case !s.isIstio() && (!isContext(s) || textOf(yamlfile.ValueOf(metadata, "labels"), originLabel) != ""):
		return nil
	case s.kind != operatorKind && s.isIstio() && (!traffic.IsSubdomain(s.name.Name) || !traffic.IsLabel(s.name.Namespace)):
		return fmt.Errorf("line %d: metadata: expected a valid namespace and name, found %.100q", document.Line, s.name)
	case len(c.sources) == maxObjects:
		return errTooLarge
	}
	s.root = &node{source: s, line: document.Line}
	c.sources = append(c.sources, s)
	err := s.root.fill(document, 0, 0)
	for _, key := range []string{"apiVersion", "kind", "metadata", "status"} {
		s.root.get(key).mark(skipped)
	}
	return err
}

// isContext reports whether an object of another project is needed to understand those of Istio.
func isContext(s *source) bool {
	switch s.group + " " + s.kind {
	case "v1 ConfigMap":
		return s.name.Name == "istio" || strings.HasPrefix(s.name.Name, "istio-")
	case "v1 Service", "v1 Namespace", gatewayGroup + " Gateway", gatewayGroup + " HTTPRoute", gatewayGroup + " GRPCRoute":
		return true
	}
	return podTemplates[s.group+" "+s.kind] != nil
}

func checkKeys(n *yaml.Node) error {
	seen := map[string]bool{}
	for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		key := n.Content[i]
		if seen[key.Value] {
			return fmt.Errorf("line %d: the key %.100q is repeated; remove one, or separate two objects with a line ---",
				key.Line, key.Value)
		}
		seen[key.Value] = true
	}
	return nil
}

// fill copies a YAML value. offset is added to its lines.
func (n *node) fill(value *yaml.Node, offset, depth int) error {
	if depth > maxDepth {
		return fmt.Errorf("line %d: the object is nested more than %d levels deep", n.line, maxDepth)
	}
	add := func(key string, line int, content *yaml.Node) error {
		child := &node{source: n.source, parent: n, key: key, index: len(n.children), line: line + offset}
		n.children = append(n.children, child)
		return child.fill(content, offset, depth+1)
	}
	var err error
	switch {
	case value.Kind == yaml.MappingNode:
		n.shape = objectShape
		if n.source.isIstio() { // kubectl accepts repeated keys in other objects, and so people have them
			err = checkKeys(value)
		}
		for i := len(value.Content) - 2; err == nil && i >= 0; i -= 2 {
			key := value.Content[i]
			if key.Value != "managedFields" || depth != 1 {
				err = add(key.Value, key.Line, value.Content[i+1])
			}
		}
		if n.source.isIstio() { // in other objects, the last of a repeated key is found first
			slices.Reverse(n.children)
		}
	case value.Kind == yaml.SequenceNode:
		n.shape = listShape
		for i := 0; err == nil && i < len(value.Content); i++ {
			err = add("", value.Content[i].Line, value.Content[i])
		}
	case !yamlfile.IsNull(value):
		n.shape = scalarShape
		n.scalar = value.Value
	}
	return err
}

// dropReplaced keeps the last of Istio's objects with one name, as applying the files in their order does.
func (c *conversion) dropReplaced() {
	last := map[string]*source{}
	for _, s := range c.sources {
		if s.isIstio() {
			last[s.String()] = s
		}
	}
	c.sources = slices.DeleteFunc(c.sources, func(s *source) bool {
		later := last[s.String()]
		if !s.isIstio() || later == s {
			return false
		}
		c.report(s.root, "left out, because the object at %s:%d has the same name; pass only the one that is in use",
			later.file, later.root.line)
		return true
	})
}
