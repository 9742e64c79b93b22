package xdsserver

import (
	"crypto/x509"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/presencepb"
	"github.com/federator/federator/replica/xdsclients"
)

const (
	// A client with an overdue certificate has to show it again rechecksPerLife times in its lifetime, but not more often than minRecheck.
	rechecksPerLife = 48
	minRecheck      = 10 * time.Second
	// reconnectWithin is how long such a client stays listed after the replica has closed its connection.
	reconnectWithin = 5 * time.Second
	// minAlerts is how many handshakes an address must abort before it is listed.
	minAlerts = 3
)

// certificates finds the clients whose certificate or trust bundle is no longer renewed. The zero value is ready.
//
// A connection outlives the certificate of its handshake, so that certificate says nothing later on. The replica therefore
// closes a connection when its certificate should have been replaced, and judges the one with which the client returns. With the
// usual lifetimes, a connection reaches its maximum age long before.
type certificates struct {
	mu      sync.Mutex
	overdue map[*xdsclients.Overdue]time.Time // with the time until which each is listed
	// identities has the workload that has last connected from an address.
	identities map[netip.Addr]string
	alerts     map[netip.Addr]attempts // handshakes that the client aborted with a TLS alert
}

// follow watches a new connection until release is called. closeConn must not block.
func (c *certificates) follow(workload string, from netip.Addr, leaf *x509.Certificate, closeConn func()) (release func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.identities == nil || len(c.identities) >= 2*maxConnections { // entries outlive their connections, so limit the map
		c.identities = map[netip.Addr]string{}
	}
	c.identities[from] = workload
	delete(c.alerts, from)

	closeAfter := time.Until(feature.RenewalOverdueAt(leaf))
	var listed *xdsclients.Overdue
	if closeAfter < 0 { // the renewal is already overdue
		untilRecheckOrExpiry := min(identity.Life(leaf)/rechecksPerLife, time.Until(leaf.NotAfter))
		closeAfter = max(untilRecheckOrExpiry, minRecheck)
		listed = &xdsclients.Overdue{Identity: workload, Address: from, Expires: leaf.NotAfter}
		if c.overdue == nil {
			c.overdue = map[*xdsclients.Overdue]time.Time{}
		}
		c.overdue[listed] = time.Now().Add(closeAfter + reconnectWithin)
	}
	timer := time.AfterFunc(closeAfter+time.Second, closeConn)
	return func() {
		if timer.Stop() { // the client has left by itself
			c.mu.Lock()
			defer c.mu.Unlock()
			delete(c.overdue, listed)
		}
	}
}

// noteAlert records that a client has rejected the replica's certificate. That happens before the client presents its own, so only
// its address is known.
func (c *certificates) noteAlert(from netip.Addr, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.alerts == nil {
		c.alerts = map[netip.Addr]attempts{}
	}
	maps.DeleteFunc(c.alerts, func(_ netip.Addr, a attempts) bool { return a.isForgotten(now) })
	if a, known := c.alerts[from]; known || len(c.alerts) < maxRejections {
		c.alerts[from] = a.plus(now)
	}
}

func (c *certificates) current(now time.Time) (out xdsclients.Certificates) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.overdue, func(_ *xdsclients.Overdue, until time.Time) bool { return now.After(until) })
	for listed := range c.overdue {
		out.Overdue = append(out.Overdue, *listed)
	}
	for from, a := range c.alerts {
		if a.count >= minAlerts && a.ongoing(now) {
			out.Distrusting = append(out.Distrusting, xdsclients.Distrusting{Address: from, Identity: c.identities[from]})
		}
	}
	return out
}

// Feature gives check the clients with outdated certificates or bootstraps, and the lost sidecars. It also registers the service
// through which other replicas ask whether a sidecar has connected here.
func (p *Port) Feature() feature.Feature {
	return feature.Feature{
		Snapshot: feature.Check(p.examine).Snapshot,
		Register: func(r grpc.ServiceRegistrar) {
			presencepb.RegisterPresenceServer(r, presenceService{table: &p.Sidecars})
		},
	}
}

func (p *Port) examine(facts *feature.Facts) []feature.Problem {
	killed := xdsclients.KilledSidecars(p.killedSidecars())
	lost := xdsclients.LostSidecars(p.Sidecars.Lost())
	return slices.Concat(
		p.certificates.current(time.Now()).Examine(facts),
		killed.Examine(facts),
		lost.Examine(facts),
		p.OverloadedEnvoys.Examine(facts),
		p.SkippedProcessors.Examine(facts),
	)
}
