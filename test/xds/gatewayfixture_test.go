//go:build e2e

package xds

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/dataplane/tunnel"
	"github.com/federator/federator/mesh/eastwest/eastwestxds"
	"github.com/federator/federator/test/support/await"
	testenvoy "github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
)

const gatewayAccount = "federator-system/" + catalog.GatewayAccount

// networks is a federation of the regions west and east, each in a network of its own and with one
// xDS server. The test writes to both catalogs what the replicas would.
type networks struct {
	t          testing.TB
	west, east *xdsserver.Server
	writes     uint64
	lanes      []catalog.Lane // of west
	flags      []string       // of Envoy
}

func newNetworks(t testing.TB) *networks { return newNetworksWith(t, xdsserver.New(t)) }

func newNetworksWith(t testing.TB, west *xdsserver.Server) *networks {
	n := &networks{t: t, west: west, flags: envoyprocess.Flags()}
	n.east = xdsserver.In(t, n.west.Domain, catalog.New("east", "west"))
	for _, region := range []string{"west", "east"} {
		n.publish("west", catalog.Record{Region: &catalog.Region{Name: region, Epoch: 1, Clusters: []string{region + "-1", region + "-1b"}}})
		n.publish(region, catalog.Record{Replica: &catalog.Replica{Name: "a", Region: region, Network: region}}, catalog.Record{Cluster: &catalog.Cluster{Name: region + "-1"}})
	}
	return n
}

func (n *networks) publish(region string, records ...catalog.Record) {
	n.east.Publish(region, records...)
	n.west.Publish(region, records...)
}

func (n *networks) object(region string, key catalog.ObjectKey, spec any) catalog.Record {
	n.writes++
	return catalog.Record{Object: &catalog.Object{ObjectKey: key, Spec: []byte(asJSON(n.t, spec)), Version: catalog.ObjectVersion{Generation: n.writes, Region: region}}}
}

// export publishes sets, and gives their endpoints the slots 1, 2 and so on.
func (n *networks) export(sets ...*catalog.EndpointSet) {
	for _, set := range sets {
		for i := range set.Endpoints {
			set.Endpoints[i].Slot = uint8(i + 1)
		}
	}
	n.east.Export(sets...)
	n.west.Export(sets...)
}

// openLanes allots lanes in west for the first slots of each set, and returns their numbers.
func (n *networks) openLanes(slots int, sets ...*catalog.EndpointSet) (numbers []uint16) {
	for _, set := range sets {
		for slot := range slots {
			number := uint16(catalog.FirstLanePort + 2*len(n.lanes))
			target := catalog.LaneTarget{SetKey: set.SetKey, Port: 80, Slot: uint8(slot + 1)}
			n.lanes, numbers = append(n.lanes, catalog.Lane{Number: number, LaneTarget: target, State: catalog.LaneOpen}), append(numbers, number)
		}
	}
	n.publishLanes()
	return numbers
}

func (n *networks) publishLanes() {
	var pages []catalog.Record
	for lanes := range slices.Chunk(n.lanes, catalog.LanesPerPage) {
		pages = append(pages, n.object("west", catalog.LanePageKey("west", lanes[0].Page()), catalog.LanePage{Lanes: lanes}))
	}
	n.publish("west", pages...)
}

// gateway is a running Envoy.
type gateway struct {
	eastwestxds.Gateway
	*testenvoy.Process
	server *xdsserver.Server
	svid   string
	admin  netip.AddrPort
}

func (g *gateway) port(number uint16) netip.AddrPort { return netip.AddrPortFrom(g.Address, number) }

// newGateway returns a gateway that advertises its own tunnel port, and is not started yet.
func newGateway(t testing.TB, s *xdsserver.Server, name string) *gateway {
	g := &gateway{Gateway: eastwestxds.Gateway{Name: name, Address: freeAddress(t).Addr()}, server: s, svid: s.SVID(gatewayAccount, time.Now())}
	g.admin, g.Advertise = g.port(7448), []string{g.port(catalog.GatewayTunnelPort).String()}
	return g
}

// launch returns when Envoy's admin interface listens.
func (g *gateway) launch(t testing.TB, flags []string) {
	t.Helper()
	b := g.server.Bootstrap(gatewayAccount)
	b.SVID = g.svid
	for name, text := range b.EnvoySecrets() {
		must.OK(t, os.WriteFile(filepath.Join(b.SVID, name), text, 0o600))
	}
	g.Process = runEnvoyWith(t, asJSON(t, b.Gateway(g.Gateway, b.SVID, g.admin)), g.admin, flags...)
}

// start runs gateways, and registers them when their servers list them.
func (n *networks) start(gateways ...*gateway) {
	n.t.Helper()
	for _, g := range gateways {
		g.launch(n.t, n.flags)
	}
	for _, g := range gateways {
		await.Until(n.t, patience, "the gateway to accept its configuration", func() error {
			for _, listed := range g.server.Gateways() {
				if listed.Name == g.Name {
					n.register(g.server.Self.Region, listed)
					return nil
				}
			}
			return fmt.Errorf("found %v", g.server.Clients())
		})
		g.answers(n.t, tunnel.ReadyPath, http.StatusOK)
	}
}

func (n *networks) register(region string, g catalog.Gateway) {
	n.publish(region, n.object(region, catalog.GatewayKey(region, g.Name), g))
}

// pair starts one gateway in each region.
func (n *networks) pair() (west, east *gateway) {
	west, east = newGateway(n.t, n.west, "w"), newGateway(n.t, n.east, "e")
	n.start(west, east)
	return west, east
}

// answers waits until the status port answers a GET request with a status, and returns the body.
func (g *gateway) answers(t testing.TB, path string, status int) (body string) {
	t.Helper()
	web := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	await.Until(t, patience, fmt.Sprintf("status %d for %s", status, path), func() error {
		response, err := web.Get("http://" + g.port(catalog.GatewayStatusPort).String() + path)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		body = string(text)
		if response.StatusCode != status {
			return fmt.Errorf("found %d: %s", response.StatusCode, body)
		}
		return err
	})
	return body
}

// connectStatus sends a CONNECT request over HTTP/2. headers are pairs of names and values.
func connectStatus(t testing.TB, at netip.AddrPort, config *tls.Config, authority string, headers ...string) (int, error) {
	transport := &http.Transport{TLSClientConfig: config.Clone(), ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	body, sender := io.Pipe()
	defer sender.Close()
	request, err := http.NewRequestWithContext(ctx, http.MethodConnect, "https://"+at.String(), body)
	must.OK(t, err)
	request.Host = authority
	for pair := range slices.Chunk(headers, 2) {
		request.Header.Set(pair[0], pair[1])
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return 0, err
	}
	return response.StatusCode, response.Body.Close()
}

func awaitConnectStatus(t testing.TB, want int, at netip.AddrPort, config *tls.Config, authority string, headers ...string) {
	t.Helper()
	await.Until(t, patience, fmt.Sprintf("status %d for CONNECT %s %q", want, authority, headers), func() error {
		if status, err := connectStatus(t, at, config, authority, headers...); status != want {
			return fmt.Errorf("found %d, %v", status, err)
		}
		return nil
	})
}

// balancer is a TCP load balancer on 127.0.0.1. It passes new connections to its targets in turn.
type balancer struct {
	net.Listener
	mu      sync.Mutex
	targets []*gateway
	next    int
}

func startBalancer(t testing.TB, targets ...*gateway) *balancer {
	l, err := net.Listen("tcp", anyPort)
	must.OK(t, err)
	t.Cleanup(func() { _ = l.Close() })
	b := &balancer{Listener: l, targets: targets}
	go serveConnections(l, b.forward)
	return b
}

func (b *balancer) use(targets ...*gateway) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.targets = targets
}

func (b *balancer) forward(in *net.TCPConn) {
	b.mu.Lock()
	b.next++
	target := b.targets[b.next%len(b.targets)]
	b.mu.Unlock()
	out, err := net.Dial("tcp", target.port(catalog.GatewayTunnelPort).String())
	if err != nil {
		return
	}
	go func() {
		defer out.Close()
		_, _ = io.Copy(out, in)
	}()
	_, _ = io.Copy(in, out)
}

// serveConnections handles each connection and then closes it, until the listener is closed.
func serveConnections(l net.Listener, handle func(*net.TCPConn)) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			handle(conn.(*net.TCPConn))
		}()
	}
}

// tcpService starts a server, and returns it as a set of the region east.
func tcpService(t testing.TB, name string, handle func(*net.TCPConn)) *catalog.EndpointSet {
	l, err := net.Listen("tcp", anyPort)
	must.OK(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go serveConnections(l, handle)
	return xdsserver.Set(name, "east", l.Addr().String())
}

// echoSet is a set of the region east with an echoProgram for each greeting.
func echoSet(t testing.TB, name string, greetings ...string) *catalog.EndpointSet {
	var addresses []string
	for _, greeting := range greetings {
		addresses = append(addresses, startEcho(t, anyPort, greeting).Addr().String())
	}
	return xdsserver.Set(name, "east", addresses...)
}
