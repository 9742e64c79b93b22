package setmerge

import (
	"cmp"
	"errors"
	"slices"

	"github.com/federator/federator/catalog"
)

// MaxEndpoints limits the endpoints of one service in one cluster.
const MaxEndpoints = 10_000

// ErrUnexported means that the Kubernetes Service is published only as a backend of routes.
var ErrUnexported = errors.New("a Kubernetes Service of this name is not exported; create its ServiceExport, or choose another name")

// Parts are the sets of one service by source. Missing and nil parts are the same.
type Parts map[string]*catalog.EndpointSet

// Merge returns the set to publish, or nil if no source has the service. refused says why the whole part of a
// source was left out. Single endpoints are left out if an earlier source has them too, or if the set is full.
// published may be nil.
func Merge(parts Parts, published *catalog.EndpointSet) (set *catalog.EndpointSet, refused map[string]error) {
	refused = map[string]error{}
	for _, source := range []string{File, Kube, Machine} {
		part := parts[source]
		switch {
		case part == nil:
		case part.Unexported && (set != nil || parts[Machine] != nil && published != nil && !published.Unexported):
			refused[source] = ErrUnexported // it must not hide a service that clients already use
		case set == nil:
			set = new(*part)
		default:
			if err := add(set, part); err != nil {
				refused[source] = err
			}
		}
	}
	if set != nil && published != nil && published.CreatedAt.Before(set.CreatedAt) && len(parts) > 1 {
		set.CreatedAt = published.CreatedAt // the age decides conflicts between clusters, and must outlast a change of sources
	}
	return set, refused
}

// Union returns the first set with the further endpoints of the second, unless their ports do not match. Either may be nil.
func Union(first, second *catalog.EndpointSet) *catalog.EndpointSet {
	if first == nil || second == nil {
		return cmp.Or(first, second)
	}
	set := new(*first)
	_ = add(set, second) // an error leaves the set as it is
	return set
}

// add adds the endpoints of a later source to a set.
func add(set, part *catalog.EndpointSet) error {
	switch {
	case set.Unexported:
		return ErrUnexported
	case part.Source == Kube && set.Headless != part.Headless:
		return errors.New("only one of them is headless")
	case part.Source == Kube && !slices.Equal(slices.Sorted(slices.Values(set.Identities)), slices.Sorted(slices.Values(part.Identities))):
		return errors.New("they declare different identities")
	}
	matched, err := MatchPorts(set.Ports, part.Ports)
	if err != nil {
		return err
	}
	var earlier Occupied
	for i := range set.Endpoints {
		earlier.Add(&set.Endpoints[i], set.Ports)
	}
	endpoints := slices.Grow(slices.Clip(set.Endpoints), len(part.Endpoints))
	for _, e := range part.Endpoints {
		e.Ports = Overrides(set.Ports, func(i int) uint16 { return e.PortNumber(matched[i]) })
		if e.Origin == "" {
			e.Origin = part.Source
		}
		if e.Health == catalog.Draining && set.Check != nil {
			e.Health = catalog.Unhealthy // readers would ignore later health changes of a draining endpoint in a checked set
		}
		if len(endpoints) < MaxEndpoints && !earlier.Has(&e, set.Ports) {
			endpoints = append(endpoints, e)
		}
	}
	set.Endpoints = endpoints
	return nil
}
