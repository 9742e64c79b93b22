package xds

import (
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/follow"
)

// topic is a part of the view that resources depend on. The zero topic never changes.
type topic struct {
	aspect  aspect
	service catalog.ServiceName
}

type aspect int

const (
	endpointsOf aspect = iota + 1 // one service
	configOf                      // one service
	anyConfig
	anyInbound
	anyTelemetry // the services with telemetry, their servers and their collectors
)

// view is the catalog as xDS needs it. One goroutine changes it, and all streams read it.
type view struct {
	catalog     *catalog.Catalog
	follower    *follow.Follower
	trustDomain string
	rebuildAt   map[catalog.ServiceName]time.Time // for the next step of a ramp, or when a policy expires
	revisions   uint64

	mu       sync.RWMutex
	services map[catalog.ServiceName]*service
	inboundView
}

func newView(c *catalog.Catalog, trustDomain string) *view {
	return &view{
		catalog: c, follower: follow.New(c, follow.SameForClients), trustDomain: trustDomain,
		rebuildAt: map[catalog.ServiceName]time.Time{}, services: map[catalog.ServiceName]*service{}, inboundView: newInboundView(),
	}
}

// take applies a change of the catalog. If all is true, the localities of clients may have changed.
func (v *view) take(ch catalog.Changes, now time.Time) (changed map[topic]bool, all bool) {
	names, all := v.follower.Take(ch)
	if all {
		names = v.everyName()
	}
	return v.update(names, now), all
}

// everyName lists the services and policies that there are or were.
func (v *view) everyName() []catalog.ServiceName {
	names := map[catalog.ServiceName]bool{}
	for name := range v.services {
		names[name] = true
	}
	for _, s := range v.catalog.Services() {
		names[s.Name] = true
	}
	v.addInboundNames(names)
	return slices.Collect(maps.Keys(names))
}

// stepRamps rebuilds the services whose ramp has a step due, or whose policy has expired.
func (v *view) stepRamps(now time.Time) map[topic]bool {
	var due []catalog.ServiceName
	for name, at := range v.rebuildAt {
		if !now.Before(at) {
			due = append(due, name)
		}
	}
	return v.update(due, now)
}

func (v *view) update(names []catalog.ServiceName, now time.Time) map[topic]bool {
	changed := map[topic]bool{}
	for _, name := range names {
		in, again := v.follower.Input(name, now)
		var next *service
		old := v.services[name]
		if in.Service != nil {
			next = nextService(in, old, v.trustDomain, now)
			again = earliest(again, next.expires)
		}
		changed[topic{endpointsOf, name}] = true
		switch {
		case old != nil && next != nil && reflect.DeepEqual(&old.serviceConfig, &next.serviceConfig):
			next.revision = old.revision
		case old != next:
			changed[topic{configOf, name}], changed[topic{aspect: anyConfig}] = true, true
			if v.revisions++; next != nil {
				next.revision = v.revisions
			}
		}
		v.mu.Lock()
		put(v.services, name, next)
		v.mu.Unlock()
		put(v.rebuildAt, name, earliest(again, v.updateInbound(name, in, now, changed)))
	}
	return changed
}

// earliest returns the earlier of two times. The zero time stands for never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// put sets an entry of a map, or deletes it if the value is zero.
func put[K, V comparable](m map[K]V, key K, value V) {
	var zero V
	if value == zero {
		delete(m, key)
	} else {
		m[key] = value
	}
}

// service returns one service; nil if there is none.
func (v *view) service(name catalog.ServiceName) *service {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.services[name]
}

// matching returns, in order, the services that are listed as NAMESPACE/NAME, NAMESPACE/* or *.
func (v *view) matching(patterns []string) []*service {
	listed := map[string]bool{}
	for _, p := range patterns {
		listed[p] = true
	}
	v.mu.RLock()
	all := slices.Collect(maps.Values(v.services))
	v.mu.RUnlock()
	all = slices.DeleteFunc(all, func(s *service) bool {
		return !listed[wildcard] && !listed[s.name.Namespace+"/*"] && !listed[s.name.String()]
	})
	slices.SortFunc(all, func(a, b *service) int { return a.name.Compare(b.name) })
	return all
}
