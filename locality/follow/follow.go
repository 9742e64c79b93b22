// Package follow tells xDS and the Kubernetes imports which services to resolve again after a
// change of the catalog, with which input, and when. DNS uses only its comparisons of conditions.
package follow

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// Catalog is what is followed.
type Catalog interface {
	Conditions() *catalog.Conditions
	Service(catalog.ServiceName) *catalog.Service
}

// Follower tracks the catalog for one consumer of resolutions. It is safe for concurrent use.
type Follower struct {
	catalog Catalog
	alike   func(a, b *catalog.Conditions) bool

	mu         sync.Mutex
	conditions *catalog.Conditions
	ramps      locality.SparseRamps
	previous   map[catalog.ServiceName]previousInput
}

// previousInput is what [Follower.Input] last returned for a service.
type previousInput struct {
	service    *catalog.Service
	conditions *catalog.Conditions
}

// New returns a Follower. alike reports whether two conditions give the consumer the same results.
func New(c Catalog, alike func(a, b *catalog.Conditions) bool) *Follower {
	return &Follower{catalog: c, alike: alike, conditions: c.Conditions(), previous: map[catalog.ServiceName]previousInput{}}
}

// SameForClients reports whether services resolve alike under both conditions, and clients
// are in the same places.
func SameForClients(a, b *catalog.Conditions) bool {
	return locality.Equivalent(a, b) && maps.Equal(a.Prefixes, b.Prefixes) && maps.EqualFunc(a.Networks, b.Networks, slices.Equal[[]catalog.ClientPrefix])
}

// Conditions returns the conditions to resolve services with. The pointer stays the same until they
// change in a relevant way.
func (f *Follower) Conditions() *catalog.Conditions {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.conditions
}

// Take applies a change of the catalog, and returns the services to resolve again. If all is true,
// the caller must resolve every current and former service again.
func (f *Follower) Take(ch catalog.Changes) (services []catalog.ServiceName, all bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if ch.All || ch.Conditions {
		next := f.catalog.Conditions()
		if services, all = Affected(f.conditions, next, f.alike); all || len(services) > 0 {
			f.conditions = next
		}
	}
	return append(services, ch.Services...), all || ch.All
}

// Input returns the current input for resolving a service, without a client. If the service is
// ramping, again is the time of the next step. in.Service is nil if the service no longer exists.
func (f *Follower) Input(name catalog.ServiceName, now time.Time) (in locality.Input, again time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	in = locality.Input{Service: f.catalog.Service(name), Conditions: f.conditions, Divisions: new(locality.Divisions)}
	if in.Service != nil && !KnowsRegions(in.Conditions, in.Service) {
		in.Conditions = f.catalog.Conditions()
	}
	before := f.previous[name]
	f.previous[name] = (previousInput{in.Service, in.Conditions})
	if in.Service == nil {
		delete(f.previous, name)
	}
	in.Ramp, again = f.ramps.Step(now, locality.Input{Service: before.service, Conditions: before.conditions}, in)
	return in, again
}
