package kinds

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// Object is one object of a kind.
type Object struct {
	Kind *Kind
	// Name is NAME or NAMESPACE/NAME.
	Name string
	// Cluster is set only for kinds that are [Info.PerCluster].
	Cluster string
	// Spec is the JSON encoding of the kind's Go type.
	Spec json.RawMessage
	// Ended is set for an exported Rollout that must not start again. It is the phase in which the
	// rollout ended, such as "Aborted". Documents have it in their status.
	Ended string
	// File and Line tell where a [Loader] found the object.
	File string
	Line int
}

// String returns the kind and the name, such as "exportrule/payments".
func (o Object) String() string { return o.Kind.Ref(o.Name) }

// Exported returns the object in a form that has the same effect when it is applied later, or to
// another federation. written is the time of its last write, and phase the reason of its status.
func (o Object) Exported(written time.Time, phase string) (_ Object, err error) {
	if o.Kind.codec.hasEnded(phase) {
		o.Ended = phase
	}
	o.Spec, err = o.Kind.codec.export(o.Spec, written)
	return o, err
}

// FileSpec returns the spec as JSON, in the form that files use.
func (o Object) FileSpec() (json.RawMessage, error) {
	spec, err := o.Kind.codec.print(o.Name, o.Spec)
	if err != nil {
		return nil, fmt.Errorf("cannot decode %s: %w", o, err)
	}
	return json.Marshal(spec)
}

// MarshalJSON returns the object as a document.
func (o Object) MarshalJSON() ([]byte, error) {
	type metadata struct {
		Name      string `json:"name"`
		Namespace string `json:"namespace,omitempty"`
		Cluster   string `json:"cluster,omitempty"`
	}
	meta := metadata{Name: o.Name, Cluster: o.Cluster}
	if namespace, name, ok := strings.Cut(o.Name, "/"); ok {
		meta.Namespace, meta.Name = namespace, name
	}
	spec, err := o.FileSpec()
	if err != nil {
		return nil, err
	}
	var status map[string]string
	if o.Ended != "" {
		status = map[string]string{"reason": o.Ended}
	}
	return json.Marshal(struct {
		APIVersion string            `json:"apiVersion"`
		Kind       string            `json:"kind"`
		Metadata   metadata          `json:"metadata"`
		Spec       any               `json:"spec"`
		Status     map[string]string `json:"status,omitempty"`
	}{o.Kind.APIVersion, o.Kind.Name, meta, spec, status})
}

// YAML returns the object as a YAML document, with its fields in the order of their declaration.
func (o Object) YAML() ([]byte, error) {
	data, err := o.MarshalJSON()
	if err != nil {
		return nil, err
	}
	return JSONAsYAML(data)
}

// JSONAsYAML returns a YAML document in block style, with the fields in their order.
func JSONAsYAML(data []byte) ([]byte, error) {
	var root yaml.Node
	if err := yaml.Unmarshal(escapeForYAML(data), &root); err != nil {
		return nil, err
	}
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	err := errors.Join(useBlockStyle(&root), encoder.Encode(&root), encoder.Close())
	return out.Bytes(), err
}

// escapeForYAML escapes the characters that JSON allows in a string and YAML does not, so that
// the JSON is also valid YAML.
func escapeForYAML(data []byte) []byte {
	out := make([]byte, 0, len(data))
	for _, r := range string(data) {
		if r >= 0x7f && r <= 0xffff && !unicode.IsPrint(r) {
			out = fmt.Appendf(out, `\u%04x`, r)
		} else {
			out = utf8.AppendRune(out, r)
		}
	}
	return out
}

// useBlockStyle removes the braces and quotes of JSON, except for quotes that YAML requires.
func useBlockStyle(n *yaml.Node) error {
	if n.Kind == yaml.ScalarNode && n.Tag == "!!str" {
		// The encoder does not preserve every text in a block scalar, so unusual ones stay quoted.
		unusual := func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) }
		if strings.ContainsFunc(n.Value, unusual) || strings.TrimLeft(n.Value, " \n") != n.Value {
			return nil
		}
		// Only Encode quotes what YAML 1.1 reads as a boolean or a number, such as "off" and "1:20". It is too slow for the rest.
		if len(n.Value) <= len("off") || strings.ContainsAny(n.Value, ":\n") {
			return n.Encode(n.Value)
		}
	}
	n.Style = 0
	for _, child := range n.Content {
		if err := useBlockStyle(child); err != nil {
			return err
		}
	}
	return nil
}
