package xdsserver

import (
	"encoding/json"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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

// These are the entries of the node metadata that release 0.7.0 prints, and that its replicas need.
const (
	sendsSignals = `"federator.signals": true, "federator.bootstrap": 3`
	proxyOf070   = `"federator": {"listen": "127.0.0.1:1", "serve": {"10.0.0.1:2": "127.0.0.1:3"}, "secrets": "/s",
		"internalListeners": true, "cleanInternalClose": true, "listenerKeepalive": true, "loadReports": true}, ` + sendsSignals
	sidecarOf070 = `"federator.sidecar": {"pod": "p", "addresses": ["10.0.0.1"], "secrets": "/s", "release": "0.7.0",
		"smallBuffers": true, "cpu": 64001}, ` + sendsSignals
	ingressOf070 = `"federator.ingress": {"gateway": "g", "listen": ["0.0.0.0"], "address": "10.0.0.1", "statusPort": 1,
		"secrets": "/s", "cpu": 64001}, ` + sendsSignals
	gatewayOf070 = `"federator-gateway": {"name": "g", "address": "10.0.0.1", "secrets": "/s", "adminPort": 7448,
		"internalListeners": true, "cpu": 64001}`
	egressOf070 = `"federator-egress": {"address": "10.0.0.1", "secrets": "/s", "cpu": 2000}`
	// tooOld was for still older replicas, in all bootstraps but those of an explicit Envoy.
	tooOld = `, "federator": {"secrets": "this replica is too old"}`
)

func nodeWith(t *testing.T, userAgent, entries string) *corev3.Node {
	node := &corev3.Node{}
	must.OK(t, protojson.Unmarshal([]byte(`{"id": "n", "user_agent_name": "`+userAgent+`", "metadata": {`+entries+`}}`), node))
	return node
}

// A replica of 0.7.0 would send other listeners to an Envoy whose node lacked any of these fields.
func TestBootstrapsHaveTheNodesOfTheLastRelease(t *testing.T) {
	b := &bootstrap.Config{TrustDomain: trustDomain, Servers: []*pb.XDSServer{{Address: "10.0.0.2:7444"}}}
	ip, at := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddrPort
	admin := at("127.0.0.1:7448")
	proxy := envoy.Proxy{Listen: at("127.0.0.1:1"), Serve: map[netip.AddrPort]netip.AddrPort{at("10.0.0.1:2"): at("127.0.0.1:3")}, Secrets: "/s"}
	edge := ingress.Node{Gateway: "g", Listen: []netip.Addr{netip.IPv4Unspecified()}, Address: ip, StatusPort: 1, Secrets: "/s"}
	for entries, printed := range map[string]bootstrap.Document{
		proxyOf070:   b.Envoy(proxy, admin),
		sidecarOf070: b.Sidecar(sidecar.Node{Pod: "p", Addresses: []netip.Addr{ip}, Secrets: "/s", Release: "0.7.0"}, "/s/admin"),
		ingressOf070: b.Ingress(edge, "/s/admin"),
		gatewayOf070: b.Gateway(eastwestxds.Gateway{Name: "g", Address: ip}, "/s", admin),
		egressOf070:  b.Egress(egressxds.Node{Address: ip, Secrets: "/s"}, admin),
	} {
		var want, got any
		must.OK(t, json.Unmarshal([]byte("{"+entries+"}"), &want))
		must.OK(t, json.Unmarshal([]byte(ir.AsJSON(printed["node"].(bootstrap.Document)["metadata"])), &got))
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("(-0.7.0 +printed):\n%s", diff)
		}
	}
}

func TestOnlyBootstrapsBeforeTheLastReleaseAreRefused(t *testing.T) {
	ofCPU := func(entries, cpu string) string {
		return strings.NewReplacer(`"cpu": 64001`, cpu, `"cpu": 2000`, cpu).Replace(entries) + tooOld
	}
	const limited, unlimited = `"cpu": 2000`, `"other": 0`
	for name, tt := range map[string]struct {
		userAgent, entries string
		refused            bool
	}{
		"proxyless gRPC":        {userAgent: "gRPC Go"},
		"hand-written":          {},
		"explicit Envoy":        {entries: proxyOf070},
		"sidecar":               {entries: sidecarOf070 + tooOld},
		"ingress":               {entries: ingressOf070 + tooOld},
		"gateway":               {entries: gatewayOf070 + tooOld},
		"gateway's pod":         {entries: `"federator.since-0.7": {` + gatewayOf070 + `}` + tooOld},
		"egress":                {entries: egressOf070 + tooOld},
		"egress pod":            {entries: `"federator.since-0.7": {` + egressOf070 + `}` + tooOld},
		"explicit Envoy of 0.2": {entries: `"federator": {"listen": "127.0.0.1:1", "secrets": "/s"}`, refused: true},
		"explicit Envoy of 0.5": {entries: strings.Replace(proxyOf070, `bootstrap": 3`, `bootstrap": 2`, 1), refused: true},
		"sidecar of 0.5":        {entries: ofCPU(sidecarOf070, unlimited), refused: true},
		"sidecar of 0.6":        {entries: ofCPU(sidecarOf070, limited), refused: true},
		"ingress of 0.6":        {entries: ofCPU(ingressOf070, limited), refused: true},
		"gateway of 0.6":        {entries: ofCPU(gatewayOf070, `"cpu": 64000`), refused: true},
		"gateway's pod of 0.6":  {entries: ofCPU(`"federator.since-0.6": {`+gatewayOf070+`}`, limited), refused: true},
		"egress of 0.5":         {entries: ofCPU(egressOf070, unlimited), refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newGatewayReplica(t)
			userAgent := tt.userAgent
			if userAgent == "" {
				userAgent = "envoy"
			}
			_, err := r.connect(catalog.GatewayAccount, true).handle(request{node: nodeWith(t, userAgent, tt.entries), url: translate.CDS.URL()})
			isRefused := err != nil && strings.Contains(err.Error(), "upgrade to 0.7.0 first")
			if isRefused != tt.refused || (len(r.refusedBootstraps(time.Now())) == 1) != tt.refused {
				t.Errorf("expected refused to be %t, found %v, and for check %v", tt.refused, err, r.refusedBootstraps(time.Now()))
			}
			// This replica has neither pods nor Gateways, and ends those streams for that reason.
			needsMore := name == "sidecar" || name == "ingress"
			if err != nil && !tt.refused && !needsMore {
				t.Errorf("expected it to be served, found %v", err)
			}
		})
	}
}

func TestARefusedBootstrapIsReportedWhileItsEnvoyKeepsTrying(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t, 1, 1)
		for range 100 {
			_, _ = r.connect("a", true).handle(request{node: nodeWith(t, "envoy", `"federator": {}`), url: translate.CDS.URL()})
			time.Sleep(3 * time.Second)
		}
		if refused := r.refusedBootstraps(time.Now()); len(refused) != 1 || !strings.HasSuffix(refused[0].Identity, "/a") {
			t.Errorf("expected one workload, found %v", refused)
		}
		time.Sleep(minRejectionValid)
		if refused := r.refusedBootstraps(time.Now()); len(refused) > 0 {
			t.Errorf("expected none after its last attempt, found %v", refused)
		}
	})
}
