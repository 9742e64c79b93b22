package state

import (
	"bytes"
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
)

// sameRecord decides whether a write changes a record. It compares the JSON, because values in memory can differ between a
// replica that read a snapshot and one that replayed the log, and both must decide alike.
func sameRecord(a, b catalog.Record) bool {
	return !obviouslyDiffer(a, b) && bytes.Equal(encodeValue(a), encodeValue(b))
}

// obviouslyDiffer finds the usual differences between two records without encoding them. If it returns
// false, they may still differ.
func obviouslyDiffer(a, b catalog.Record) bool {
	switch {
	case a.Set != nil && b.Set != nil:
		return !slices.EqualFunc(a.Set.Endpoints, b.Set.Endpoints, sameEndpoint)
	case a.Health != nil && b.Health != nil:
		return !maps.Equal(a.Health.Health, b.Health.Health)
	case a.Cluster != nil && b.Cluster != nil:
		return a.Cluster.Confirmed != b.Cluster.Confirmed
	case a.Object != nil && b.Object != nil:
		return a.Object.Version != b.Object.Version
	}
	return false
}

func sameEndpoint(a, b catalog.Endpoint) bool {
	return a.ID == b.ID && a.Address == b.Address && a.Zone == b.Zone && a.Hostname == b.Hostname &&
		a.Weight == b.Weight && a.Health == b.Health && a.Slot == b.Slot && a.Sidecar == b.Sidecar && a.Origin == b.Origin &&
		maps.Equal(a.Ports, b.Ports)
}

// sameSet reports whether two sets mean the same. Unlike [sameRecord], it does not distinguish
// a missing list from an empty one.
func sameSet(a, b *catalog.EndpointSet) bool {
	return a.SetKey == b.SetKey && a.Source == b.Source && a.Headless == b.Headless && a.Unexported == b.Unexported &&
		a.AffinitySeconds == b.AffinitySeconds && a.CreatedAt.Equal(b.CreatedAt) &&
		(a.Check == b.Check || a.Check != nil && b.Check != nil && *a.Check == *b.Check) &&
		a.Properties.Equal(b.Properties) && slices.Equal(a.Ports, b.Ports) && slices.Equal(a.Identities, b.Identities) &&
		slices.EqualFunc(a.Endpoints, b.Endpoints, sameEndpoint) && slices.EqualFunc(a.Hosts, b.Hosts, sameEndpoint)
}

// ShareSets saves memory for a second copy of the region's records, such as one read from another file. It replaces each
// endpoint set in records with a pointer to the state's set, if the two are equal.
func (s *State) ShareSets(records []catalog.Record) {
	for i := range records {
		if r := &records[i]; r.Set != nil {
			if own := s.Set(r.Set.SetKey); own != nil && sameSet(own, r.Set) {
				r.Set = own
			}
		}
	}
}
