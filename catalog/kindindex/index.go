// Package kindindex has the facts of the registry of kinds for the packages that cannot import it: the catalog, the Raft
// state machine and the packages that features are built on.
//
// table.go is generated from the declarations, by "make manual". The protocol gate is part of the stored format, because
// the state machines of all releases must agree on it. The protocol and the size of a released kind must never change.
package kindindex

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
)

// usualSpec equals catalog.MaxSpec.
const usualSpec = 64 << 10

// Entry describes one kind of replicated object.
type Entry struct {
	Kind     traffic.Kind
	Protocol int
	Fields   Fields
	// Values may be nil.
	Values ValueGate
	// MaxSpec is zero for the usual limit.
	MaxSpec int
	// Ingress is true if the ingress compiler reads the objects.
	Ingress bool
}

// ValueGate returns the Raft protocol that a stored spec requires because of the value of a field, or zero.
type ValueGate func(storedAs string, spec []byte) int

// Fields has the Raft protocols of the fields that came later than their kind, by JSON path. A field declares its protocol
// with a tag, such as protocol:"17". In a path, "*" stands for each element of a list or a map.
type Fields map[string]int

// Protocol returns the highest protocol of the fields that a stored spec sets, or zero. wrapper is the field under which
// the copy of a cluster's object has its spec.
func (f Fields) Protocol(spec []byte, wrapper string) (required int) {
	var decoded map[string]any
	for path, protocol := range f {
		// The search spares most objects the decoding, because the leader asks for every object.
		if protocol <= required || !bytes.Contains(spec, []byte(path[strings.LastIndex(path, ".")+1:])) {
			continue
		}
		if decoded == nil && json.Unmarshal(spec, &decoded) != nil {
			return 0
		}
		if isSet(decoded, path) || isSet(decoded[wrapper], path) {
			required = protocol
		}
	}
	return required
}

func isSet(value any, path string) bool {
	list, isList := value.([]any)
	object, _ := value.(map[string]any)
	switch name, rest, _ := strings.Cut(path, "."); name {
	case "":
		return value != nil && value != false && value != "" && (!isList || len(list) > 0)
	case "*":
		return slices.ContainsFunc(slices.AppendSeq(list, maps.Values(object)), func(element any) bool { return isSet(element, rest) })
	default:
		return isSet(object[name], rest)
	}
}

// Component is the part of an installation whose ClusterRole lets the replicas read a Kubernetes resource.
type Component string

// The components, by the names of their ClusterRoles.
const (
	Core     Component = "federator"
	Sidecars Component = "federator-sidecars"
	Ingress  Component = "federator-ingress"
)

// MaxSpec returns the limit for the name under which a kind is stored, in bytes of JSON.
func MaxSpec(storedAs string) int { return cmp.Or(Stored[storedAs].MaxSpec, usualSpec) }
