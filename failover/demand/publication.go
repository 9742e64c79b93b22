package demand

import (
	"maps"
	"math/rand/v2"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/demandpb"
)

// maxIdleServices limits how many services without demand a publication remembers for its readers.
const maxIdleServices = 10_000

// publication is the demand of one region, as its leader publishes it.
type publication struct {
	run, sequence uint64
	filters       map[key]*filter
	notes         notes
	// changed has the sequence number of each service's last change.
	changed map[catalog.ServiceName]uint64
}

// newPublication continues from the rates that the previous leader published, so that an election moves no traffic.
func newPublication(previous rates) *publication {
	p := &publication{run: newRun(), filters: map[key]*filter{}, changed: map[catalog.ServiceName]uint64{}}
	for k, rate := range previous {
		p.filters[k] = &filter{published: uint32(rate), isAverage: k.source == catalog.Queried}
	}
	return p
}

func newRun() uint64 { return max(1, rand.Uint64()) }

// step takes the region's measurements of one second.
func (p *publication) step(measured rates) {
	for k := range measured {
		if p.filters[k] == nil && len(p.filters) < maxKeys {
			p.filters[k] = &filter{isAverage: k.source == catalog.Queried}
		}
	}
	next := p.sequence + 1
	for k, f := range p.filters {
		if f.step(measured[k]) {
			p.sequence = next
			p.changed[k.service] = next
		}
		if f.published == 0 && f.relapse == 0 {
			delete(p.filters, k)
		}
	}
	if len(p.changed) > len(p.filters)+len(p.notes)+maxIdleServices {
		p.run = newRun()
		clear(p.changed)
	}
}

// annotate replaces the notes.
func (p *publication) annotate(next notes) {
	if maps.Equal(p.notes, next) {
		return
	}
	p.sequence++
	for _, list := range []notes{p.notes, next} {
		for k := range list {
			before, existed := p.notes[k]
			if after, exists := next[k]; exists != existed || after != before {
				p.changed[k.service] = p.sequence
			}
		}
	}
	p.notes = next
}

// after returns what a reader lacks.
func (p *publication) after(cursor *demandpb.Cursor) *demandpb.Published {
	out := &demandpb.Published{Cursor: &demandpb.Cursor{Run: p.run, Sequence: p.sequence}}
	all := cursor.GetRun() != p.run
	if !all && cursor.GetSequence() == p.sequence {
		return out
	}
	services := encoder{}
	for name, sequence := range p.changed {
		if !all && sequence > cursor.GetSequence() {
			services.service(name) // it may have no rates any more
		}
	}
	for k, f := range p.filters {
		if f.published > 0 && (all || services[k.service] != nil) {
			services.add(k, float64(f.published), p.notes[k])
		}
	}
	for k, problem := range p.notes {
		hasRate := p.filters[k] != nil && p.filters[k].published > 0
		if !hasRate && (all || services[k.service] != nil) {
			services.add(k, 0, problem)
		}
	}
	out.Services = services.list()
	return out
}
