package replication

import (
	"hash/maphash"
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
)

// maxPooledPorts limits the ports that a [portPool] remembers. It starts over when it has more.
const maxPooledPorts = 4096

// portPool interns the ports of imported services, to save memory: each service's list of ports, and each endpoint's map of port
// overrides. Many are equal, and even the smallest map is as large as two endpoints. The zero value is ready to use.
type portPool struct {
	seed maphash.Seed
	// The keys are hashes. Of two values with the same hash, only the later one is kept.
	lists     map[uint64][]catalog.Port
	overrides map[uint64]map[string]uint16
	ports     int // the total number of ports in the pool
}

// share replaces the ports in newly decoded records with equal values from the pool, and adds the new values to the pool.
func (p *portPool) share(records []catalog.Record) {
	for _, r := range records {
		if r.Set == nil {
			continue
		}
		r.Set.Ports = p.internList(r.Set.Ports)
		var last map[string]uint16
		for i := range r.Set.Endpoints {
			e := &r.Set.Endpoints[i]
			if !maps.Equal(last, e.Ports) {
				last = p.internOverrides(e.Ports)
			}
			e.Ports = last
		}
	}
}

func (p *portPool) internList(ports []catalog.Port) []catalog.Port {
	if len(ports) == 0 {
		return ports
	}
	p.resetIfFull()
	var hash uint64
	for _, port := range ports {
		hash += maphash.Comparable(p.seed, port)
	}
	if !slices.Equal(p.lists[hash], ports) {
		p.lists[hash] = slices.Clip(ports)
		p.ports += len(ports)
	}
	return p.lists[hash]
}

func (p *portPool) internOverrides(ports map[string]uint16) map[string]uint16 {
	if len(ports) == 0 {
		return ports
	}
	p.resetIfFull()
	var hash uint64
	for name, number := range ports {
		hash += maphash.Comparable(p.seed, catalog.Port{Name: name, Number: number})
	}
	if !maps.Equal(p.overrides[hash], ports) {
		p.overrides[hash] = ports
		p.ports += len(ports)
	}
	return p.overrides[hash]
}

func (p *portPool) resetIfFull() {
	if p.lists == nil || p.ports > maxPooledPorts {
		*p = portPool{seed: maphash.MakeSeed(), lists: map[uint64][]catalog.Port{}, overrides: map[uint64]map[string]uint16{}}
	}
}
