package identity

import (
	"context"
	"slices"
	"sync"
)

// lastAnswers looks up host names. While the lookup of a name fails, it returns the addresses that this name last had.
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
