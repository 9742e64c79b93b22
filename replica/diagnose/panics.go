package diagnose

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/locality/follow"
)

// sampleInterval is how often changed services are examined for panic mode.
const sampleInterval = 5 * time.Second

// Panic is a service for which health is ignored, because too few of its endpoints are available.
type Panic struct {
	Service *catalog.Service
	// Policy is the name of the policy that applies; "" for the built-in defaults.
	Policy string
	Since  time.Time
}

// Panics records since when each service has been in panic mode for clients in the replica's
// zone. The zero value is ready to use.
type Panics struct {
	mu    sync.Mutex
	since map[catalog.ServiceName]time.Time
}

// Run samples the catalog until ctx ends. Only a change that concerns every service makes it examine them all.
func (p *Panics) Run(ctx context.Context, self catalog.Replica, c *catalog.Catalog) error {
	watch := c.Watch()
	defer watch.Close()
	follower := follow.New(c, locality.Equivalent)
	for wait.Poll(ctx, sampleInterval) {
		if services, all := follower.Take(watch.Take()); all {
			p.Current(self, c, time.Now()) // called only to refresh p.since
		} else {
			p.update(self, c, services, time.Now())
		}
	}
	return nil
}

func (p *Panics) update(self catalog.Replica, c *catalog.Catalog, changed []catalog.ServiceName, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, name := range changed {
		if found, ok := p.examine(self, c.Conditions(), c.Service(name), now); ok {
			p.since[name] = found.Since
		} else {
			delete(p.since, name)
		}
	}
}

// Current returns the services that are in panic mode now, and forgets those that have left it.
func (p *Panics) Current(self catalog.Replica, c *catalog.Catalog, now time.Time) []Panic {
	p.mu.Lock()
	defer p.mu.Unlock()
	conditions := c.Conditions()
	since := map[catalog.ServiceName]time.Time{}
	var out []Panic
	for _, s := range c.Services() {
		if found, ok := p.examine(self, conditions, s, now); ok {
			since[s.Name] = found.Since
			out = append(out, found)
		}
	}
	p.since = since
	return out
}

// examine reports whether a service, which may be nil, is in panic mode. The caller holds the mutex.
func (p *Panics) examine(self catalog.Replica, conditions *catalog.Conditions, s *catalog.Service, now time.Time) (Panic, bool) {
	if s == nil || !hasUnavailableEndpoint(s) {
		return Panic{}, false
	}
	res := locality.Resolve(locality.Input{Service: s, Conditions: conditions, Client: catalog.Locality{Region: self.Region, Zone: self.Zone}})
	since, known := p.since[s.Name]
	if !known {
		since = now
	}
	return Panic{Service: s, Policy: res.Policy, Since: since}, res.Panic
}

func isUnavailable(h catalog.Health) bool { return h != catalog.Healthy && h != catalog.Degraded }

// hasUnavailableEndpoint is a cheap test that avoids resolving most services.
func hasUnavailableEndpoint(s *catalog.Service) bool {
	return slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool { return slices.ContainsFunc(b.Health, isUnavailable) })
}
