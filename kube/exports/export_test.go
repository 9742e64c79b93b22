package exports

import (
	"maps"
	"slices"
)

// Exports returns the verdicts on all ServiceExports, sorted by service. It is complete after the first update.
func (s *Source) Exports() []Verdict { return s.verdicts.list() }

func (v *verdicts) list() []Verdict {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.SortedFunc(maps.Values(v.all), func(a, b Verdict) int { return a.Service.Compare(b.Service) })
}
