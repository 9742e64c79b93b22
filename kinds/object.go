package kinds

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"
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
