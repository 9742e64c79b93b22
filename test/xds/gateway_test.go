//go:build e2e

package xds

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/tunnel"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/summary"
	"github.com/federator/federator/xds/translate"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

// gatewayPair is a gateway in each of two networks, and a service in east with a lane in west.
type gatewayPair struct {
	*networks
	from, to *gateway
	echo     *catalog.EndpointSet
	lanes    []uint16
}

func TestTwoGateways(t *testing.T) {
	t.Parallel()
	p := &gatewayPair{networks: newNetworks(t), echo: echoSet(t, "shop/echo", "one", "two")}
	p.from, p.to = p.pair()
	p.export(p.echo)
	p.lanes = p.openLanes(3, p.echo)
	held := awaitSession(t, p.from.port(p.lanes[0]), "")
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"each lane leads to the endpoint in its slot", p.slots},
		{"a balancing lane leads to all healthy endpoints", p.balancing},
		{"the server sees the caller's own identity", p.identity},
		{"either side can close first without losing data", p.closing},
		{"aborted connections do not affect the others", p.aborts},
		{"the tunnel port admits only registered gateways", p.admission},
		{"the tunnel port leads only to exported endpoints", p.destinations},
		{"the probe port passes on the probes of replicas", p.probes},
		{"the status port serves only readiness and metrics", p.status},
		{"a gateway refuses a remote gateway with another identity", p.serverIdentity},
		{"a released lane is closed", p.release},
		{"certificates are renewed without any replica", p.withoutReplicas},
	} {
		t.Run(step.name, step.run)
		if err := held.roundTrip(); err != nil {
			t.Fatalf("an open connection was cut during %q: %v", step.name, err)
		}
	}
	if n := p.west.Metric("federator_xds_refusals_total") + p.east.Metric("federator_xds_refusals_total"); n > 0 {
		t.Errorf("the gateways rejected %v updates", n)
	}
}

func (p *gatewayPair) slots(t *testing.T) {
	for i, want := range []string{"one\n", "two\n"} {
		for attempt := range uint16(6) {
			if s := awaitSession(t, p.from.port(p.lanes[i]+attempt%2), ""); s.greeting != want {
				t.Errorf("slot %d: expected %q, found %q", i+1, want, s.greeting)
			}
		}
	}
	if s, err := openSession(t, p.from.port(p.lanes[2]), ""); err == nil {
		t.Errorf("expected the lane of an empty slot to close the connection, found %q", s.greeting)
	}
	grown := echoSet(t, "shop/echo", "three")
	grown.Endpoints[0].Health = catalog.Unhealthy
	grown.Endpoints = append(p.echo.Endpoints[:2:2], grown.Endpoints...)
	p.export(grown)
	if s := awaitSession(t, p.from.port(p.lanes[2]), ""); s.greeting != "three\n" {
		t.Errorf("expected the new endpoint although it is unhealthy, found %q", s.greeting)
	}
}

// balancing follows slots, which has added an unhealthy third endpoint.
func (p *gatewayPair) balancing(t *testing.T) {
	lane := catalog.Lane{Number: uint16(catalog.FirstLanePort + 2*len(p.networks.lanes)), State: catalog.LaneOpen}
	lane.LaneTarget = catalog.LaneTarget{SetKey: p.echo.SetKey, Port: 80, Slot: catalog.MaxSlots + 1}
	p.networks.lanes = append(p.networks.lanes, lane)
	p.publishLanes()
	greetings := map[string]int{}
	for attempt := range uint16(24) {
		greetings[awaitSession(t, p.from.port(lane.Number+attempt%2), "").greeting]++
	}
	if len(greetings) != 2 || greetings["one\n"] == 0 || greetings["two\n"] == 0 {
		t.Errorf("expected the two healthy endpoints, found %v", greetings)
	}
}

func (p *gatewayPair) identity(t *testing.T) {
	config := xdsserver.Showing(p.east.SVID("shop/checkout", time.Now()))
	config.ClientAuth = tls.RequireAnyClientCert
	set := xdsserver.Set("shop/checkout", "east", plainServer(t, "east", grpc.Creds(credentials.NewTLS(config))))
	p.export(set)
	c := dial(t, p.from.port(p.openLanes(1, set)[0]).String(), showing(p.west.SVID("shop/frontend", time.Now())))
	c.reaches(t, "east")
	if _, caller, err := c(); caller != "/ns/shop/sa/frontend" {
		t.Errorf("expected the server to see the caller's SVID, found %q, %v", caller, err)
	}
}

// closing sends more than the socket buffers hold. The download fits into the window of a tunnel, as
// docs/reference/proxies.md requires of a server that closes first.
func (p *gatewayPair) closing(t *testing.T) {
	const size = 30 << 20
	sent := make(chan struct{})
	count := tcpService(t, "shop/count", func(conn *net.TCPConn) {
		n, _ := io.Copy(io.Discard, conn)
		fmt.Fprint(conn, n)
	})
	download := tcpService(t, "shop/download", func(conn *net.TCPConn) {
		if _, err := conn.Read(make([]byte, 1)); err == nil {
			_, _ = conn.Write(make([]byte, size))
			_ = conn.CloseWrite()
			_, _ = io.Copy(io.Discard, conn) // until the gateway has read everything
			close(sent)
		}
	})
	p.export(count, download)
	lanes := p.openLanes(1, count, download)
	open := func(lane uint16) *net.TCPConn {
		conn, err := net.Dial("tcp", p.from.port(lane).String())
		must.OK(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		must.OK(t, conn.SetDeadline(time.Now().Add(patience)))
		return conn.(*net.TCPConn)
	}
	p.awaitLane(t, lanes[0], count)
	p.awaitLane(t, lanes[1], download)

	upload := open(lanes[0])
	_, err := upload.Write(make([]byte, size))
	must.OK(t, errors.Join(err, upload.CloseWrite()))
	if answer, err := io.ReadAll(upload); string(answer) != strconv.Itoa(size) {
		t.Errorf("expected the answer %d after a half-close, found %q, %v", size, answer, err)
	}
	slow := open(lanes[1])
	_, err = slow.Write([]byte{0})
	must.OK(t, err)
	select {
	case <-sent:
	case <-time.After(patience):
		t.Fatal("expected the gateways to buffer the whole download")
	}
	if received, err := io.Copy(io.Discard, slow); received != size || err != nil {
		t.Errorf("expected %d bytes from a server that closes first, found %d, %v", size, received, err)
	}
}

func (p *gatewayPair) aborts(t *testing.T) {
	var clients errgroup.Group
	clients.SetLimit(10)
	for range 100 {
		clients.Go(func() error {
			s, err := openSession(t, p.from.port(p.lanes[0]), "")
			if err != nil {
				return err
			}
			return errors.Join(s.Conn.(*net.TCPConn).SetLinger(0), s.Close())
		})
	}
	must.OK(t, clients.Wait())
}

// awaitLane waits until the first gateway has a lane, and the second one has the endpoints of its set.
func (p *gatewayPair) awaitLane(t testing.TB, lane uint16, set *catalog.EndpointSet) {
	awaitConnectStatus(t, http.StatusOK, p.to.port(catalog.GatewayTunnelPort), xdsserver.Showing(p.from.svid), tunnel.Authority(set.SetKey, 80), tunnel.SlotHeader, "1")
	await.Until(t, patience, "the lane to open", func() error {
		conn, err := net.Dial("tcp", p.from.port(lane).String())
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

func (p *gatewayPair) admission(t *testing.T) {
	at, authority := p.to.port(catalog.GatewayTunnelPort), tunnel.Authority(p.echo.SetKey, 80)
	for name, config := range map[string]*tls.Config{
		"no certificate":       xdsserver.Showing(""),
		"a workload":           xdsserver.Showing(p.west.SVID("federator-system/frontend", time.Now())),
		"a replica":            p.west.ReplicaTLS(),
		"another trust domain": xdsserver.Showing(xdsserver.NewDomain(t, xdsserver.TrustDomain).SVID(gatewayAccount, time.Now())),
	} {
		if status, err := connectStatus(t, at, config, authority, tunnel.SlotHeader, "1"); err == nil {
			t.Errorf("%s: expected the handshake to fail, found status %d", name, status)
		}
	}
	other := xdsserver.Showing(p.west.SVID("other/"+catalog.GatewayAccount, time.Now()))
	awaitConnectStatus(t, http.StatusForbidden, at, other, authority, tunnel.SlotHeader, "1")
	p.register("west", catalog.Gateway{Name: "other", Address: freeAddress(t).Addr(), Identity: "spiffe://" + xdsserver.TrustDomain + "/ns/other/sa/" + catalog.GatewayAccount})
	awaitConnectStatus(t, http.StatusOK, at, other, authority, tunnel.SlotHeader, "1")
}

func (p *gatewayPair) destinations(t *testing.T) {
	program := startEcho(t, anyPort, "secret").Addr().String()
	unexported, headless, remote := xdsserver.Set("shop/hidden", "east", program), xdsserver.Set("shop/headless", "east", program), xdsserver.Set("shop/remote", "west", program)
	unexported.Unexported, headless.Headless = true, true
	internal := xdsserver.Set("shop/internal", "east", p.to.admin.String(), p.to.port(catalog.GatewayStatusPort).String(), program)
	p.export(unexported, headless, remote, internal)
	at, config := p.to.port(catalog.GatewayTunnelPort), xdsserver.Showing(p.from.svid)
	awaitConnectStatus(t, http.StatusOK, at, config, tunnel.Authority(internal.SetKey, 80), tunnel.SlotHeader, "3")
	expect := func(want int, authority string, headers ...string) {
		if status, err := connectStatus(t, at, config, authority, headers...); status != want {
			t.Errorf("CONNECT %s %q: expected status %d, found %d, %v", authority, headers, want, status, err)
		}
	}
	for _, authority := range []string{
		tunnel.Authority(unexported.SetKey, 80), tunnel.Authority(headless.SetKey, 80), tunnel.Authority(remote.SetKey, 80),
		tunnel.Authority(internal.SetKey, 81), "unknown.shop.east-1.export:80", program, p.to.admin.String(), "admin", "federator", "tunnel_west",
	} {
		expect(http.StatusNotFound, authority, tunnel.SlotHeader, "1")
	}
	for _, slot := range []string{"1", "2", "4", ""} {
		expect(http.StatusServiceUnavailable, tunnel.Authority(internal.SetKey, 80), tunnel.SlotHeader, slot)
	}
	expect(http.StatusServiceUnavailable, tunnel.Authority(internal.SetKey, 80))
	p.east.Withdraw(internal)
	awaitConnectStatus(t, http.StatusNotFound, at, config, tunnel.Authority(internal.SetKey, 80), tunnel.SlotHeader, "3")
}

func (p *gatewayPair) probes(t *testing.T) {
	at, replica, echo := p.from.port(catalog.GatewayProbePort), p.west.ReplicaTLS(), tunnel.Authority(p.echo.SetKey, 80)
	awaitConnectStatus(t, http.StatusOK, at, replica, tunnel.PathAuthority, tunnel.RegionHeader, "east")
	awaitConnectStatus(t, http.StatusOK, at, replica, echo, tunnel.RegionHeader, "east", tunnel.SlotHeader, "2")
	awaitConnectStatus(t, http.StatusServiceUnavailable, at, replica, echo, tunnel.RegionHeader, "east", tunnel.SlotHeader, "9")
	awaitConnectStatus(t, http.StatusNotFound, at, replica, tunnel.PathAuthority, tunnel.RegionHeader, "west")
	// An advertised address can lead to a gateway of the wrong network.
	awaitConnectStatus(t, http.StatusNotFound, p.to.port(catalog.GatewayTunnelPort), xdsserver.Showing(p.from.svid), tunnel.PathAuthority, tunnel.RegionHeader, "west")
	if status, err := connectStatus(t, at, xdsserver.Showing(p.from.svid), tunnel.PathAuthority, tunnel.RegionHeader, "east"); err == nil {
		t.Errorf("expected the handshake with a workload to fail, found status %d", status)
	}
}

func TestAGatewayGivesOtherNetworksOnlyItsReadiness(t *testing.T) {
	t.Parallel()
	n := newNetworks(t)
	west, east := newGateway(t, n.west, "w"), newGateway(t, n.east, "e")
	west.MetricsFrom = translate.Freeze([]netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")})
	east.MetricsFrom = translate.Freeze([]netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")})
	n.start(west, east) // which waits for the readiness of both
	west.answers(t, xdsenvoy.MetricsPath, http.StatusForbidden)
	east.answers(t, xdsenvoy.MetricsPath, http.StatusOK)
}

func (p *gatewayPair) status(t *testing.T) {
	for _, path := range []string{"/", "/config_dump", "/stats", "/stats/prometheus/../../certs", "/quitquitquit"} {
		p.from.answers(t, path, http.StatusNotFound)
	}
	if series := strings.Count(p.from.answers(t, xdsenvoy.MetricsPath, http.StatusOK), "\nenvoy_"); series > 40 {
		t.Errorf("expected few series, found %d", series)
	}
	if p.from.metric(t, "envoy_tcp_downstream_cx_total") == 0 || p.to.exportedConnections(t) == 0 {
		t.Error("expected the metrics to count the connections")
	}
	if c := p.west.Clients()[0]; c.GetRole() != "gateway" || c.GetTargets()[0].GetName() != "east" {
		t.Errorf("expected the role gateway and the target east, found %v", c)
	}
	for config := range p.west.Configs(p.from.Name, "") {
		for _, text := range config.GetResources() {
			_, err := summary.Summarize(text)
			must.OK(t, err)
		}
	}
}

// metric returns the value of the first series that matches a pattern, or 0.
func (g *gateway) metric(t testing.TB, pattern string) (value int) {
	if found := regexp.MustCompile(`(?m)^` + pattern + `.* (\d+)$`).FindStringSubmatch(g.answers(t, xdsenvoy.MetricsPath, http.StatusOK)); found != nil {
		value, _ = strconv.Atoi(found[1])
	}
	return value
}

// exportedConnections returns how many tunnels the gateway has connected to endpoints.
func (g *gateway) exportedConnections(t testing.TB) int {
	return g.metric(t, `envoy_cluster_upstream_cx_total\{envoy_cluster_name="export"`)
}

func awaitRefusal(t testing.TB, lane netip.AddrPort) {
	t.Helper()
	await.Until(t, patience, "new connections to fail", func() error {
		if _, err := openSession(t, lane, ""); err == nil {
			return errors.New("they still work")
		}
		return nil
	})
}

func (p *gatewayPair) serverIdentity(t *testing.T) {
	registered := p.east.Gateways()[0]
	changed := registered
	changed.Identity = strings.Replace(changed.Identity, "federator-system", "other", 1)
	p.register("east", changed)
	awaitRefusal(t, p.from.port(p.lanes[0]))
	p.register("east", registered)
	awaitSession(t, p.from.port(p.lanes[0]), "")
}

func (p *gatewayPair) release(t *testing.T) {
	p.networks.lanes[1].State = catalog.LaneReleased
	p.publishLanes()
	awaitRefusal(t, p.from.port(p.lanes[1]))
}

func (p *gatewayPair) withoutReplicas(t *testing.T) {
	p.west.Stop()
	p.east.Stop()
	await.Until(t, patience, "the gateways to lose their replicas", func() error {
		if p.from.metric(t, "envoy_control_plane_connected_state")+p.to.metric(t, "envoy_control_plane_connected_state") > 0 {
			return errors.New("one is still connected")
		}
		return nil
	})
	serial := func() string {
		conn, err := tls.Dial("tcp", p.to.port(catalog.GatewayTunnelPort).String(), xdsserver.Showing(p.from.svid))
		must.OK(t, err)
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].SerialNumber.String()
	}
	before := serial()
	p.west.Renew(p.from.svid, gatewayAccount, time.Now())
	p.east.Renew(p.to.svid, gatewayAccount, time.Now())
	await.Until(t, patience, "the gateway to present its new certificate", func() error {
		if serial() == before {
			return errors.New("found the old one")
		}
		return nil
	})
	p.from.answers(t, tunnel.ReadyPath, http.StatusOK)
	_, err := openSession(t, p.from.port(p.lanes[0]), "")
	must.OK(t, err)
}
