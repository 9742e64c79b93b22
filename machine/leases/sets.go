package leases

import (
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
	"github.com/federator/federator/source/setmerge"
)

// updates returns what to tell the publisher, in order, and the number of endpoints in the services that have changed.
//
// The endpoints of ended leases are first reported as draining. That is a health change, which gossip carries to
// all regions at once, and without a leader. Their removal has to wait for Raft.
func (t *table) updates(now time.Time) (updates []source.Update, endpoints int) {
	var draining []*catalog.EndpointSet
	next := slices.Clone(t.sets)
	changed := t.changedServices
	t.changedServices = map[*service]struct{}{}
	for s := range changed {
		if at, listed := source.Find(t.sets, s.name); listed {
			if set := s.withDraining(t.sets[at]); set != nil {
				if draining == nil {
					draining = slices.Clone(t.sets)
				}
				draining[at] = set
			}
		}
		at, listed := source.Find(next, s.name)
		switch {
		case s.size > 0 && listed:
			next[at] = s.toSet(t.cluster)
		case s.size > 0:
			next = slices.Insert(next, at, s.toSet(t.cluster))
		case listed:
			next = slices.Delete(next, at, at+1)
		}
		endpoints += s.size
		t.observe(s, now) // a machine that has reconnected often changes nothing
	}
	t.sets = next
	if draining != nil {
		updates = append(updates, source.Update{Sets: draining, Unfinished: !t.complete})
	}
	return append(updates, source.Update{Sets: next, Unfinished: !t.complete}), endpoints
}

// withDraining returns a copy of the service's last set in which the endpoints of ended leases are draining, or nil if it has none.
func (s *service) withDraining(last *catalog.EndpointSet) (set *catalog.EndpointSet) {
	if len(s.entries) == s.size {
		return nil
	}
	for i := range last.Endpoints {
		endpoint, _ := netip.ParseAddrPort(last.Endpoints[i].ID) // toEndpoint wrote it
		if e := s.entries[endpoint]; e == nil || !e.ended {
			continue
		}
		if set == nil {
			set = new(*last)
			set.Endpoints = slices.Clone(last.Endpoints)
		}
		set.Endpoints[i].Health = catalog.Draining
	}
	return set
}

// toSet returns the set of a service that has leases.
func (s *service) toSet(cluster string) *catalog.EndpointSet {
	entries := make([]*entry, 0, s.size)
	for _, e := range s.entries {
		if !e.ended {
			entries = append(entries, e)
		}
	}
	slices.SortFunc(entries, func(a, b *entry) int { return a.endpoint.Compare(b.endpoint) })
	if !s.declared.exists {
		s.ports = renumbered(s.ports, entries)
	}
	ports := withCommonPorts(s.ports, entries)
	if !s.declared.exists {
		s.ports = ports
	}
	set := &catalog.EndpointSet{
		SetKey:    catalog.SetKey{Cluster: cluster, Service: s.name},
		Source:    setmerge.Machine,
		Ports:     ports,
		Endpoints: make([]catalog.Endpoint, 0, len(entries)),
	}
	for _, e := range entries {
		if matched, err := setmerge.MatchPorts(ports, e.Ports); err == nil {
			set.Endpoints = append(set.Endpoints, e.toEndpoint(ports, matched))
		}
	}
	return set
}

// renumbered returns the ports of a service that only machines have. They stay while any endpoint has exactly
// these, and then become those of the first endpoint.
func renumbered(ports []catalog.Port, entries []*entry) []catalog.Port {
	isUnchanged := func(e *entry) bool {
		matched, _ := setmerge.MatchPorts(ports, e.Ports)
		return slices.Equal(matched, ports)
	}
	if slices.ContainsFunc(entries, isUnchanged) {
		return ports
	}
	if first, err := setmerge.MatchPorts(ports, entries[0].Ports); err == nil && allMatch(first, entries) {
		return first
	}
	return ports
}

// withCommonPorts adds the further ports that all endpoints have.
func withCommonPorts(ports []catalog.Port, entries []*entry) []catalog.Port {
	if len(entries[0].Ports) <= len(ports) {
		return ports
	}
	for _, extra := range entries[0].Ports {
		clashes := func(p catalog.Port) bool {
			return p.Name == "" || p.Name == extra.Name || p.Number == extra.Number && p.Protocol == extra.Protocol
		}
		if with := append(slices.Clip(ports), extra); !slices.ContainsFunc(ports, clashes) && allMatch(with, entries) {
			ports = with
		}
	}
	return ports
}

func allMatch(ports []catalog.Port, entries []*entry) bool {
	return !slices.ContainsFunc(entries, func(e *entry) bool {
		_, err := setmerge.MatchPorts(ports, e.Ports)
		return err != nil
	})
}
