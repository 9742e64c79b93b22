package leases

import (
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/source/setmerge"
)

// service returns the leases of a service. If it has none yet, it starts from what is published.
func (t *table) service(name catalog.ServiceName, now time.Time) *service {
	s := t.services[name]
	if s == nil {
		s = &service{name: name, entries: map[netip.AddrPort]*entry{}}
		t.services[name] = s
		t.compare(s, now)
	}
	return s
}

// forgetEmpty drops a service without leases, once the publisher has been told.
func (t *table) forgetEmpty(s *service) {
	if _, changed := t.changedServices[s]; len(s.entries) == 0 && !changed {
		delete(t.services, s.name)
	}
}

// observe compares a service with its published set, after either has changed.
func (t *table) observe(s *service, now time.Time) {
	t.compare(s, now)
	t.forgetEmpty(s)
}

func (t *table) compare(s *service, now time.Time) {
	b, exists := t.published(s.name)
	if !exists {
		b = catalog.Backend{}
	}
	if b.Set != s.seen {
		t.redeclare(s, b.Set, now)
	}
	s.declared.serves = false
	at := map[netip.AddrPort]int{}
	for i, health := range b.Health {
		e := &b.Set.Endpoints[i]
		if setmerge.SourceOf(b.Set, e) != setmerge.Machine {
			s.declared.serves = s.declared.serves || health.Available()
		} else if endpoint, err := netip.ParseAddrPort(e.ID); err == nil {
			at[endpoint] = i
			if s.entries[endpoint] == nil && !t.complete {
				t.adopt(s, endpoint, b, i, now)
			}
		}
	}
	waiting := false
	for endpoint, e := range s.entries {
		i, listed := at[endpoint]
		if e.isAdopted() && !listed {
			t.end(e, withdrawn, now) // it was adopted from a catalog that was behind
		}
		var published bool
		switch {
		case e.ended && !listed:
			published = true
			delete(s.entries, endpoint)
		case e.ended:
			published = !t.hasLeader && b.Health[i] == catalog.Draining // gossip is all that works without a leader
			waiting = true
		default:
			published = listed && e.isPublishedAs(b, i)
			waiting = waiting || !published
		}
		if published != e.published {
			e.published = published
			t.tell(e.client)
		}
	}
	if !waiting {
		s.waitingSince = time.Time{}
	} else if s.waitingSince.IsZero() {
		s.waitingSince = now
	}
}

// redeclare follows a new version of the published set, which may be nil. It ends the leases that no longer fit.
func (t *table) redeclare(s *service, set *catalog.EndpointSet, now time.Time) {
	s.seen = set
	s.declared = declared{}
	if set == nil || set.Source == setmerge.Machine {
		return
	}
	s.declared.exists = true
	for i := range set.Endpoints {
		if e := &set.Endpoints[i]; setmerge.SourceOf(set, e) != setmerge.Machine {
			s.declared.occupied.Add(e, set.Ports)
			s.declared.endpoints++
		}
	}
	if !slices.Equal(s.ports, set.Ports) && s.size > 0 {
		t.changedServices[s] = struct{}{}
	}
	s.ports = set.Ports
	for _, e := range s.entries {
		if !e.ended && s.checkFit(e) != nil {
			t.end(e, conflicted, now)
		}
	}
}

// adopt creates a held lease for an endpoint that an earlier owner has published.
func (t *table) adopt(s *service, endpoint netip.AddrPort, b catalog.Backend, i int, now time.Time) {
	published := &b.Set.Endpoints[i]
	r := lease.Registration{
		Service: s.name,
		Address: published.Address,
		Ports:   slices.Clone(b.Set.Ports),
		Zone:    published.Zone,
		Weight:  published.Weight,
		Sidecar: published.Sidecar,
		Health:  b.Reported(i),
	}
	for j, p := range r.Ports {
		r.Ports[j].Number = published.PortNumber(p)
	}
	isFirst := s.size == 0
	e := &entry{Registration: r, service: s, endpoint: endpoint, origin: published.Origin}
	t.put(e, now)
	t.hold(e, now)
	if isFirst {
		s.ports = b.Set.Ports
	}
}

func (e *entry) isPublishedAs(b catalog.Backend, i int) bool {
	published := &b.Set.Endpoints[i]
	if published.Origin != e.origin || b.Reported(i) != e.health() {
		return false
	}
	matched, err := setmerge.MatchPorts(b.Set.Ports, e.Ports)
	if err != nil {
		return false
	}
	for j, p := range b.Set.Ports {
		if published.PortNumber(p) != matched[j].Number {
			return false
		}
	}
	return published.Zone == e.Zone && published.Weight == e.Weight && published.Sidecar == e.Sidecar
}
