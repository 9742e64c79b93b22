package istio

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/edgepolicy"
)

// site is a VirtualService for some of the Gateways edge/g0 and edge/g1, which have one server on port 80 each.
type site struct {
	namespace string
	Hosts     []string    `json:"hosts"`
	Gateways  []string    `json:"gateways"`
	HTTP      []istioRule `json:"http"`
}

// enterAsIstio chooses the narrowest virtual host, and then the first rule of its VirtualServices. Those for all requests come last.
func enterAsIstio(servers [][]string, sites []site, host string, c call) string {
	includes := func(wide, narrow string) bool {
		return wide == narrow || strings.HasPrefix(wide, "*") && strings.HasSuffix(narrow, wide[1:])
	}
	var narrowest string
	var serving []int
	for i, hosts := range servers {
		for j, s := range sites {
			for _, admitted := range hosts {
				namespace, wide, _ := strings.Cut(admitted, "/")
				for _, name := range s.Hosts {
					if !slices.Contains(s.Gateways, fmt.Sprint("edge/g", i)) || namespace != "*" && namespace != s.namespace {
						continue
					}
					if !includes(wide, host) || !includes(name, host) {
						continue
					}
					if includes(name, wide) {
						name = wide
					}
					if narrowest == "" || name != narrowest && includes(narrowest, name) {
						narrowest = name
						serving = nil
					}
					if name == narrowest {
						serving = append(serving, j)
					}
				}
			}
		}
	}
	general := "404"
	for _, j := range serving {
		isEmpty := func(m requestMatch) bool { return len(m.URI)+len(m.Method)+len(m.Headers)+len(m.Query) == 0 }
		acceptsAll := func(r istioRule) bool { return len(r.Match) == 0 || slices.ContainsFunc(r.Match, isEmpty) }
		rules := sites[j].HTTP
		if i := slices.IndexFunc(rules, acceptsAll); i >= 0 {
			if general == "404" {
				general = fmt.Sprintf("site-%d-backend-%d %s", j, i, c.path)
			}
			earlier := rules[i].Match[:max(0, slices.IndexFunc(rules[i].Match, isEmpty))]
			rules = slices.Clone(rules[:i])
			if len(earlier) > 0 {
				rules = append(rules, istioRule{Match: earlier})
			}
		}
		if found := routeAsIstio(rules, c); found != "404" {
			return fmt.Sprintf("site-%d-%s", j, found)
		}
	}
	return general
}

// compiled returns what a replica makes of the Gateways and routes of a result.
func compiled(result *Result) *compile.Store {
	store := compile.New(compile.Config{Cluster: "west"})
	cluster := store.Cluster()
	class := gateway.GatewayClassSpec{ControllerName: "federator.dev/gateway"}
	cluster.Set(&gateway.GatewayClass{ObjectMeta: metav1.ObjectMeta{Name: "federator"}, Spec: class})
	for _, o := range result.Objects {
		cluster.SetNamespace(o.Metadata.Namespace, map[string]string{"kubernetes.io/metadata.name": o.Metadata.Namespace})
		meta := metav1.ObjectMeta{Namespace: o.Metadata.Namespace, Name: o.Metadata.Name}
		switch spec := o.Spec.(type) {
		case gateway.GatewaySpec:
			cluster.Set(&gateway.Gateway{ObjectMeta: meta, Spec: spec})
		case edgepolicy.Policy:
			origin := traffic.Origin{Kind: edgepolicy.Kind, Cluster: "west", Namespace: meta.Namespace, Name: meta.Name}
			cluster.SetPolicy(&traffic.Object{Origin: origin, Spec: &spec})
		case gateway.HTTPRouteSpec:
			cluster.Set(&gateway.HTTPRoute{ObjectMeta: meta, Spec: spec})
		}
	}
	cluster.SetReady()
	return store
}

func enterHere(store *compile.Store, host string, c call) string {
	listener := store.Gateway(traffic.Name{Namespace: "istio-system", Name: "ingressgateway"}).Port(80).Listener(host)
	if listener == nil {
		return "404"
	}
	for _, rule := range listener.Rules(host) {
		switch _, unmet := rule.Match.Evaluate(c.request()); {
		case unmet != "":
		case rule.Name == "not-found":
			return "404"
		default:
			return rule.Backends[0].Service.Name + " " + c.path
		}
	}
	return "404"
}

func TestAGatewayChoosesHostsAndRulesAsIstioDoes(t *testing.T) {
	t.Parallel()
	hosts := rapid.SampledFrom([]string{"*", "*.example", "*.a.example", "a.example", "x.a.example"})
	admitted := rapid.Custom(func(t *rapid.T) string {
		return rapid.SampledFrom([]string{"*/", "*/", "one/"}).Draw(t, "namespace") + hosts.Draw(t, "host")
	})
	someSite := rapid.Custom(func(t *rapid.T) site {
		return site{
			namespace: rapid.SampledFrom([]string{"one", "two"}).Draw(t, "namespace"),
			Hosts:     rapid.SliceOfNDistinct(hosts, 1, 2, rapid.ID).Draw(t, "hosts"),
			Gateways:  rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"edge/g0", "edge/g1"}), 1, 2, rapid.ID).Draw(t, "gateways"),
			HTTP:      rapid.SliceOfN(rapid.Custom(func(t *rapid.T) istioRule { return drawRule(t, false, true) }), 1, 2).Draw(t, "rules"),
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		servers := rapid.SliceOfN(rapid.SliceOfN(admitted, 1, 2), 2, 2).Draw(t, "servers")
		sites := rapid.SliceOfN(someSite, 1, 3).Draw(t, "sites")
		const object = "---\n{apiVersion: networking.istio.io/v1, kind: %s, metadata: {namespace: %s, name: %s%d}, spec: %s}\n"
		var input string
		for i, hosts := range servers {
			list, _ := json.Marshal(hosts)
			spec := fmt.Sprintf("{selector: {istio: ingressgateway}, servers: [{port: {number: 80, protocol: HTTP}, hosts: %s}]}", list)
			input += fmt.Sprintf(object, "Gateway", "edge", "g", i, spec)
		}
		for i, s := range sites {
			setBackends(s.HTTP, fmt.Sprintf("site-%d-", i))
			spec, _ := json.Marshal(s)
			input += fmt.Sprintf(object, "VirtualService", s.namespace, "site-", i, spec)
		}
		result := convert(t, input)
		if strings.Contains(transcript(result), "in Istio, and") {
			return
		}
		store := compiled(result)
		for _, c := range rapid.SliceOfN(someCall, 8, 8).Draw(t, "calls") {
			for _, host := range []string{"other", "b.example", "a.example", "x.a.example", "y.a.example"} {
				if want, got := enterAsIstio(servers, sites, host, c), enterHere(store, host, c); got != want {
					t.Fatalf("%s %+v: got %s, want %s\n%s\n%s", host, c, got, want, input, transcript(result))
				}
			}
		}
	})
}
