package kube

import (
	"log/slog"
	"sync"
)

// PlannedStatuses is a [StatusWriter] for a controller that plans the statuses of all its objects at once.
type PlannedStatuses struct {
	*StatusWriter
	mu     sync.Mutex
	wanted map[StatusKey]*StatusUpdate
}

// NewPlannedStatuses returns a writer that writes only while leading returns true.
func NewPlannedStatuses(limit *WriteLimiter, log *slog.Logger, leading func() bool) *PlannedStatuses {
	p := &PlannedStatuses{}
	p.StatusWriter = NewStatusWriter(limit, log, func(key StatusKey) *StatusUpdate {
		if !leading() {
			return nil
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.wanted[key]
	})
	return p
}

// Replace queues the updates of a new plan, and drops those of the previous plan that are not written yet.
func (p *PlannedStatuses) Replace(updates []*StatusUpdate) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before := p.wanted
	p.wanted = make(map[StatusKey]*StatusUpdate, len(updates))
	for _, u := range updates {
		key := StatusKey{u.Kind, u.Object.GetNamespace(), u.Object.GetName()}
		p.wanted[key] = u
		p.Add(key)
	}
	for key := range before {
		p.Add(key) // so that the writer forgets the object if it needs no update any more
	}
}
