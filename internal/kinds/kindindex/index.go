// Package kindindex has the facts of the registry of kinds for the packages that cannot import it: the catalog, the Raft
// state machine and the packages that features are built on.
//
// table.go is generated from the declarations, by "make manual". The protocol gate is part of the stored format, because
// the state machines of all releases must agree on it. The protocol and the size of a released kind must never change.
package kindindex

import (
	"cmp"

	"github.com/federator/federator/internal/policy/traffic"
)

// usualSpec equals catalog.MaxSpec.
const usualSpec = 64 << 10

// Entry describes one kind of replicated object.
type Entry struct {
	Kind     traffic.Kind
	Protocol int
	// Fields may be nil.
	Fields FieldGate
	// MaxSpec is zero for the usual limit.
	MaxSpec int
	// Ingress is true if the ingress compiler reads the objects.
	Ingress bool
}

// FieldGate returns the Raft protocol that a stored spec requires because of a later field, or zero.
type FieldGate func(storedAs string, spec []byte) int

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
