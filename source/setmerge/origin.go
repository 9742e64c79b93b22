// Package setmerge combines what several sources say about one service of a cluster into one endpoint
// set, and takes such a set apart again. Its functions are pure.
//
// The sources have a fixed order: the services file, Kubernetes, and registered machines. The first one
// that has the service is the set's Source. It defines the ports, identities, check and all other
// properties. The others add only endpoints, which carry their origin. The published set is therefore
// enough to recover each source's part, and a source that cannot be read keeps its endpoints while the
// others change theirs.
package setmerge

import (
	"encoding/hex"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
)

// The sources that can share a service.
const (
	File    = "file"
	Kube    = "kube"
	Machine = "machine"
)

// CanShare reports whether other sources may add endpoints to the services of a source.
func CanShare(source string) bool { return source == File || source == Kube || source == Machine }

// keyBytes is how much of a key's ID an origin has. It is too much to search for a key with the same origin.
const keyBytes = 12

// MachineOrigin returns the origin of the endpoints that a machine registers.
func MachineOrigin(tokenID string, key identity.KeyID) string {
	return Machine + "/" + tokenID + "/" + hex.EncodeToString(key[:keyBytes])
}

// TokenOf returns the ID of the token in a machine's origin.
func TokenOf(origin string) string {
	id, _, _ := strings.Cut(strings.TrimPrefix(origin, Machine+"/"), "/")
	return id
}

// SourceOf returns the source of one of a set's endpoints.
func SourceOf(set *catalog.EndpointSet, e *catalog.Endpoint) string {
	if e.Origin == "" {
		return set.Source
	}
	source, _, _ := strings.Cut(e.Origin, "/")
	return source
}

// HasOrigins reports whether a set has an endpoint of a machine, or of another source than its own.
func HasOrigins(set *catalog.EndpointSet) bool {
	for i := range set.Endpoints {
		if set.Endpoints[i].Origin != "" {
			return true
		}
	}
	return false
}

// Part returns what one source has contributed to a published set, or nil if nothing. set may be nil.
// The part of a later source has the properties of the whole set, except for its check.
func Part(set *catalog.EndpointSet, source string) *catalog.EndpointSet {
	if set == nil {
		return nil
	}
	isForeign := func(e catalog.Endpoint) bool { return SourceOf(set, &e) != source }
	if set.Source == source && !slices.ContainsFunc(set.Endpoints, isForeign) {
		return set
	}
	part := *set
	part.Endpoints = nil
	for _, e := range set.Endpoints {
		if isForeign(e) {
			continue
		}
		if e.Origin == source {
			e.Origin = ""
		}
		part.Endpoints = append(part.Endpoints, e)
	}
	switch {
	case set.Source == source:
		return &part
	case len(part.Endpoints) == 0:
		return nil
	}
	part.Source = source
	part.Check = nil
	if source == Machine {
		return &catalog.EndpointSet{SetKey: set.SetKey, Source: Machine, Ports: set.Ports, CreatedAt: set.CreatedAt, Endpoints: part.Endpoints}
	}
	return &part
}
