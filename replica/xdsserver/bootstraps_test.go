package xdsserver

import (
	"encoding/json"
	"maps"
	"net/netip"
	"strings"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/mesh/eastwest/eastwestxds"
	"github.com/federator/federator/mesh/egressxds"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// These are the entries of the node metadata that the replicas of release 0.8.0 need.
const (
	sendsSignals   = `"federator.signals": true, "federator.bootstrap": 3`
	proxyEntries   = `"federator": {"listen": "127.0.0.1:1", "serve": {"10.0.0.1:2": "127.0.0.1:3"}, "secrets": "/s"}, ` + sendsSignals
	sidecarEntries = `"federator.sidecar": {"pod": "p", "addresses": ["10.0.0.1"], "secrets": "/s", "release": "0.8.0",
		"cpu": 64001}, ` + sendsSignals
	ingressEntries = `"federator.ingress": {"gateway": "g", "listen": ["0.0.0.0"], "address": "10.0.0.1", "statusPort": 1,
		"secrets": "/s", "cpu": 64001}, ` + sendsSignals
	gatewayEntries = `"federator-gateway": {"name": "g", "address": "10.0.0.1", "secrets": "/s", "adminPort": 7448, "cpu": 64001}`
	egressEntries  = `"federator-egress": {"address": "10.0.0.1", "secrets": "/s", "cpu": 2000}`
)

func nodeWith(t *testing.T, entries string) *corev3.Node {
	node := &corev3.Node{}
	must.OK(t, protojson.Unmarshal([]byte(`{"id": "n", "user_agent_name": "envoy", "metadata": {`+entries+`}}`), node))
	return node
}

// A replica of 0.8.0 would refuse an Envoy whose node lacked any of these fields.
func TestBootstrapsHaveTheNodesOfTheLastRelease(t *testing.T) {
	b := &bootstrap.Config{TrustDomain: trustDomain, Servers: []*pb.XDSServer{{Address: "10.0.0.2:7444"}}}
	ip, at := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddrPort
	admin := at("127.0.0.1:7448")
	proxy := envoy.Proxy{Listen: at("127.0.0.1:1"), Serve: map[netip.AddrPort]netip.AddrPort{at("10.0.0.1:2"): at("127.0.0.1:3")}, Secrets: "/s"}
	edge := ingress.Node{Gateway: "g", Listen: []netip.Addr{netip.IPv4Unspecified()}, Address: ip, StatusPort: 1, Secrets: "/s"}
	for entries, printed := range map[string]bootstrap.Document{
		proxyEntries:   b.Envoy(proxy, admin),
		sidecarEntries: b.Sidecar(sidecar.Node{Pod: "p", Addresses: []netip.Addr{ip}, Secrets: "/s", Release: "0.8.0"}, "/s/admin"),
		ingressEntries: b.Ingress(edge, "/s/admin"),
		gatewayEntries: b.Gateway(eastwestxds.Gateway{Name: "g", Address: ip}, "/s", admin),
		egressEntries:  b.Egress(egressxds.Node{Address: ip, Secrets: "/s"}, admin),
	} {
		var want, got map[string]any
		must.OK(t, json.Unmarshal([]byte("{"+entries+"}"), &want))
		must.OK(t, json.Unmarshal([]byte(ir.AsJSON(printed["node"].(bootstrap.Document)["metadata"])), &got))
		maps.DeleteFunc(got, func(key string, _ any) bool { return want[key] == nil }) // 0.8.0 reads only the keys that it knows
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("(-0.8.0 +printed):\n%s", diff)
		}
	}
}

func TestBootstrapsThatTheLastReleaseServedAreServed(t *testing.T) {
	withMark := strings.NewReplacer(`"secrets"`, `"internalListeners": true, "secrets"`).Replace
	for name, entries := range map[string]string{
		"hand-written":   "",
		"explicit Envoy": withMark(proxyEntries),
		"gateway":        withMark(gatewayEntries),
		"gateway's pod":  `"federator.since-0.7": {` + withMark(gatewayEntries) + `}, "federator": {"secrets": "this replica is too old"}`,
		"egress":         egressEntries,
	} {
		t.Run(name, func(t *testing.T) {
			client := newGatewayReplica(t).connect(catalog.GatewayAccount, true)
			_, err := client.handle(request{node: nodeWith(t, entries), url: translate.CDS.URL()})
			must.OK(t, err)
		})
	}
}
