package replication

import (
	"hash/maphash"
	"maps"
	"slices"

	"github.com/federator/federator/federation/catalog"
)

// maxPooledPorts limits the ports that a [portPool] remembers. It starts over when it has more.
const maxPooledPorts = 4096

// portPool lets the endpoint sets of a region share equal ports. Many services have the same ones, and the smallest
// map takes as much memory as two endpoints. The zero value is ready to use.
type portPool struct {
	seed maphash.Seed
	// The keys are hashes. Of two values with the same hash, only the later one is kept.
	lists     map[uint64][]catalog.Port
	overrides map[uint64]map[string]uint16
	ports     int // the total number of ports in the pool
}

// share replaces the ports of records that have just been decoded with equal ones that it has seen before.
func (p *portPool) share(records []catalog.Record) {
	for _, r := range records {
		if r.Set == nil {
			continue
		}
		r.Set.Ports = p.list(r.Set.Ports)
		var last map[string]uint16
		for i := range r.Set.Endpoints {
			e := &r.Set.Endpoints[i]
			if !maps.Equal(last, e.Ports) {
				last = p.override(e.Ports)
			}
			e.Ports = last
		}
	}
}

func (p *portPool) list(ports []catalog.Port) []catalog.Port {
	if len(ports) == 0 {
		return ports
	}
	p.makeRoom()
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

func (p *portPool) override(ports map[string]uint16) map[string]uint16 {
	if len(ports) == 0 {
		return ports
	}
	p.makeRoom()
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

func (p *portPool) makeRoom() {
	if p.lists == nil || p.ports > maxPooledPorts {
		*p = portPool{seed: maphash.MakeSeed(), lists: map[uint64][]catalog.Port{}, overrides: map[uint64]map[string]uint16{}}
	}
}
