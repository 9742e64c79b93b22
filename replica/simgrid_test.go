package replica

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
)

// This file has the large cluster of a simFederation, its faults and its invariants.

const (
	gridZones = 3
	// gridHosts is the number of hosts in each zone. It is even, so that the services of a host all have a check, or none.
	gridHosts = 200
)

// simGrid is the services that one cluster alone exports. Each has one endpoint in each zone, in the same order, as a scheduler or a
// template would place them. Every second service has a health check, and a third of those has a standby that fails it.
type simGrid struct {
	region    *simRegion
	cluster   *simCluster
	services  []catalog.ServiceName
	listeners []net.Listener
	// lostZone is empty unless a zone drops all packets.
	lostZone string
}

func (g *simGrid) address(zone, host int) netip.Addr {
	return netip.AddrFrom4([4]byte{127, byte(128 + 32*zone + host%32), g.region.number, byte(firstEndpointHost + host/32)})
}

// zoneOf returns "" for an address outside the grid.
func zoneOf(addr netip.Addr) string {
	if second := addr.As4()[1]; second >= 128 {
		return string(rune('a' + (second-128)/32))
	}
	return ""
}

// isStandby reports whether nothing listens at an address of the grid.
func isStandby(addr netip.Addr) bool {
	host := int(addr.As4()[1]%32) + 32*int(addr.As4()[3]-firstEndpointHost)
	return zoneOf(addr) == "c" && host%6 == 1
}

// addGrid gives a replica's cluster so many services, and waits until all replicas know their health.
func (f *simFederation) addGrid(n *simNode, services int) {
	f.logf("%s gets %d services in %d zones", n.cluster.name, services, gridZones)
	g := &simGrid{region: n.home, cluster: n.cluster}
	f.grid = g
	for i := range gridZones * gridHosts {
		if addr := g.address(i%gridZones, i/gridZones); !isStandby(addr) {
			l := must.Get(f.t.network.Host(addr).Listen("tcp", addr.String()+":80"))
			g.listeners = append(g.listeners, l)
			serve(l)
		}
	}
	var documents []string
	for i := range services {
		g.services = append(g.services, catalog.ServiceName{Namespace: "grid", Name: fmt.Sprintf("s%04d", i)})
		document := fmt.Sprintf("- name: %s\n  ports: [{name: http, port: 80}]\n  endpoints:\n", g.services[i])
		for zone := range gridZones {
			addr := g.address(zone, i%gridHosts)
			document += fmt.Sprintf("  - {address: %s, zone: %s}\n", addr, zoneOf(addr))
		}
		if i%2 == 1 {
			document += "  check: {tcp: {port: http}, interval: 5s}\n"
		}
		documents = append(documents, document)
	}
	for part := range slices.Chunk(documents, 200) {
		must.OK(f.t, f.retry(func() error {
			ctx, cancel := commandContext()
			defer cancel()
			_, err := n.objects().Apply(ctx, requests.Services("services:\n"+strings.Join(part, "")))
			return err
		}))
	}
	f.wait(8 * time.Second) // an interval of the checks, and the time until their results are stored
	must.OK(f.t, f.retry(func() error { return f.everyReplica(g.wrongAnswer) }))
}

func (f *simFederation) everyReplica(check func(*simNode) error) error {
	for _, n := range f.running() {
		if err := check(n); err != nil {
			return fmt.Errorf("%s: %w", n, err)
		}
	}
	return nil
}

// wrongAnswer requires that a replica gives the clients of each service exactly the endpoints that they can use.
func (g *simGrid) wrongAnswer(n *simNode) error {
	if !n.servesClients.Load() {
		return nil
	}
	for i, name := range g.services {
		var want, got []netip.Addr
		for zone := range gridZones {
			if addr := g.address(zone, i%gridHosts); !isStandby(addr) && zoneOf(addr) != g.lostZone {
				want = append(want, addr)
			}
		}
		_, serving := resolve(n, name)
		for _, e := range serving {
			got = append(got, e.Address)
		}
		slices.SortFunc(got, netip.Addr.Compare)
		// Clients in the grid's region stay in their replica's zone if they can.
		staysInZone := n.home == g.region && len(got) == 1 && got[0] == want[0] && zoneOf(want[0]) == n.place.Zone
		if !slices.Equal(got, want) && !staysInZone {
			return fmt.Errorf("it sends the clients of %s to %v, want %v", name, got, want)
		}
	}
	return nil
}

// requireGridAnswers lets time pass, during which no replica may give a wrong answer.
func (f *simFederation) requireGridAnswers(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); f.wait(500 * time.Millisecond) {
		if err := f.everyReplica(f.grid.wrongAnswer); err != nil {
			f.violation("%v", err)
			return
		}
	}
}

func (f *simFederation) killGridReplicas() {
	for _, n := range f.grid.region.running() {
		if n.cluster == f.grid.cluster {
			f.kill(n)
		}
	}
}

// loseZone lets a zone of the grid go dark, together with all replicas of its cluster. It must be the first fault. The zone must
// leave all answers within five seconds, and stay out, also at a replica that restarts. The other zones must keep their traffic.
func (f *simFederation) loseZone(zone string, restarts int) {
	f.reach(zoneLost)
	f.logf("fault: zone %s of %s is lost, with the cluster's replicas", zone, f.grid.cluster.name)
	f.grid.lostZone = zone
	f.addFilter(allPackets, func(from, to netip.Addr) bool { return zoneOf(from) == zone || zoneOf(to) == zone })
	f.killGridReplicas()
	f.wait(5 * time.Second)
	f.requireGridAnswers(7 * time.Second)
	f.restart(choose(restarts, f.running()...))
	f.requireGridAnswers(8 * time.Second)
}

// hideGrid lets only clients reach the grid from outside its cluster, and then takes away the word of the cluster's own replicas. It
// must be the first fault. No endpoint has changed, so no answer may.
func (f *simFederation) hideGrid(byPartition bool) {
	f.reach(gridHidden)
	f.logf("fault: a firewall keeps the replicas of other clusters from the endpoints of %s", f.grid.cluster.name)
	var own []netip.Addr
	for _, n := range f.grid.region.nodes {
		if n.cluster == f.grid.cluster {
			own = append(own, n.addr)
		}
	}
	f.addFilter(allPackets, func(from, to netip.Addr) bool { return zoneOf(to) != "" && !slices.Contains(own, from) })
	if byPartition {
		f.split(allPackets, f.grid.region.number)
	} else {
		f.logf("fault: the replicas of %s crash", f.grid.cluster.name)
		f.killGridReplicas()
	}
	f.requireGridAnswers(12 * time.Second)
}

// wrongGridHealth requires that after all faults only the standbys are withdrawn. An operator may have discarded the grid.
func (f *simFederation) wrongGridHealth(n *simNode) error {
	if f.grid == nil {
		return nil
	}
	for _, name := range f.grid.services {
		for _, b := range backendsOf(n, name) {
			for i, e := range b.Set.Endpoints {
				if b.Stale || isStandby(e.Address) != (b.Health[i] == catalog.Unhealthy) {
					return fmt.Errorf("it has the endpoint %s of %s as %s; stale: %t", e.Address, name, b.Health[i], b.Stale)
				}
			}
		}
	}
	return nil
}
