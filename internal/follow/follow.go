// Package follow keeps resolutions current as the catalog changes: it says which services to
// resolve anew, from what, and when. DNS, xDS and the imports of a cluster share it.
package follow

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/locality"
)

// Catalog is what is followed.
type Catalog interface {
	Conditions() *catalog.Conditions
	Service(catalog.ServiceName) *catalog.Service
}

// Follower is for one who keeps resolutions. Its methods may be called from several
// goroutines.
type Follower struct {
	catalog Catalog
	alike   func(a, b *catalog.Conditions) bool

	mu         sync.Mutex
	conditions *catalog.Conditions
	ramps      locality.Ramps
}

// New returns a follower of the catalog. alike reports whether everything that is kept is the
// same under two conditions.
func New(c Catalog, alike func(a, b *catalog.Conditions) bool) *Follower {
	return &Follower{catalog: c, alike: alike, conditions: c.Conditions()}
}

// SameForClients reports whether services resolve alike under both conditions, and clients
// are in the same places.
func SameForClients(a, b *catalog.Conditions) bool {
	return locality.Equivalent(a, b) && maps.Equal(a.Prefixes, b.Prefixes) && maps.EqualFunc(a.Networks, b.Networks, slices.Equal[[]catalog.ClientPrefix])
}

// Conditions are those that services are resolved under. The same pointer means that nothing
// that counts has changed.
func (f *Follower) Conditions() *catalog.Conditions {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.conditions
}

// Take takes over a change of the catalog, and names the services to resolve anew. all means
// that these are all that there are or were: what may serve has changed, and capacity that
// returns with it has to ramp.
func (f *Follower) Take(ch catalog.Changes) (services []catalog.ServiceName, all bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	all = ch.All
	if ch.All || ch.Conditions {
		if next := f.catalog.Conditions(); !f.alike(f.conditions, next) {
			f.conditions, all = next, true
		}
	}
	return ch.Services, all
}

// Input is what to resolve a service from now, without the client, and when to do so again
// though nothing changes, because it ramps; zero if never. Its Service is nil if there is none
// of that name any more.
func (f *Follower) Input(name catalog.ServiceName, now time.Time) (in locality.Input, again time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	in = locality.Input{Service: f.catalog.Service(name), Conditions: f.conditions}
	if in.Service == nil {
		f.ramps.Drop(name)
		return in, again
	}
	in.Ramp, again = f.ramps.Step(now, in)
	return in, again
}
