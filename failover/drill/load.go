package drill

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// loadTable adds up the traffic of a drill's plan by region (Load.Place). It is a list, because there are few regions. A table is
// filled either by add, with plain totals, or by addWeighted, for a weighted mean.
type loadTable struct {
	loads []Load
	sums  []sums // for each of loads, the totals from which list computes an average
}

type sums struct{ before, after uint64 }

// at returns the index of a region's entry, and adds it if necessary. The drilled part of a region has its own entry.
func (l *loadTable) at(key Load) int {
	for i := range l.loads {
		if l.loads[i].Drilled == key.Drilled && l.loads[i].Place == key.Place {
			return i
		}
	}
	l.loads = append(l.loads, Load{Place: key.Place, Drilled: key.Drilled})
	l.sums = append(l.sums, sums{})
	return len(l.loads) - 1
}

// add adds a resolution's traffic to the table. field selects Load.Before or Load.After.
func (l *loadTable) add(res locality.Resolution, s catalog.Scope, field func(*Load) *uint32) {
	for i := range res.Priorities {
		for j := range res.Priorities[i].Localities {
			at := &res.Priorities[i].Localities[j]
			inside := weightInScope(at, s)
			if inside > 0 {
				k := l.at(Load{Place: at.Region, Drilled: true})
				*field(&l.loads[k]) += inside
			}
			if outside := at.Weight - inside; outside > 0 {
				k := l.at(Load{Place: at.Region})
				*field(&l.loads[k]) += outside
			}
		}
	}
}

// weightInScope is the part of a locality's traffic that goes to the scope.
func weightInScope(at *locality.Locality, s catalog.Scope) uint32 {
	switch {
	case at.Region != s.Region || s.Zone != "" && at.Zone != s.Zone:
		return 0
	case s.Cluster == "":
		return at.Weight
	}
	var in, all uint64
	for i := range at.Endpoints {
		e := &at.Endpoints[i]
		all += uint64(e.Weight)
		if e.Cluster == s.Cluster {
			in += uint64(e.Weight)
		}
	}
	if all == 0 {
		return 0
	}
	return uint32(uint64(at.Weight) * in / all)
}

// addWeighted adds loads to the sums, each multiplied by weight.
func (l *loadTable) addWeighted(loads []Load, weight uint64) {
	for _, load := range loads {
		k := l.at(load)
		l.sums[k].before += uint64(load.Before) * weight
		l.sums[k].after += uint64(load.After) * weight
	}
}

// list returns the loads, the drilled one first and then by region. It divides the sums by n, rounded to the nearest.
func (l *loadTable) list(n uint64) []Load {
	out := slices.Clone(l.loads)
	for i, s := range l.sums {
		if s != (sums{}) { // entries that add has filled have no sums, and keep their values
			out[i].Before, out[i].After = uint32((s.before+n/2)/n), uint32((s.after+n/2)/n)
		}
	}
	slices.SortFunc(out, func(a, b Load) int {
		return cmp.Or(cmp.Compare(bit(b.Drilled), bit(a.Drilled)), strings.Compare(a.Place, b.Place))
	})
	return out
}

// meanLoad returns the mean load of all groups, with the same weight for every service.
func meanLoad(groups []Group) []Load {
	all, n := new(loadTable), uint64(0)
	for i := range groups {
		n += uint64(groups[i].Count)
		all.addWeighted(groups[i].Load, uint64(groups[i].Count))
	}
	return all.list(max(1, n))
}

// effectKey returns a key that is equal for groups with the same effect.
func effectKey(g *Group) string {
	b := []byte{bit(g.SetAside)}
	for i := range g.Clients {
		c := &g.Clients[i]
		b = append(append(b, c.Region...), 0, bit(c.Panic), bit(c.Stale))
		for _, l := range c.Load {
			b = append(append(b, l.Place...), 0, bit(l.Drilled))
			b = binary.AppendUvarint(b, uint64(l.Before))
			b = binary.AppendUvarint(b, uint64(l.After))
		}
	}
	return string(b)
}

// equivalenceKey returns a key that is equal for services that resolve to the same shares. It covers every
// input of the resolution except names and addresses. The key is appended to b. The bytes 0, 0xfe and 0xff are separators.
func equivalenceKey(b []byte, c *catalog.Conditions, scope catalog.Scope, s *catalog.Service) []byte {
	spec, policy := c.Policy(s.Name)
	b = append(append(b, policy...), 0)
	if len(s.Versions)+len(s.Breakers)+len(s.Evacuations)+len(s.Holds) > 0 { // such a service is equivalent to no other
		return append(append(b, 0xfe), s.Name.String()...)
	}
	if spec.Capacity != nil { // the result depends on this service's demand
		b = append(append(b, s.Name.String()...), 0)
	}
	for _, d := range c.Drills {
		if d.Scope.Service == s.Name {
			b = append(append(b, s.Name.String()...), 0)
		}
	}
	if s.Traffic != nil { // the result depends on this service's splits and versions
		b = append(append(b, s.Name.String()...), 0)
	}
	for i := range s.Backends {
		backend := &s.Backends[i]
		if backend.Set == nil {
			continue
		}
		b = append(append(b, backend.Region...), 0)
		// The cluster matters only if a drill is scoped to it.
		for _, d := range c.Drills {
			b = append(b, bit(d.Scope.Cluster == backend.Set.Cluster))
		}
		b = append(b, bit(scope.Cluster == backend.Set.Cluster), bit(backend.Stale))
		b = appendEndpoints(b, backend)
		b = appendClosed(b, backend, s.Headless)
		if c.Topology.Remote(backend.Region) {
			b = appendLanes(append(b, bit(locality.CanTunnel(s))), backend)
		}
	}
	return b
}

// appendClosed appends the indexes of the endpoints that their source forbids to serve, such as pods that are not ready, with
// what decides whether they count and whether panic mode uses them.
func appendClosed(b []byte, backend *catalog.Backend, headless bool) []byte {
	for i := range backend.Set.Endpoints {
		if backend.Closed(i) {
			b = binary.AppendUvarint(append(b, 0xfe, bit(headless), bit(backend.IsPod(i)), bit(backend.Counts(i))), uint64(i))
		}
	}
	return b
}

// appendLanes appends for each endpoint in another network whether a gateway port ([catalog.Lane]) leads to it.
func appendLanes(b []byte, backend *catalog.Backend) []byte {
	for _, e := range backend.Set.Endpoints {
		hasLane := func(p catalog.Port) bool { return backend.Lanes.Number(p.Number, e.Slot) != 0 }
		b = append(b, bit(slices.ContainsFunc(backend.Set.Ports, hasLane)))
	}
	return b
}

// appendEndpoints appends the zone, health and weight of the endpoints, run-length encoded.
func appendEndpoints(b []byte, backend *catalog.Backend) []byte {
	eps := backend.Set.Endpoints
	for i := 0; i < len(eps); {
		h, n := backend.HealthOf(i), i
		for n < len(eps) && eps[n].Zone == eps[i].Zone && eps[n].Weight == eps[i].Weight && backend.HealthOf(n) == h {
			n++
		}
		b = append(append(b, eps[i].Zone...), 0, byte(h))
		b = binary.AppendUvarint(b, uint64(eps[i].Weight))
		b = binary.AppendUvarint(b, uint64(n-i))
		i = n
	}
	return append(b, 0xff)
}

func bit(set bool) byte {
	if set {
		return 1
	}
	return 0
}
