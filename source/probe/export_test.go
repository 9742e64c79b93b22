package probe

import (
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
)

// Replace sets all targets.
func (p *Prober) Replace(targets []Target, known func(Key) catalog.Health) {
	p.mu.Lock()
	all := slices.Collect(maps.Keys(p.targets))
	p.mu.Unlock()
	p.Update(all, targets, known)
}
