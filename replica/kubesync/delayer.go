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

// delayer delays the new version of an object in two cases.
//
// A version that names a new Secret waits until the controller has reported that Secret. Otherwise a listener that
// changes to another certificate would be invalid for a moment, or for as long as the controller is down. An
// EdgePolicy never waits longer than [secretWait], because it may also remove keys.
//
// The other kinds also wait while the EdgePolicies are stale, because a new route might be served without its policy.
type delayer struct {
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

func newDelayer(controllerDown, policiesAreStale func() bool) *delayer {
	return &delayer{
		controllerDown:   controllerDown,
		policiesAreStale: policiesAreStale,
		applied:          map[compile.Key][]traffic.Name{},
		waiting:          map[compile.Key]version{},
	}
}

// start ends the first listing, during which nothing waits.
func (d *delayer) start() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.started = true
}

func (d *delayer) admit(change kubefeed.Change) {
	d.mu.Lock()
	defer d.mu.Unlock()
	key := change.Key
	next := version{change, time.Now()}
	if earlier, ok := d.waiting[key]; ok {
		next.since = earlier.since
	}
	d.waiting[key] = next
	d.release(key)
}

func (d *delayer) setKnown(secrets map[traffic.Name]*compile.Secret) {
	d.mu.Lock()
	d.known = secrets
	d.mu.Unlock()
	d.releaseAll()
}

// run applies the versions that have waited long enough, until ctx ends.
func (d *delayer) run(ctx context.Context) {
	for wait.Poll(ctx, secretWait/4) {
		d.releaseAll()
	}
}

func (d *delayer) releaseAll() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for key := range d.waiting {
		d.release(key)
	}
}

// release applies a waiting version if it is due. The caller holds the lock.
func (d *delayer) release(key compile.Key) {
	v := d.waiting[key]
	expected := func(name traffic.Name) bool { return d.known[name] == nil && !slices.Contains(d.applied[key], name) }
	patient := time.Since(v.since) < secretWait || key.Kind != edgepolicy.Kind && d.controllerDown()
	if d.started && patient && slices.ContainsFunc(v.Secrets, expected) {
		return
	}
	if d.started && key.Kind != edgepolicy.Kind && !v.Deleted && d.policiesAreStale() {
		return
	}
	delete(d.waiting, key)
	delete(d.applied, key)
	if len(v.Secrets) > 0 {
		d.applied[key] = v.Secrets
	}
	v.Apply()
}
