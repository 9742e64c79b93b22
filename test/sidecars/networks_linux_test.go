//go:build e2e

package sidecars

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/mesh/eastwest/eastwestxds"
	"github.com/federator/federator/mesh/localcatalog"
	"github.com/federator/federator/test/internal/network/wan"
)

// gatewayMemory is the default memory limit of a gateway.
const gatewayMemory = 1 << 30

const gatewayAdmin = "127.0.0.1:7448"

// startGateway runs an east-west gateway in a pod without a sidecar, and returns it as its replica registers it.
func (w *site) startGateway() catalog.Gateway {
	p := w.pod("federator-system/" + w.Self.Region)
	p.limits.Memory = gatewayMemory
	w.gateway = p
	p.spec.Account = catalog.GatewayAccount
	gateway := eastwestxds.Gateway{Name: "g", Address: p.IP(), Advertise: []string{p.port(catalog.GatewayTunnelPort).String()}}
	p.relayToReplica()
	config := p.writeIdentity().Gateway(gateway, p.dir, netip.MustParseAddrPort(gatewayAdmin))
	p.startEnvoy(bootstrap.LimitMemory(config, fmt.Sprint(gatewayMemory)))
	w.Await("the gateway to accept its configuration", func() error {
		if len(w.Gateways()) == 0 {
			return errors.New("its replica lists none")
		}
		return nil
	})
	return w.Gateways()[0]
}

// networks are two clusters that reach each other through gateways.
type networks struct{ west, east *site }

func newNetworks(t testing.TB) networks {
	west := newSite(t, "east")
	n := networks{west: west, east: west.clusterIn("east")}
	for _, w := range []*site{n.west, n.east} {
		in := w.Self.Region
		n.publish(region, catalog.Record{Region: &catalog.Region{Name: in, Epoch: 1, Clusters: []string{in + "-1"}}})
		n.publish(in, catalog.Record{Replica: &catalog.Replica{Name: "a", Region: in, Network: in}})
		n.publish(in, catalog.Record{Cluster: &catalog.Cluster{Name: in + "-1"}})
		n.object(in, catalog.GatewayKey(in, "g"), w.startGateway())
	}
	west.Catalog.SetGatewayHealth(map[string]catalog.GatewayHealth{"g": {State: catalog.GatewayReady, Reaches: map[string]bool{"east": true}}})
	return n
}

func (n networks) publish(region string, record catalog.Record) {
	n.west.Publish(region, record)
	n.east.Publish(region, record)
}

func (n networks) object(region string, key catalog.ObjectKey, spec any) {
	text, err := json.Marshal(spec)
	n.west.Must(err)
	version := catalog.ObjectVersion{Generation: 1, Region: region}
	n.publish(region, catalog.Record{Object: &catalog.Object{ObjectKey: key, Spec: text, Version: version}})
}

// export makes the services of a pod in the east reachable from the west, and returns their clusterset IPs. Each has
// one port with a protocol as its name. A test can call it once.
func (n networks) export(server *pod, protocol string, names []string, ports []uint16) (addresses []netip.AddrPort) {
	var lanes []catalog.Lane
	var sets []*catalog.EndpointSet
	for i, name := range names {
		key := catalog.SetKey{Cluster: "east-1", Service: catalog.ServiceName{Namespace: server.spec.Namespace, Name: name}}
		endpoint := catalog.Endpoint{ID: "a", Address: server.IP(), Weight: 1, Health: catalog.Healthy, Slot: 1, Sidecar: server.spec.Account}
		sets = append(sets, &catalog.EndpointSet{
			SetKey: key, Source: "kube",
			Ports:     []catalog.Port{{Name: protocol, Protocol: catalog.TCP, Number: ports[i]}},
			Endpoints: []catalog.Endpoint{endpoint},
		})
		n.east.service(key.Service.String(), protocol, ports[i], server)
		clustersetIP := netip.AddrFrom4([4]byte{10, 96, 200, byte(i + 1)})
		n.west.setService(localcatalog.Service{
			Name: catalog.ServiceName{Namespace: server.spec.Namespace, Name: "derived-" + name}, Imports: name,
			Addresses: []netip.Addr{clustersetIP}, Ports: []localcatalog.Port{{Name: protocol, Number: ports[i]}},
		})
		addresses = append(addresses, netip.AddrPortFrom(clustersetIP, ports[i]))
		target := catalog.LaneTarget{SetKey: key, Port: ports[i], Slot: 1}
		lanes = append(lanes, catalog.Lane{Number: catalog.FirstLanePort + uint16(2*i), LaneTarget: target, State: catalog.LaneOpen})
	}
	n.east.Export(sets...)
	n.east.awaitExports(len(sets))
	n.west.Export(sets...)
	n.object(region, catalog.LanePageKey(region, lanes[0].Page()), catalog.LanePage{Lanes: lanes})
	return addresses
}

// awaitExports waits until the gateway has its routes to a number of exports with sidecars. Between real regions they are
// there before the other region has opened its lanes.
func (w *site) awaitExports(want int) {
	w.Await("the routes of the gateway", func() error {
		routes := w.gateway.get(gatewayAdmin, "/config_dump?resource=dynamic_route_configs")
		if found := strings.Count(routes, "/announcing"); found < want {
			return fmt.Errorf("it has %d of %d", found, want)
		}
		return nil
	})
}

// The far gateway connects to the pod one round trip before the caller's first bytes can arrive.
func TestAPermissivePortTellsSidecarsFromOtherCallersThroughDistantGateways(t *testing.T) {
	t.Parallel()
	const roundTrip = 400 * time.Millisecond
	n := newNetworks(t)
	client, plain, server := n.west.meshed("team/client"), n.west.pod("team/plain"), n.east.meshed("shop/mail")
	n.west.Link(client.Machine, server.Machine, wan.RTT(roundTrip))
	server.serveLines(":25")
	mail := n.export(server, "tcp", []string{"mail"}, []uint16{25})[0]
	if state := client.connects(mail, "mail").state(); state != "open" {
		t.Errorf("expected the program to get only the caller's line, found %q", state)
	}
	if found := server.accepted("plaintext"); found != 0 {
		t.Errorf("expected no plaintext, found %d connections", found)
	}
	lane := netip.AddrPortFrom(n.west.Gateways()[0].Address, catalog.FirstLanePort)
	n.west.Await("a caller without a sidecar to be greeted soon", func() error {
		start := time.Now()
		if err := expect(plain.connect(lane).server, "mail"); err != nil {
			return err
		}
		if took := time.Since(start); took > time.Second {
			return fmt.Errorf("it took %v", took)
		}
		return nil
	})
}

func TestSidecarsUseMTLSFromEndToEndThroughGateways(t *testing.T) {
	t.Parallel()
	n := newNetworks(t)
	west, east := n.west, n.east
	client, stranger, server := west.meshed("team/client"), west.meshed("team/stranger"), east.meshed("shop/web")
	client.CutFrom(server.Machine)
	server.serveHTTP(80)
	web := n.export(server, "http", []string{"web"}, []uint16{80})[0]
	client.gets(web, "/", "200 web")

	// The server sees the identity of the caller, not that of a gateway.
	east.Object(catalog.KindAccessPolicy, "shop/web", access.Policy{Allow: []access.Rule{{Callers: []access.Caller{"team/client"}, Methods: []string{"GET"}}}})
	stranger.gets(web, "/", "403")
	client.gets(web, "/", "200 web")
	if n := server.accepted("plaintext"); n != 0 {
		t.Errorf("expected no plaintext, found %d connections", n)
	}
	west.Await("the golden signals", func() error {
		return expect(strings.Join(west.Received.Lines("shop/web"), "\n"), "team/client in west: federated shop/web in east-1 encrypted: 2xx=")
	})
}
