//go:build e2e

package xds

import (
	"net/netip"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/test/internal/transparency"
	"github.com/federator/federator/test/support/xdsserver"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

func TestTransparency(t *testing.T) {
	t.Parallel()
	const httpPort = transparency.ReadsHTTP | transparency.RoutesByHost
	transparency.Run(t,
		transparency.Path{Name: "HTTP port", Traits: httpPort, Open: envoyPath{caller: viaHTTPPort}.open},
		transparency.Path{
			Name: "HTTP port with telemetry", Traits: httpPort | transparency.RecordsCalls,
			Open: envoyPath{caller: viaHTTPPort, telemetry: true}.open,
		},
		transparency.Path{Name: "forward", Open: envoyPath{caller: viaForward}.open},
		transparency.Path{Name: "serve", Open: envoyPath{serve: true}.open},
		transparency.Path{Name: "serve in HTTP mode", Traits: transparency.ReadsHTTP, Open: envoyPath{serve: true, httpMode: true}.open},
		transparency.Path{
			Name: "forward and serve with mTLS", Traits: transparency.TerminatesTLS,
			Open: envoyPath{caller: viaForward, serve: true}.open,
		},
		transparency.Path{
			Name: "forward and serve in HTTP mode with mTLS", Traits: transparency.TerminatesTLS | transparency.ReadsHTTP,
			Open: envoyPath{caller: viaForward, serve: true, httpMode: true}.open,
		},
		transparency.Path{
			Name: "HTTP port and serve in HTTP mode with mTLS", Traits: transparency.TerminatesTLS | httpPort,
			Open: envoyPath{caller: viaHTTPPort, serve: true, httpMode: true}.open,
		},
		transparency.Path{Name: "gateways", Traits: transparency.CrossesGateways, Open: openGatewayPath},
	)
}

// callerPort is the kind of port at which the client's Envoy accepts a connection.
type callerPort int

const (
	viaHTTPPort callerPort = iota + 1
	viaForward
)

// envoyPath has an Envoy beside the client, one beside the server, or both. Two Envoys use mTLS.
type envoyPath struct {
	caller                     callerPort
	serve, httpMode, telemetry bool
}

func serviceOf(s transparency.Server) string { return transparency.Namespace + "/" + s.Name }

// consecutivePorts returns ports of an address that no other test has.
func consecutivePorts(t *testing.T, n int) (ports []netip.AddrPort) {
	first := freeAddress(t)
	for i := range uint16(n) {
		ports = append(ports, netip.AddrPortFrom(first.Addr(), first.Port()+i))
	}
	return ports
}

func (p envoyPath) open(t *testing.T, servers []transparency.Server) []netip.AddrPort {
	const serverAccount = transparency.Namespace + "/server"
	s, endpoints := xdsserver.New(t), consecutivePorts(t, len(servers))
	serving := xdsenvoy.Proxy{Serve: map[netip.AddrPort]netip.AddrPort{}}
	var sets []*catalog.EndpointSet
	for i, server := range servers {
		if !p.serve {
			endpoints[i] = server.Address
		}
		serving.Serve[endpoints[i]] = server.Address
		set := xdsserver.Set(serviceOf(server), "west", endpoints[i].String())
		set.Identities = []string{serverAccount}
		sets = append(sets, set)
		if p.serve && p.caller != 0 {
			s.Object(catalog.KindMTLS, serviceOf(server), catalog.MTLS{})
		}
	}
	if p.httpMode {
		s.Object(catalog.KindAccessPolicy, transparency.Namespace+"/all", access.Policy{Deny: []access.Rule{{Methods: []string{"PURGE"}}}})
	}
	if p.telemetry {
		logged := traffic.Telemetry{TelemetrySettings: traffic.TelemetrySettings{AccessLog: &traffic.AccessLog{}}}
		s.Object(catalog.ObjectKind(traffic.TelemetryPolicy.StoredAs()), transparency.Namespace+"/all", logged)
	}
	s.Export(sets...)
	if p.serve {
		runEnvoy(t, asJSON(t, envoyConfig(t, s.Bootstrap(serverAccount), serving)), endpoints[0])
	}
	if p.caller == 0 {
		return endpoints
	}
	ports, calling := consecutivePorts(t, len(servers)), xdsenvoy.Proxy{Forward: map[netip.AddrPort]string{}}
	for i, server := range servers {
		if p.caller == viaForward {
			calling.Forward[ports[i]] = server.Name + "." + transparency.Namespace
		} else {
			calling.Listen, ports[i] = ports[0], ports[0]
		}
	}
	runEnvoy(t, asJSON(t, envoyConfig(t, s.Bootstrap("shop/frontend"), calling)), ports[0])
	return ports
}

func openGatewayPath(t *testing.T, servers []transparency.Server) (lanes []netip.AddrPort) {
	n := newNetworks(t)
	var sets []*catalog.EndpointSet
	for _, server := range servers {
		sets = append(sets, xdsserver.Set(serviceOf(server), "east", server.Address.String()))
	}
	n.export(sets...)
	west, _ := n.pair()
	for _, number := range n.openLanes(1, sets...) {
		lanes = append(lanes, west.port(number))
	}
	return lanes
}
