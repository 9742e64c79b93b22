package eastwest

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"time"

	"github.com/federator/federator/catalog"
)

// Settled reports whether the probes have shown the state of every gateway and path. A replica that
// served before then would send its clients away from regions that they can reach.
func (m *Monitor) Settled() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.catalog.Conditions().Topology
	if t == nil {
		return true
	}
	for region := range t.Paths {
		if !m.decided(t, region) {
			return false
		}
	}
	return true
}

// decided reports whether every gateway that could lead to a region has been probed enough.
func (m *Monitor) decided(t *catalog.Topology, region string) bool {
	pool := usedPool(t)
	if pool == nil || !hasRemoteGateway(t, region) {
		return true
	}
	for i := range pool.Gateways {
		g := m.gateways[idOf(pool.Region, &pool.Gateways[i])]
		if g == nil || g.state == "" {
			return false
		}
		if p := g.paths[region]; g.state == catalog.GatewayReady && (p == nil || p.state == "") {
			return false
		}
	}
	return true
}

// GatewayDetail returns when a gateway that this region uses entered its state, and the error of its
// last probe. The error is "" if that succeeded.
func (m *Monitor) GatewayDetail(name string) (since time.Time, lastError string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, g := range m.gateways {
		if id.name == name {
			return g.since, g.lastError
		}
	}
	return time.Time{}, ""
}

// PathDetail returns when the path to a region entered its state. Unless the path is up, it also
// returns the error of a recent probe.
func (m *Monitor) PathDetail(region string) (since time.Time, lastError string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.paths[region]
	if p.state == catalog.PathUp {
		return p.since, ""
	}
	return p.since, m.pathError(region)
}

// pathError prefers the error of a path probe to that of a gateway, and then the first gateway by name.
func (m *Monitor) pathError(region string) string {
	var ofPath, ofGateway string
	keep := func(best *string, name, message string) {
		if text := "gateway " + name + ": " + message; message != "" && (*best == "" || text < *best) {
			*best = text
		}
	}
	for id, g := range m.gateways {
		keep(&ofGateway, id.name, g.lastError)
		if p := g.paths[region]; p != nil {
			keep(&ofPath, id.name, p.lastError)
		}
	}
	return cmp.Or(ofPath, ofGateway)
}

// healthOf returns the health of a gateway, which is zero until it has been probed.
func (m *Monitor) healthOf(region string, g *catalog.Gateway) health {
	m.mu.Lock()
	defer m.mu.Unlock()
	if probed := m.gateways[idOf(region, g)]; probed != nil {
		return probed.health
	}
	return health{}
}

// Tunnel leads to the endpoints of one region in another network, through one local gateway.
type Tunnel struct {
	client  Client
	region  string
	timeout time.Duration
}

// TunnelTo returns a tunnel to a region, or nil if there is no path. blocked then says whether that
// is known to be a fault beyond the local gateways.
func (m *Monitor) TunnelTo(region string) (tunnel *Tunnel, blocked bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, g := range m.gateways { // in random order, so that a retry may use another gateway
		if p := g.paths[region]; p != nil && p.state == catalog.GatewayReady && p.failures == 0 && g.failures == 0 {
			return &Tunnel{g.client, region, m.pathTimeout(g.id.region, region)}, false
		}
	}
	t := m.catalog.Conditions().Topology
	if t == nil {
		return nil, false
	}
	state := t.Paths[region].State
	return nil, state == catalog.PathNoRemoteGateway || state == catalog.PathDown && m.decided(t, region)
}

// Dial connects to the endpoints in one slot.
func (t *Tunnel) Dial(ctx context.Context, to catalog.LaneTarget) (net.Conn, error) {
	return t.client.Dial(ctx, t.region, to)
}

// Check returns an error unless the region's gateways answer through the tunnel now.
func (t *Tunnel) Check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	if err := tryPath(ctx, t.client, t.region, t.timeout); err != nil {
		return fmt.Errorf("path to region %s: %w", t.region, err)
	}
	return nil
}
