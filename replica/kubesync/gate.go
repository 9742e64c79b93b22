package kubesync

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/ingress/kubefeed"
	"github.com/federator/federator/internal/wait"
)

// secretWait is how long the controller may take to report a Secret, before that counts as missing.
const secretWait = 2 * time.Second

// gate delays the new version of an object in two cases.
//
// A version that names a new Secret waits until the controller has reported that Secret. Otherwise a listener that
// changes to another certificate would be invalid for a moment, or for as long as the controller is down. An
// EdgePolicy never waits longer than [secretWait], because it may also remove keys.
//
// The other kinds also wait while the EdgePolicies are stale, because a new route might be served without its policy.
type gate struct {
	controllerDown, policiesAreStale func() bool

	mu      sync.Mutex
	started bool
	known   map[traffic.Name]*compile.Secret
	// applied has the Secrets of the versions that are in effect, for the objects that may name any.
	applied map[compile.Key][]traffic.Name
	waiting map[compile.Key]version
}

type version struct {
	kubefeed.Change
	since time.Time
}

func newGate(controllerDown, policiesAreStale func() bool) *gate {
	return &gate{
		controllerDown:   controllerDown,
		policiesAreStale: policiesAreStale,
		applied:          map[compile.Key][]traffic.Name{},
		waiting:          map[compile.Key]version{},
	}
}

// start ends the first listing, during which nothing waits.
func (g *gate) start() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.started = true
}

func (g *gate) admit(change kubefeed.Change) {
	g.mu.Lock()
	defer g.mu.Unlock()
	key := change.Key
	next := version{change, time.Now()}
	if earlier, ok := g.waiting[key]; ok {
		next.since = earlier.since
	}
	g.waiting[key] = next
	g.release(key)
}

func (g *gate) setKnown(secrets map[traffic.Name]*compile.Secret) {
	g.mu.Lock()
	g.known = secrets
	g.mu.Unlock()
	g.releaseAll()
}

// run applies the versions that have waited long enough, until ctx ends.
func (g *gate) run(ctx context.Context) {
	for wait.Poll(ctx, secretWait/4) {
		g.releaseAll()
	}
}

func (g *gate) releaseAll() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for key := range g.waiting {
		g.release(key)
	}
}

// release applies a waiting version if it is due. The caller holds the lock.
func (g *gate) release(key compile.Key) {
	v := g.waiting[key]
	expected := func(name traffic.Name) bool { return g.known[name] == nil && !slices.Contains(g.applied[key], name) }
	patient := time.Since(v.since) < secretWait || key.Kind != edgepolicy.Kind && g.controllerDown()
	if g.started && patient && slices.ContainsFunc(v.Secrets, expected) {
		return
	}
	if g.started && key.Kind != edgepolicy.Kind && !v.Deleted && g.policiesAreStale() {
		return
	}
	delete(g.waiting, key)
	delete(g.applied, key)
	if len(v.Secrets) > 0 {
		g.applied[key] = v.Secrets
	}
	v.Apply()
}
