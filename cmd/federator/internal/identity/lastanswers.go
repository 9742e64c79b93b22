package identity

import (
	"context"
	"slices"
	"sync"
)

// lastAnswers resolves the replicas' host names for a pod. If a lookup fails, it returns the name's previous addresses, so that
// certificates are still renewed during a DNS outage.
type lastAnswers struct {
	lookup func(ctx context.Context, host string) ([]string, error)

	mu     sync.Mutex
	byHost map[string][]string
}

func newLastAnswers(lookup func(ctx context.Context, host string) ([]string, error)) *lastAnswers {
	return &lastAnswers{lookup: lookup, byHost: map[string][]string{}}
}

func (l *lastAnswers) lookupHost(ctx context.Context, host string) ([]string, error) {
	found, err := l.lookup(ctx, host)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		l.byHost[host] = found
	}
	last, known := l.byHost[host]
	if !known {
		return nil, err
	}
	return slices.Clone(last), nil
}
