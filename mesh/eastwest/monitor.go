package eastwest

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
)

// Client sends probes to one gateway. tunnel.Client implements it.
type Client interface {
	Ready(context.Context) error
	Path(ctx context.Context, region string) error
	Dial(ctx context.Context, region string, to catalog.LaneTarget) (net.Conn, error)
	Close()
}

// Catalog is the part of [catalog.Catalog] that a [Monitor] uses.
type Catalog interface {
	Conditions() *catalog.Conditions
	LaneTable() *catalog.LaneTable
	SetGatewayHealth(map[string]catalog.GatewayHealth)
}

// Monitor probes the gateways that this replica's region uses, and the paths through them.
type Monitor struct {
	catalog Catalog
	connect func(address, spiffeID string) Client
	log     *slog.Logger
	running sync.WaitGroup

	signalMu sync.Mutex
	signaled *catalog.Topology
	changed  chan struct{} // closed and replaced when the topology changes

	mu        sync.Mutex
	gateways  map[gatewayID]*gateway
	paths     map[string]pathChange // the last logged state, by region
	pathEvery time.Duration
	failures  struct{ gateway, path uint64 }
}

// gatewayID identifies what is probed. The results do not carry over if any part changes.
type gatewayID struct {
	region, name, identity string
	address                netip.Addr
}

func idOf(region string, g *catalog.Gateway) gatewayID {
	return gatewayID{region, g.Name, g.Identity, g.Address}
}

// target is the state of one probe loop. Monitor.mu guards it.
type target struct {
	health
	since     time.Time
	lastError string
	stop      context.CancelFunc
}

type gateway struct {
	target
	id     gatewayID
	client Client
	paths  map[string]*target // by region; none while the gateway is unreachable
}

type pathChange struct {
	state catalog.PathState
	since time.Time
}

// NewMonitor returns a monitor that reports to the catalog. connect returns the client for a probe port.
func NewMonitor(c Catalog, connect func(address, spiffeID string) Client, log *slog.Logger) *Monitor {
	return &Monitor{
		catalog: c, connect: connect, log: log, changed: make(chan struct{}),
		gateways: map[gatewayID]*gateway{}, paths: map[string]pathChange{},
	}
}

// Notify must be called after the catalog's conditions have changed. The monitor has no watch of its
// own, because that would wake it at every change of a service.
func (m *Monitor) Notify() { m.topology() }

// topology returns the current topology, and a channel that is closed when there is a newer one.
func (m *Monitor) topology() (*catalog.Topology, <-chan struct{}) {
	m.signalMu.Lock()
	defer m.signalMu.Unlock()
	if t := m.catalog.Conditions().Topology; t != m.signaled {
		close(m.changed)
		m.signaled = t
		m.changed = make(chan struct{})
	}
	return m.signaled, m.changed
}

// Run probes until ctx ends.
func (m *Monitor) Run(ctx context.Context) error {
	defer m.running.Wait()
	for {
		t, changed := m.topology()
		m.reconcile(ctx, t)
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}

// usedPool returns the gateways that this replica's region uses, or nil.
func usedPool(t *catalog.Topology) *catalog.GatewayPool {
	if t == nil {
		return nil
	}
	return t.PoolOf(t.Region)
}

// reconcile starts and stops probe loops so that they match the topology.
func (m *Monitor) reconcile(ctx context.Context, t *catalog.Topology) {
	m.mu.Lock()
	defer m.mu.Unlock()
	wanted := map[gatewayID]bool{}
	if pool := usedPool(t); pool != nil {
		for i := range pool.Gateways {
			wanted[idOf(pool.Region, &pool.Gateways[i])] = true
		}
		m.pathEvery = pathInterval(len(pool.Gateways) * len(t.Paths))
	}
	for id, g := range m.gateways {
		if !wanted[id] {
			g.stop()
			g.dropPaths()
			delete(m.gateways, id)
		}
	}
	for id := range wanted {
		if m.gateways[id] == nil {
			address := netip.AddrPortFrom(id.address, catalog.GatewayProbePort)
			g := &gateway{id: id, client: m.connect(address.String(), id.identity), paths: map[string]*target{}}
			m.gateways[id] = g
			m.start(ctx, &g.target, func(loop context.Context) { m.probeGateway(loop, g) })
		}
		m.reconcilePaths(ctx, m.gateways[id], t)
	}
	m.publish()
}

// reconcilePaths keeps a probe loop for each remote region that has gateways, while g answers.
func (m *Monitor) reconcilePaths(ctx context.Context, g *gateway, t *catalog.Topology) {
	if t == nil || !g.used || g.state == catalog.GatewayUnreachable && g.successes == 0 {
		g.dropPaths()
		return
	}
	for region, p := range g.paths {
		if !hasRemoteGateway(t, region) {
			p.stop()
			delete(g.paths, region)
		}
	}
	for region := range t.Paths {
		if g.paths[region] == nil && hasRemoteGateway(t, region) {
			p := &target{}
			g.paths[region] = p
			m.start(ctx, p, func(loop context.Context) { m.probePath(loop, g, region, p) })
		}
	}
}

func hasRemoteGateway(t *catalog.Topology, region string) bool {
	return t.Remote(region) && len(t.PoolOf(region).Advertised()) > 0
}

func (g *gateway) dropPaths() {
	for _, p := range g.paths {
		p.stop()
	}
	clear(g.paths)
}

func (m *Monitor) start(ctx context.Context, t *target, loop func(context.Context)) {
	ctx, t.stop = context.WithCancel(ctx)
	t.since = time.Now()
	m.running.Go(func() { loop(ctx) })
}

// publish passes the health to the catalog, and logs the paths that have changed. The caller holds m.mu.
func (m *Monitor) publish() {
	all := make(map[string]catalog.GatewayHealth, len(m.gateways))
	for _, g := range m.gateways {
		if g.state == "" {
			continue
		}
		h := catalog.GatewayHealth{State: g.state, Reaches: map[string]bool{}}
		for region, p := range g.paths {
			if p.state == catalog.GatewayReady {
				h.Reaches[region] = true
			}
		}
		all[g.id.name] = h
	}
	m.catalog.SetGatewayHealth(all)
	m.notePaths(m.catalog.Conditions().Topology)
}

func (m *Monitor) notePaths(t *catalog.Topology) {
	maps.DeleteFunc(m.paths, func(region string, _ pathChange) bool { return !t.Remote(region) })
	if t == nil {
		return
	}
	for region, p := range t.Paths {
		if p.State == m.paths[region].state || p.State != catalog.PathUp && !m.decided(t, region) {
			continue
		}
		m.paths[region] = pathChange{p.State, time.Now()}
		log := m.log.With("peer", region, "network", t.NetworkOf(region))
		if p.State == catalog.PathUp {
			log.Info("the path to a region in another network is up")
			continue
		}
		if reason := m.pathError(region); reason != "" {
			log = log.With("error", reason)
		}
		log.Warn("there is no path to a region in another network; clients here avoid that region", "state", p.State)
	}
}
