package lookup

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/internal/wait"
)

const (
	// MaxNames limits the names of one [Tracker], and maxLookups those that it resolves at the same time.
	MaxNames, maxLookups = 4096, 128
	// A name that fails is retried after MinTTL, and then ever more slowly.
	maxRetryPause = 10 * time.Second
)

// Status is the latest answer for a name.
type Status struct {
	Answer
	// Known is false until the first lookup has ended.
	Known bool
	// FailingSince is zero unless the latest lookup has found no address.
	FailingSince time.Time
}

// IsComplete reports whether the addresses replace all earlier ones.
func (s Status) IsComplete() bool { return s.Known && s.Err == nil }

// Tracker resolves a changing set of names, each again when its TTL ends. It keeps only the latest answers.
type Tracker struct {
	resolve Func
	log     *slog.Logger
	lookups chan struct{}
	added   chan struct{}
	changed chan struct{}

	mu    sync.Mutex
	names map[string]*tracked
}

type tracked struct {
	Status
	// answered is closed when the status is known.
	answered chan struct{}
	// stop is nil until the name has a goroutine.
	stop context.CancelFunc
}

// NewTracker returns a tracker without names.
func NewTracker(resolve Func, log *slog.Logger) *Tracker {
	return &Tracker{
		resolve: resolve,
		log:     log,
		lookups: make(chan struct{}, maxLookups),
		added:   make(chan struct{}, 1),
		changed: make(chan struct{}, 1),
		names:   map[string]*tracked{},
	}
}

// Changed is readable after the addresses of a name have changed, or it has begun or ceased to fail. It has one reader.
func (t *Tracker) Changed() <-chan struct{} { return t.changed }

// Set replaces the names. Beyond [MaxNames], those that it already has take precedence.
func (t *Tracker) Set(names []string) {
	wanted := make(map[string]bool, len(names))
	for _, name := range names {
		wanted[name] = true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, n := range t.names {
		if wanted[name] {
			continue
		}
		delete(t.names, name)
		if n.stop != nil {
			n.stop()
		}
	}
	for _, name := range names {
		if t.names[name] == nil && len(t.names) < MaxNames {
			t.names[name] = &tracked{answered: make(chan struct{})}
			wait.Wake(t.added)
		}
	}
}

// Status returns the latest answer for one of the names.
func (t *Tracker) Status(name string) Status {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.names[name]; n != nil {
		return n.Status
	}
	return Status{Known: true, Answer: Answer{Err: fmt.Errorf("a replica resolves at most %d host names", MaxNames)}}
}

// Await returns when every name has had its first lookup, or when ctx ends.
func (t *Tracker) Await(ctx context.Context) {
	var pending []chan struct{}
	t.mu.Lock()
	for _, n := range t.names {
		if !n.Known {
			pending = append(pending, n.answered)
		}
	}
	t.mu.Unlock()
	for _, answered := range pending {
		select {
		case <-answered:
		case <-ctx.Done():
			return
		}
	}
}

// Run resolves the names until ctx ends.
func (t *Tracker) Run(ctx context.Context) {
	var following sync.WaitGroup
	defer following.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.added:
		}
		t.mu.Lock()
		for name, n := range t.names {
			if n.stop == nil {
				own, stop := context.WithCancel(ctx)
				n.stop = stop
				following.Go(func() { t.follow(own, name, n) })
			}
		}
		t.mu.Unlock()
	}
}

func (t *Tracker) follow(ctx context.Context, name string, n *tracked) {
	var retryPause time.Duration
	for {
		select {
		case t.lookups <- struct{}{}:
		case <-ctx.Done():
			return
		}
		a := t.resolve(ctx, name)
		<-t.lookups
		if ctx.Err() != nil {
			return
		}
		t.record(name, n, a)
		pause := a.TTL
		if a.Err == nil {
			retryPause = 0
		} else {
			retryPause = wait.Backoff(retryPause, MinTTL, maxRetryPause)
			pause = retryPause
		}
		if !wait.For(ctx, pause) {
			return
		}
	}
}

func (t *Tracker) record(name string, n *tracked, a Answer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := n.Status
	n.Answer, n.Known = a, true
	switch failed := len(a.Addresses) == 0; {
	case failed && before.FailingSince.IsZero():
		n.FailingSince = time.Now()
		t.log.Warn("a host name does not resolve; its last addresses stay in use", "host", name, "error", a.Err)
	case !failed && !before.FailingSince.IsZero():
		n.FailingSince = time.Time{}
		t.log.Info("a host name resolves again", "host", name)
	}
	if !before.Known {
		close(n.answered)
	}
	if !before.Known || before.IsComplete() != n.IsComplete() || !slices.Equal(before.Addresses, a.Addresses) {
		wait.Wake(t.changed)
	}
}
