package exports

import (
	"sync"

	"github.com/federator/federator/catalog"
)

// verdicts records whether each ServiceExport is valid, and signals changes, so that package imports can update its status.
type verdicts struct {
	mu      sync.Mutex
	all     map[catalog.ServiceName]Verdict
	updated map[catalog.ServiceName]struct{} // the services that changed since the last call of Source.Turned
	changed chan struct{}                    // closed and replaced at each change
}

func newVerdicts() *verdicts {
	return &verdicts{all: map[catalog.ServiceName]Verdict{}, updated: map[catalog.ServiceName]struct{}{}, changed: make(chan struct{})}
}

func (v *verdicts) put(verdict Verdict) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.all[verdict.Service] != verdict {
		v.all[verdict.Service] = verdict
		v.signal(verdict.Service)
	}
}

func (v *verdicts) drop(name catalog.ServiceName) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if _, ok := v.all[name]; ok {
		delete(v.all, name)
		v.signal(name)
	}
}

func (v *verdicts) signal(name catalog.ServiceName) {
	v.updated[name] = struct{}{}
	close(v.changed)
	v.changed = make(chan struct{})
}

func (v *verdicts) get(name catalog.ServiceName) (Verdict, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	verdict, ok := v.all[name]
	return verdict, ok
}

func (v *verdicts) takeUpdated() map[catalog.ServiceName]struct{} {
	v.mu.Lock()
	defer v.mu.Unlock()
	names := v.updated
	v.updated = map[catalog.ServiceName]struct{}{}
	return names
}

func (v *verdicts) next() <-chan struct{} {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.changed
}

func (v *verdicts) counts() map[string]int {
	v.mu.Lock()
	defer v.mu.Unlock()
	n := map[string]int{}
	for _, verdict := range v.all {
		n[verdict.Reason]++
	}
	return n
}
