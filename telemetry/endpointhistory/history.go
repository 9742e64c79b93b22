// Package endpointhistory remembers what the catalog's current state does not show: which endpoints keep failing and coming
// back, which services are new and have never served, and which were withdrawn.
//
//	catalog ─> History ─> check
//
// Every replica follows its own catalog, so it knows the endpoints of all regions and sources, but nothing from before its start.
// The catalog does not say why an endpoint has left. Only the replica that holds a machine's lease knows a crash from a clean stop.
package endpointhistory

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/lists"
)

const (
	// An endpoint flaps if it has come back twice within quickly, or three times within window.
	quickly, window = time.Minute, 5 * time.Minute
	// StartWithin is how long a new service may take to get its first available endpoint.
	StartWithin = 5 * time.Minute
	// servedFor is how long a service that has left the catalog does not count as new when it returns.
	servedFor = 24 * time.Hour
	// departedFor is how long machines remember a caller, which may be an endpoint that has left since.
	departedFor = 6 * time.Hour
	// maxRemembered limits the endpoints that have been down, those that have left, and the services that have left.
	maxRemembered = 10_000
)

// History follows the catalog. It is safe for concurrent use.
type History struct {
	began   time.Time
	catalog *catalog.Catalog // set by [History.Feature]

	mu sync.Mutex
	// services has the last state of each. The catalog shares those, so they cost a pointer.
	services map[catalog.ServiceName]*catalog.Service
	// starting has the creation of the services that have never had an available endpoint.
	starting map[catalog.ServiceName]time.Time
	left     map[catalog.ServiceName]withdrawal
	outages  map[endpointKey]*outages
	departed map[Departure]time.Time
	swept    time.Time
}

// Departure is an endpoint that has left the catalog, for example in a deploy.
type Departure struct {
	Service catalog.ServiceName
	Region  string
	Address netip.Addr
}

type endpointKey struct {
	catalog.SetKey
	id string
}

// outages are those of one endpoint.
type outages struct {
	address netip.Addr
	// down is when the last one began.
	down   time.Time
	isDown bool
	// mayBeStopping is true while a pod is not ready because it stops or starts. That is no outage if it then leaves.
	mayBeStopping bool
	// returns has the ends of the last three.
	returns []time.Time
	// count and since describe all that have followed each other closely.
	count int
	since time.Time
	// departures counts those in which the endpoint crashed. In the others it became unhealthy.
	departures int
	// flapsUntil is when the endpoint counts as stable again.
	flapsUntil time.Time
}

// New returns a history that begins now.
func New(now time.Time) *History {
	return &History{
		began:    now,
		services: map[catalog.ServiceName]*catalog.Service{},
		starting: map[catalog.ServiceName]time.Time{},
		left:     map[catalog.ServiceName]withdrawal{},
		outages:  map[endpointKey]*outages{},
		departed: map[Departure]time.Time{},
	}
}

// Feature returns the loop that follows a catalog, and the finding.
func (h *History) Feature(c *catalog.Catalog, now func() time.Time) feature.Feature {
	h.catalog = c
	follow := func(ctx context.Context) error {
		watch := c.Watch()
		defer watch.Close()
		for {
			select {
			case <-ctx.Done():
				return nil
			case <-watch.Changed():
			}
			changes := watch.Take()
			if changes.All {
				changes.Services = h.knownAnd(c.Services())
			}
			for _, name := range changes.Services {
				h.Observe(name, c.Service(name), now())
			}
		}
	}
	return feature.Feature{Run: []func(context.Context) error{follow}, Snapshot: func() feature.Snapshot { return h }}
}

// knownAnd returns the names of the known services, and of those among the current ones that are not known.
func (h *History) knownAnd(current []*catalog.Service) []catalog.ServiceName {
	h.mu.Lock()
	defer h.mu.Unlock()
	names := slices.Collect(maps.Keys(h.services))
	for _, s := range current {
		if h.services[s.Name] == nil {
			names = append(names, s.Name)
		}
	}
	return names
}

// Observe takes the current state of a service, which is nil if it has left the catalog.
func (h *History) Observe(name catalog.ServiceName, s *catalog.Service, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	before := h.services[name]
	if before == s {
		return
	}
	h.sweep(now)
	_, wasStarting := h.starting[name]
	switch {
	case s == nil:
		delete(h.services, name)
		delete(h.starting, name)
		if len(h.left) < maxRemembered {
			h.left[name] = withdrawalOf(before, !wasStarting, now)
		}
	case hasAvailableEndpoint(s):
		h.services[name] = s
		delete(h.starting, name)
	default:
		h.services[name] = s
		if created := createdAt(s); before == nil && created.After(h.began.Truncate(time.Second)) && !h.left[name].hasServed {
			h.starting[name] = created
		}
	}
	h.compare(before, s, now)
}

func hasAvailableEndpoint(s *catalog.Service) bool {
	return slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool { return slices.ContainsFunc(b.Health, catalog.Health.Available) })
}

func createdAt(s *catalog.Service) (oldest time.Time) {
	for i, b := range s.Backends {
		if i == 0 || b.Set.CreatedAt.Before(oldest) {
			oldest = b.Set.CreatedAt
		}
	}
	return oldest
}

// stopping stands for the health of a pod that is not ready because it stops or starts.
const stopping = catalog.Draining + 1

// compare notes the endpoints that have gone down or come back. The health in a cluster that cannot be reached comes from this
// replica's probes, and says more about the network than about an endpoint.
func (h *History) compare(before, after *catalog.Service, now time.Time) {
	for _, old := range backendsOf(before) {
		current := backendIn(after, old.Set.Cluster)
		if old.Stale || current.Stale || old.Set == current.Set && slices.Equal(old.Health, current.Health) {
			continue
		}
		states := make(map[string]catalog.Health, len(current.Health))
		for i, state := range current.Health {
			switch {
			case state != catalog.Unhealthy:
			case current.Reported(i).Available(): // only the probes have failed, which begin before the cluster is stale
				state = current.Reported(i)
			case !current.Counts(i):
				state = stopping
			}
			states[current.Set.Endpoints[i].ID] = state
		}
		for _, w := range current.Withheld { // maintenance is no outage
			states[w.Endpoint.ID] = catalog.Healthy
		}
		for i, was := range old.Health {
			e := &old.Set.Endpoints[i]
			key := endpointKey{old.Set.SetKey, e.ID}
			switch state, exists := states[e.ID]; {
			case !exists || state == catalog.Draining: // on purpose, unless [History.NoteCrash] has said otherwise
				h.outages[key].forgive()
				if !exists && len(h.departed) < maxRemembered {
					h.departed[Departure{old.Set.Service, old.Region, e.Address}] = now
				}
			case was.Available() && (state == catalog.Unhealthy || state == stopping):
				if o := h.wentDown(key, e.Address, now); o != nil {
					o.mayBeStopping = state == stopping
				}
			}
		}
	}
	for _, current := range backendsOf(after) {
		old := backendIn(before, current.Set.Cluster)
		if len(h.outages) == 0 || old.Set == current.Set && slices.Equal(old.Health, current.Health) {
			continue
		}
		for i, state := range current.Health {
			if o := h.outages[endpointKey{current.Set.SetKey, current.Set.Endpoints[i].ID}]; o != nil && o.isDown && state.Available() {
				o.cameBack(now)
			}
		}
	}
}

func backendsOf(s *catalog.Service) []catalog.Backend {
	if s == nil {
		return nil
	}
	return s.Backends
}

// backendIn returns the zero value if the service has no endpoints in the cluster.
func backendIn(s *catalog.Service, cluster string) catalog.Backend {
	return lists.First(backendsOf(s), func(b catalog.Backend) bool { return b.Set.Cluster == cluster })
}

// NoteCrash notes that an endpoint is about to leave the catalog without having been stopped.
func (h *History) NoteCrash(set catalog.SetKey, id string, address netip.Addr, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if o := h.wentDown(endpointKey{set, id}, address, now); o != nil {
		o.departures = min(o.departures+1, o.count)
	}
}

// forgive takes back the outage of a pod that has turned out to be stopping. o may be nil.
func (o *outages) forgive() {
	if o != nil && o.isDown && o.mayBeStopping {
		o.isDown = false
		o.count--
	}
}

// wentDown returns nil if too many endpoints are remembered.
func (h *History) wentDown(key endpointKey, address netip.Addr, now time.Time) *outages {
	o := h.outages[key]
	if o == nil {
		if len(h.outages) >= maxRemembered {
			return nil
		}
		o = &outages{since: now}
		h.outages[key] = o
	}
	o.address = address
	o.down = now
	if !o.isDown {
		o.count++
	}
	o.isDown = true
	o.mayBeStopping = false
	if now.Before(o.flapsUntil) { // it must not look stable while it is down again
		o.flapsUntil = now.Add(o.patience())
	}
	return o
}

func (o *outages) cameBack(now time.Time) {
	o.isDown = false
	o.returns = append(o.returns[max(0, len(o.returns)-2):], now)
	n := len(o.returns)
	if n >= 2 && now.Sub(o.returns[n-2]) <= quickly || n == 3 && now.Sub(o.returns[0]) <= window {
		o.flapsUntil = now.Add(o.patience())
	}
}

// patience is how long an endpoint that flaps must be stable: twice its last cycle, so that a slow one is reported throughout too.
func (o *outages) patience() time.Duration {
	n := len(o.returns)
	return min(max(2*o.returns[n-1].Sub(o.returns[n-2]), quickly), window)
}

// sweep forgets what is old. Most endpoints that leave never return, so those make room first.
func (h *History) sweep(now time.Time) {
	isFull := len(h.outages) >= maxRemembered
	if since := now.Sub(h.swept); since < time.Second || since < quickly && !isFull {
		return
	}
	h.swept = now
	maps.DeleteFunc(h.outages, func(_ endpointKey, o *outages) bool {
		return now.Sub(o.down) > window && now.After(o.flapsUntil) || isFull && len(o.returns) == 0
	})
	maps.DeleteFunc(h.left, func(_ catalog.ServiceName, w withdrawal) bool { return now.Sub(w.at) > servedFor })
	maps.DeleteFunc(h.departed, func(_ Departure, at time.Time) bool { return now.Sub(at) > departedFor })
}

// Departed returns the endpoints that have left in the last hours. Some may have come back.
func (h *History) Departed() []Departure {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Keys(h.departed))
}

// Starting returns the services in the catalog that are new, and have not had an available endpoint yet.
func (h *History) Starting(now time.Time) (names []catalog.ServiceName) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for name, created := range h.starting {
		if now.Sub(created) < StartWithin {
			names = append(names, name)
		}
	}
	return names
}

// HasServed reports whether a service may have had an available endpoint recently.
func (h *History) HasServed(name catalog.ServiceName) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, isStarting := h.starting[name]
	return h.services[name] != nil && !isStarting || h.left[name].hasServed
}
