package locality

import "sync"

// scratch is the working memory of a plan. No result points into it.
type scratch struct {
	regions []region
	zones   []zonePlan
}

// scratchPool lets resolutions reuse memory. Every health change resolves its service again, and allocates a third less this way.
var scratchPool = sync.Pool{New: func() any { return new(scratch) }}

// borrow gives the plan memory for [plan.gather]. Pass the result to [plan.release].
func (p *plan) borrow() *scratch {
	s := scratchPool.Get().(*scratch)
	p.regions, p.zones = s.regions[:0], s.zones[:0]
	return s
}

// release returns the plan's memory. The plan must not be used afterwards.
func (p *plan) release(s *scratch) {
	s.regions, s.zones = p.regions, p.zones
	scratchPool.Put(s)
}
