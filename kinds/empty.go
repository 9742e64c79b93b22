package kinds

import (
	"encoding/json"
	"fmt"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/internal/yamlfile"
)

// IsBlank reports whether a key has no value at all, as a template leaves it for a missing input.
func IsBlank(n *yaml.Node) bool { return yamlfile.IsNull(n) && n.Value == "" }

// isEmpty reports whether a field may have been meant to have a value. An explicit null is how
// generated files leave a field out.
func isEmpty(key string, n *yaml.Node) bool {
	switch key {
	case "group", "endpoints", "filters", "hostnames": // these are often empty on purpose
		return false
	case "http", "https", "tcp", "grpc": // the key alone selects the type of a health check
		return false
	case "weight":
		return yamlfile.IsNull(n)
	}
	return n.Kind == yaml.ScalarNode && n.Value == "" || n.Kind == yaml.SequenceNode && len(n.Content) == 0
}

// hasEmptyField reports whether a tree has a field for which [isEmpty] holds.
func hasEmptyField(n *yaml.Node) bool {
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 1 && isEmpty(n.Content[i-1].Value, child) || hasEmptyField(child) {
			return true
		}
	}
	return false
}

// warnOfEmptyFields warns of each empty field that the object does not keep. Such a field takes its
// default, which is often wider than its author meant: every port, every request or the whole region.
func (d *Document) warnOfEmptyFields(o Object) {
	if !hasEmptyField(d.Spec) {
		return
	}
	var kept any
	if printed, err := o.FileSpec(); err == nil && json.Unmarshal(printed, &kept) == nil {
		d.compareEmptyFields(d.Spec, kept, "spec")
	}
}

// compareEmptyFields walks a part of the document beside the same part of the object.
func (d *Document) compareEmptyFields(n *yaml.Node, kept any, at string) {
	if n.Kind == yaml.SequenceNode {
		items, _ := kept.([]any)
		for i, item := range n.Content {
			var keptItem any
			if i < len(items) {
				keptItem = items[i]
			}
			d.compareEmptyFields(item, keptItem, fmt.Sprintf("%s[%d]", at, i))
		}
		return
	}
	fields, _ := kept.(map[string]any)
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i].Value, n.Content[i+1]
		list, isList := fields[key].([]any)
		if keptEmpty := fields[key] == "" || isList && len(list) == 0; isEmpty(key, value) && !keptEmpty {
			d.warnAt(value, fmt.Sprintf("%s.%s is empty, so its default applies; give it a value, or remove it", at, key))
		}
		d.compareEmptyFields(value, fields[key], at+"."+key)
	}
}
