package xdsserver

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

func (r *replica) putObject(kind catalog.ObjectKind, name, spec string) {
	r.put(catalog.Record{Object: &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: kind, Name: name}, Spec: []byte(spec),
		Version: catalog.ObjectVersion{Generation: r.Catalog.Version("r").Seq, Region: "r"},
	}})
}

func TestAGRPCServerIsDrainedOnlyWhenAPolicyTakesAccessAway(t *testing.T) {
	r := newReplica(t, 1, 1)
	r.requireMTLS("shop/a")
	l := &listenerClient{hello: request{node: &corev3.Node{UserAgentName: "gRPC Go"}, url: translate.LDS.URL(), names: []string{"server/10.0.0.0:80"}}}
	l.connectTo(t, r)
	l.drained(t)
	for _, step := range []struct {
		spec    string
		drained bool
	}{
		{`{"defaultDeny":true,"dryRun":true}`, false},
		{`{"allow":[{"callers":["a/b"],"grpcMethods":["a.B/C"]}]}`, true},
		{`{"allow":[{"callers":["a/b","c/*"],"grpcMethods":["a.B/C","a.B/D"]}]}`, false},
		{`{"allow":[{"callers":["a/b","c/*"],"grpcMethods":["a.B/C"]}]}`, true},
		{`{"allow":[{"callers":["*"]}]}`, false},
		{`unreadable`, true},
	} {
		if r.putObject(catalog.KindAccessPolicy, "n/p", step.spec); l.drained(t) != step.drained {
			t.Errorf("%s: want drained to be %t", step.spec, step.drained)
		}
	}
}

func TestAClustersPolicyGovernsOnlyItsOwnServers(t *testing.T) {
	r := newReplica(t, 1, 1)
	r.requireMTLS("shop/a")
	other := r.set(0)
	other.Cluster, other.Endpoints = "d", []catalog.Endpoint{{ID: "e", Address: netip.MustParseAddr("10.1.0.1"), Weight: 1}}
	r.put(catalog.Record{Cluster: &catalog.Cluster{Name: "d", Prefixes: []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix("10.1.0.0/16")}}}})
	r.put(catalog.Record{Cluster: &catalog.Cluster{Name: "c", Prefixes: []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix("10.2.0.0/16")}}}})
	r.put(catalog.Record{Set: other})
	r.putObject(catalog.KindClusterAccessPolicy, "d/n/p", `{"spec":{"defaultDeny":true}}`)
	for address, denied := range map[string]bool{
		"10.1.0.1:80": true, "10.0.0.0:80": false, // endpoints
		"10.1.0.2:80": true, "10.2.0.2:80": false, // servers that are starting
		"10.9.0.1:80": true, // of an unknown cluster
	} {
		table := r.view.PolicyOf("spiffe://"+trustDomain+"/ns/shop/sa/a", netip.MustParseAddrPort(address), true).Table
		if got := table.ClassOf("spiffe://" + trustDomain + "/ns/x/sa/y").Denied; got != denied {
			t.Errorf("%s: got denied=%t", address, got)
		}
	}
}

func TestASharedEnvoyDoesNotLendItsIdentity(t *testing.T) {
	r := newReplica(t, 1, 1)
	r.requireMTLS("shop/a")
	for _, tt := range []struct {
		ip, callers string
		reaches     bool
	}{{"0.0.0.0", "*", true}, {"127.0.0.1", "shop/web", true}, {"0.0.0.0", "shop/web", false}} {
		r.putObject(catalog.KindAccessPolicy, "n/p", `{"allow":[{"callers":["`+tt.callers+`"]}]}`)
		forward := netip.MustParseAddrPort(tt.ip + ":2")
		node := envoyNode(ir.AsJSON(envoy.Proxy{Listen: netip.MustParseAddrPort(tt.ip + ":1"), Forward: map[netip.AddrPort]string{forward: "s00000.n"}, Secrets: "/s"}))
		for _, resource := range append(r.build(node, translate.RDS, envoy.HTTPName), byName(r.build(node, translate.LDS, ir.Wildcard))[0]) {
			if got := slices.ContainsFunc(resource.Clusters, func(c string) bool { return strings.HasPrefix(c, "s00000.n") }); got != tt.reaches {
				t.Errorf("%+v: %s has the clusters %v", tt, resource.Name, resource.Clusters)
			}
		}
	}
}

// build returns the resources of a name for the client with a node.
func (r *replica) build(node *corev3.Node, k translate.Kind, name string) []*translate.Resource {
	c := r.connect("a", true)
	defer r.removeClient(c)
	if err := c.readNode(node); err != nil {
		r.t.Fatal(err)
	}
	return c.translator.Builder(c.Client, k, name).Build(r.view, &translate.Memo{})
}
