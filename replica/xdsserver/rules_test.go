package xdsserver

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/summary"
	"github.com/federator/federator/xds/translate"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
	xdsgrpc "github.com/federator/federator/xds/translate/grpc"
)

// toService is service n of a [replica] as a backend.
func toService(n int, weight uint32) traffic.Backend {
	return traffic.Backend{Service: traffic.Name{Namespace: "n", Name: fmt.Sprintf("s%05d", n)}, Weight: weight}
}

func ruleTo(path string, backends ...traffic.Backend) traffic.RouteRule {
	return traffic.RouteRule{Matches: []traffic.Match{{Path: path}}, Action: traffic.Action{Backends: backends}}
}

func (r *replica) write(kind, name string, spec any) {
	r.put(catalog.Record{Object: &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: catalog.ObjectKind(kind), Name: name}, Spec: []byte(ir.AsJSON(spec)),
		Version: catalog.ObjectVersion{Generation: r.Catalog.Version("r").Seq, Region: "r"},
	}})
}

func routeOfService0(rules ...traffic.RouteRule) traffic.Route {
	return traffic.Route{Parents: []traffic.Parent{{Service: toService(0, 0).Service}}, Rules: rules}
}

// writeRoute replaces the operator's route of service 0.
func (r *replica) writeRoute(rules ...traffic.RouteRule) {
	r.write(traffic.HTTPRoute.StoredAs(), "n/route", routeOfService0(rules...))
}

func (r *replica) service0() *ir.Service {
	return r.view.Service(catalog.ServiceName(toService(0, 0).Service))
}

// settle plays a client that subscribes to the clusters of its routes and acknowledges everything.
// It returns the kinds of the responses.
func (r *replica) settle(c *client) (kinds []string) {
	r.t.Helper()
	for _, response := range r.exchange(c) {
		kinds = append(kinds, response.kind.String())
	}
	return kinds
}

// exchange is [replica.settle], and returns the responses.
func (r *replica) exchange(c *client) (sent []response) {
	r.t.Helper()
	for {
		responses, err := c.due()
		if err != nil {
			r.t.Fatal(err)
		}
		if len(responses) == 0 {
			return sent
		}
		for _, response := range responses {
			valid(r.t, response)
			sent = append(sent, response)
			reply := ack(c, response.kind)
			if response.runtime {
				reply = request{url: runtimeURL, nonce: response.nonce}
			}
			_, _ = c.handle(reply) // nothing exceeds a limit
		}
		clusters := slices.Collect(maps.Keys(c.subscriptions[translate.CDS].held))
		if !c.traits.Wildcards {
			clusters = c.subscriptions[translate.LDS].held[plainCluster].resource.Clusters
			_, _ = c.handle(watch(translate.CDS, clusters...))
		}
		var added []string
		for _, name := range clusters {
			if !c.delta || c.subscriptions[translate.EDS].watched[name] == nil {
				added = append(added, ir.BaseName(name))
			}
		}
		_, _ = c.handle(watch(translate.EDS, added...))
	}
}

// bothClients returns a settled gRPC client of service 0, and a settled Envoy.
func (r *replica) bothClients() (grpc, envoy *client) {
	grpc, envoy = r.connect("a", false), r.connect("b", true)
	_, _ = grpc.handle(ask(translate.LDS, 0))
	_, _ = envoy.handle(request{node: envoyNode(everyService), url: translate.CDS.URL()})
	_, _ = envoy.handle(watch(translate.RDS, xdsenvoy.HTTPName))
	for _, c := range []*client{grpc, envoy} {
		r.settle(c)
		r.t.Cleanup(c.close)
	}
	return grpc, envoy
}

func heldJSON(c *client, k translate.Kind, name string) string {
	return string(translate.EnvoyJSON(c.subscriptions[k].held[name].resource.Body))
}

func TestAHashRingKeepsEachSessionWithOneVersion(t *testing.T) {
	r := newReplica(t, 3, 2)
	split := func(v1, v2 uint32) {
		r.writeRoute(ruleTo("", toService(1, v1), toService(2, v2)), ruleTo("/a", toService(2, v1), toService(1, v2)))
	}
	split(100, 0)
	r.write(traffic.TrafficPolicy.StoredAs(), "n/policy", traffic.Policy{
		TargetRefs: []traffic.TargetRef{{Kind: "Service", Name: "s00000"}},
		Settings:   traffic.Settings{LoadBalancer: &traffic.LoadBalancer{ConsistentHash: &traffic.ConsistentHash{Header: "x-user"}}},
	})
	grpc, envoy := r.bothClients()
	for _, weights := range [][2]uint32{{90, 10}, {0, 100}, {100, 0}} {
		split(weights[0], weights[1])
		if sent := r.settle(grpc); !slices.Equal(sent, []string{"EDS"}) {
			t.Errorf("the weights %v sent %v, want one EDS response", weights, sent)
		}
	}
	split(90, 10)
	r.settle(grpc)
	if summary, _ := summary.Summarize(heldJSON(grpc, translate.EDS, plainCluster)); summary.Detail != "active r/c@n/s00001 (2) 90%, r/c@n/s00002 (2) 10%" {
		t.Errorf("the endpoints are %q, want a locality for each version", summary.Detail)
	}
	r.settle(envoy)
	if routes := heldJSON(envoy, translate.RDS, xdsenvoy.HTTPName); !strings.Contains(routes, "/split-to-s00002.n") || !strings.Contains(routes, "use_hash_policy") {
		t.Errorf("Envoy has the routes %s, want a cluster for each version that is chosen by the hash", routes)
	}
}

func TestInsertingARuleKeepsTheClustersOfOthers(t *testing.T) {
	r := newReplica(t, 3, 2)
	first := ruleTo("/a", toService(1, 1), toService(2, 9))
	r.writeRoute(first)
	before := r.service0().Backends
	r.writeRoute(ruleTo("/longer", toService(1, 9), toService(2, 1)), first)
	after := r.service0().Backends
	for name, backends := range before {
		if ir.AsJSON(after[name]) != ir.AsJSON(backends) || len(after) != 2 {
			t.Errorf("cluster %s had the backends %v, and the clusters are now %v", name, backends, after)
		}
	}
}

func TestARuleWithClusterSettingsGetsItsOwnCluster(t *testing.T) {
	r := newReplica(t, 2, 2)
	limited := ruleTo("/limited", toService(1, 1))
	limited.Name = "limited"
	r.writeRoute(limited, ruleTo("/free", toService(1, 1)))
	r.write(traffic.TrafficPolicy.StoredAs(), "n/policy", traffic.Policy{
		TargetRefs: []traffic.TargetRef{{Kind: "HTTPRoute", Name: "route", SectionName: "limited"}},
		Settings:   traffic.Settings{LoadBalancer: &traffic.LoadBalancer{Type: traffic.LeastRequest}},
	})
	grpc, _ := r.bothClients()
	var found []string
	for _, name := range slices.Sorted(maps.Keys(grpc.subscriptions[translate.CDS].held)) {
		found = append(found, fmt.Sprint(strings.Count(name, "/"), strings.Contains(heldJSON(grpc, translate.CDS, name), "least_request")))
	}
	if want := "[1 false 1 false 2 true]"; fmt.Sprint(found) != want {
		t.Errorf("the clusters %v are %v, want %s", slices.Collect(maps.Keys(grpc.subscriptions[translate.CDS].held)), found, want)
	}
}

func TestEndpointsOfANewIdentityWaitForItsCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := securedVersions(t)
		r.writeRoute(ruleTo("", toService(1, 1)))
		r.pass(ir.ServerLead)
		grpc, envoy := r.bothClients()
		r.writeRoute(ruleTo("", toService(2, 1)))
		r.pass(ir.ServerLead)
		for c, cluster := range map[*client]string{grpc: grpc.subscriptions[translate.LDS].held[plainCluster].resource.Clusters[0], envoy: plainCluster} {
			_, _ = c.due()
			if tls := heldJSON(c, translate.CDS, cluster); !strings.Contains(tls, "sa/canary") || !strings.Contains(tls, "sa/stable") {
				t.Errorf("the cluster is %s, want it to accept both versions", tls)
			}
			if endpoints := heldJSON(c, translate.EDS, plainCluster); strings.Contains(endpoints, "@n/s00002") {
				t.Errorf("the canary was sent before the client acknowledged its identity: %s", endpoints)
			}
			_, _ = c.handle(ack(c, translate.CDS))
			if r.settle(c); !strings.Contains(heldJSON(c, translate.EDS, plainCluster), "@n/s00002") {
				t.Error("the canary was not sent after the acknowledgement")
			}
		}
		r.pass(ir.RemovalTimeout)
		if r.settle(envoy); strings.Contains(heldJSON(envoy, translate.CDS, plainCluster), "sa/stable") {
			t.Error("the identity of the removed version is still accepted")
		}
	})
}

func TestRoutesThatChangedDuringAReconnectionKeepTheOldCluster(t *testing.T) {
	const old, next = plainCluster + "/to-s00001.n:80", plainCluster + "/to-s00002.n:80"
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t, 3, 2)
		r.writeRoute(ruleTo("/a", toService(2, 1)))
		inherited := func(k translate.Kind, names ...string) request {
			return request{url: k.URL(), names: names, versions: map[string]string{old: "v", xdsenvoy.HTTPName: "v"}}
		}
		envoy := r.connect("a", true)
		defer envoy.close()
		hello := request{node: envoyNode(`{"listen":"127.0.0.1:1","secrets":"/s","services":["n/s00000"]}`), url: translate.CDS.URL(), versions: map[string]string{old: "v"}}
		r.expect(envoy, "CDS 0 0/to-2; EDS; RDS", hello, inherited(translate.EDS, old), inherited(translate.RDS, xdsenvoy.HTTPName))
		r.expect(envoy, "EDS 0/to-2", ack(envoy, translate.CDS), ack(envoy, translate.RDS), watch(translate.EDS, next))
		r.expect(envoy, "RDS services", ack(envoy, translate.EDS))
		r.expect(envoy, "CDS -0/to-1", ack(envoy, translate.RDS))

		grpc := r.connect("b", false)
		defer grpc.close()
		resumed := func(k translate.Kind, name string) request {
			return request{url: k.URL(), names: []string{name}, version: "7"}
		}
		r.expect(grpc, "CDS 0/to-1; EDS; LDS 0", resumed(translate.LDS, plainCluster), resumed(translate.CDS, old), resumed(translate.EDS, old))
	})
}

func TestAClusterLocalRouteGovernsOnlyThatClustersClients(t *testing.T) {
	r := newReplica(t, 2, 2)
	r.write(traffic.HTTPRoute.StoredFromClusterAs(), "c/n/route", traffic.FromCluster[traffic.Route]{Spec: routeOfService0(ruleTo("/local", toService(1, 1)))})
	grpc, envoy := r.bothClients()
	obey := func() string {
		r.settle(grpc)
		r.settle(envoy)
		return fmt.Sprint(strings.Contains(heldJSON(grpc, translate.LDS, plainCluster), "/local"), strings.Contains(heldJSON(envoy, translate.RDS, xdsenvoy.HTTPName), "/local"))
	}
	if found := obey(); found != "true true" {
		t.Errorf("clients in no network obey the route of the replica's cluster: %s, want both", found)
	}
	r.put(catalog.Record{Cluster: &catalog.Cluster{Name: "other", Prefixes: []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix("192.0.2.0/24")}}}})
	if found := obey(); found != "false false" {
		t.Errorf("clients in the network of another cluster obey the route: %s, want neither", found)
	}
}

// The catalog rejects these rules, so the test puts them into the view directly.
func TestAnUntranslatableRuleFailsOnlyItsService(t *testing.T) {
	for name, tt := range map[string]struct {
		rule      traffic.Rule
		grpcFails bool
	}{
		"regular expression": {traffic.Rule{Match: traffic.Match{Path: "(", PathType: traffic.PathRegex}}, true},
		"header name":        {traffic.Rule{Match: traffic.Match{Headers: []traffic.ValueMatch{{Name: "a\nb", Value: "c"}}}}, true},
		"prefix":             {traffic.Rule{Match: traffic.Match{Path: "/a?"}}, false},
		"size":               {traffic.Rule{Match: traffic.Match{Path: "/" + strings.Repeat("a", translate.MaxHostBytes)}}, true},
		"pseudo-header":      {traffic.Rule{Action: traffic.Action{Filters: traffic.Filters{RequestHeaders: &traffic.HeaderChanges{Remove: []string{":path"}}}}}, false},
	} {
		r := newReplica(t, 2, 1)
		s := r.service0()
		tt.rule.Port, tt.rule.Default = 80, true
		s.CompileRules(&traffic.Config{Rules: []traffic.Rule{tt.rule}}, time.Now())
		grpc, envoy := r.bothClients() // which validates every resource
		routes := envoy.subscriptions[translate.RDS].held[xdsenvoy.HTTPName].resource
		if !strings.Contains(heldJSON(envoy, translate.RDS, xdsenvoy.HTTPName), "n/s00000 cannot be translated") || !slices.Equal(routes.Clusters, []string{"s00001.n:80"}) {
			t.Errorf("%s: Envoy has routes to %v, want only the other service", name, routes.Clusters)
		}
		if strings.Contains(heldJSON(grpc, translate.LDS, plainCluster), xdsgrpc.InvalidRoutesSuffix) != tt.grpcFails {
			t.Errorf("%s: gRPC has the listener %s", name, heldJSON(grpc, translate.LDS, plainCluster))
		}
	}
}

func TestEnvoyTranslatesOnlyTheServiceThatChanged(t *testing.T) {
	r := newReplica(t, 3, 1)
	var built []string
	var parts translate.Memo
	translateAll := func() {
		translate.Reuse(&parts, r.view.Matching([]string{ir.Wildcard}), func(s *ir.Service) uint64 { return s.Revision }, func(s *ir.Service) int {
			built = append(built, s.Name.Name)
			return 0
		})
	}
	translateAll()
	r.shrink(2)
	r.writeRoute(ruleTo("/a", toService(1, 1)))
	translateAll()
	if want := "[s00000 s00001 s00002 s00000]"; fmt.Sprint(built) != want {
		t.Errorf("built %v, want %s", built, want)
	}
}

// FuzzValidRulesTranslate checks that validation rejects every rule that a client would reject.
func FuzzValidRulesTranslate(f *testing.F) {
	const backend = `{"service":{"namespace":"n","name":"s00001"},"weight":1}`
	f.Add(false, `{"matches":[{"path":"/a","method":"POST","headers":[{"name":"a","value":"b|c","regex":true}],"query":[{"name":"q","value":"1"}]}],"backends":[`+backend+`]}`)
	f.Add(false, `{"filters":{"rewrite":{"hostname":"a.b","prefix":"/"},"requestHeaders":{"set":[{"name":"a","value":"%"}],"remove":["b"]}},"backends":[`+backend+`,`+backend+`]}`)
	f.Add(false, `{"filters":{"redirect":{"scheme":"https","fullPath":"/a","statusCode":301}},"timeouts":{"request":"1s"},"retry":{"codes":[503]}}`)
	f.Add(true, `{"matches":[{"grpcService":"a.*","grpcRegex":true}],"filters":{"mirrors":[{"backend":`+backend+`,"perMillion":5}]},"backends":[`+backend+`]}`)
	f.Fuzz(func(t *testing.T, isGRPC bool, text string) {
		var rule traffic.RouteRule
		kind := map[bool]traffic.Kind{false: traffic.HTTPRoute, true: traffic.GRPCRoute}[isGRPC]
		if json.Unmarshal([]byte(text), &rule) != nil || len(new(routeOfService0(rule)).Validate(kind)) > 0 {
			return
		}
		r := newReplica(t, 2, 1)
		r.write(kind.StoredAs(), "n/route", routeOfService0(rule))
		grpc, envoy := r.bothClients()
		for _, config := range []string{heldJSON(grpc, translate.LDS, plainCluster), heldJSON(envoy, translate.RDS, xdsenvoy.HTTPName)} {
			if strings.Contains(config, plainCluster+xdsgrpc.InvalidRoutesSuffix) || strings.Contains(config, "n/s00000 cannot be translated") {
				t.Errorf("the accepted rule %s became %s", text, config)
			}
		}
	})
}
