package compile

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/test/support/must"
)

// generator draws objects from so few names that most of them refer to each other.
type generator struct{ *rapid.T }

func pick[T any](g generator, values ...T) T { return rapid.SampledFrom(values).Draw(g.T, "") }

func (g generator) one(values ...string) string { return pick(g, values...) }

func (g generator) list(most int, entry func(i int) string) string {
	var entries []string
	for i := range rapid.IntRange(1, most).Draw(g.T, "") {
		entries = append(entries, "{"+entry(i)+"}")
	}
	return "[" + strings.Join(entries, ", ") + "]"
}

func (g generator) namespace() string { return g.one("infra", "infra", "infra", "web") }
func (g generator) name() string      { return g.namespace() + "/" + g.one("a", "b") }
func (g generator) ref() string {
	return "name: " + g.one("a", "b") + g.one("", "", ", namespace: infra", ", namespace: web")
}
func (g generator) hostname() string { return g.one("'*.com'", "'*.a.com'", "x.a.com", "b.com") }

func (g generator) namespaces() string {
	return "namespaces: {" + g.one("from: All", "from: All", "from: Same", "from: Selector, selector: {matchLabels: {team: web}}") + "}"
}

func (g generator) listeners() string {
	return "listeners: " + g.list(3, func(i int) string {
		hostname := g.one("", ", hostname: "+g.hostname())
		terminating := "tls: {certificateRefs: [{" + g.ref() + "}]}"
		return fmt.Sprintf("name: l%d, allowedRoutes: {%s}, %s", i, g.namespaces(), g.one(
			"port: 80, protocol: HTTP"+hostname, "port: 443, protocol: HTTPS, "+terminating+hostname, "port: 443, protocol: TLS, "+terminating+hostname,
			"port: 443, protocol: TLS, tls: {mode: Passthrough}"+hostname, "port: 9000, protocol: TCP", "port: 80, protocol: TCP"))
	})
}

func (g generator) route(kind string) string {
	spec := "parentRefs: " + g.list(2, func(int) string { return g.ref() + g.one("", "", ", kind: ListenerSet", ", sectionName: l0") })
	if kind != "TCPRoute" {
		spec += g.one("", ", hostnames: ["+g.hostname()+", "+g.hostname()+"]")
	}
	most := map[string]int{"HTTPRoute": 2, "GRPCRoute": 2, "TLSRoute": 1, "TCPRoute": 1}[kind]
	return spec + ", rules: " + g.list(most, func(i int) string {
		backend := g.ref() + g.one(", port: 80", ", port: 443", ", port: 80, group: multicluster.x-k8s.io, kind: ServiceImport")
		rule := fmt.Sprintf("name: r%d, backendRefs: [{%s}]", i, backend)
		if kind == "HTTPRoute" {
			rule += g.one("", ", matches: [{path: {value: /a}}, {path: {value: /a/b}}]", ", matches: [{path: {value: /b}}, {path: {value: bad}}]")
		}
		return rule
	})
}

func (g generator) spec(kind string) string {
	target := "name: " + g.one("a", "b")
	switch kind {
	case "Gateway":
		ca := "tls: {frontend: {default: {validation: {caCertificateRefs: [{group: '', kind: ConfigMap, " + g.ref() + "}]}}}}"
		return g.listeners() + ", allowedListeners: {" + g.namespaces() + "}" +
			g.one("", "", "", ", "+ca, ", tls: {backend: {clientCertificateRef: {"+g.ref()+"}}}", ", addresses: [{type: Other}]")
	case "ListenerSet":
		return "parentRef: {" + g.ref() + "}, " + g.listeners()
	case "ReferenceGrant":
		from, to := g.one("Gateway", "ListenerSet", "HTTPRoute", "TLSRoute"), g.one("Service", "Secret", "ConfigMap")
		_, spec, _ := strings.Cut(grant("", from, g.namespace(), to, ""), ": ")
		return spec
	case "BackendTLSPolicy":
		return "targetRefs: [{group: '', kind: Service, " + target + g.one("", ", sectionName: https") + "}], " +
			"validation: {hostname: " + g.one("a", "b") + ", caCertificateRefs: [{group: '', kind: ConfigMap, name: a}]}"
	case "TrafficPolicy":
		return "targetRefs: [{kind: HTTPRoute, " + target + g.one("", ", sectionName: r1") + "}], timeouts: {request: " + g.one("1s", "2s") + "}"
	case "EdgePolicy":
		return "targetRefs: [{" + target + g.one(", kind: Gateway", ", kind: HTTPRoute", ", kind: HTTPRoute, sectionName: r1") + "}], " +
			g.one("maxBodyBytes: 1", "maxBodyBytes: 2", "cache: {}", "apiKeys: {sources: [{secret: a}]}", "clientAddresses: {allow: [bad]}")
	}
	return g.route(kind)
}

// input is the latest value of one input, as the call that sets it.
type input func(*Store)

// change draws a change of the input with the returned name.
func (g generator) change(imports map[traffic.Name]*Service) (string, input) {
	kind := g.one("Gateway", "HTTPRoute", "HTTPRoute", "ListenerSet", "Secret", "Service", "BackendTLSPolicy", "EdgePolicy", "TLSRoute", "GRPCRoute",
		"TCPRoute", "ReferenceGrant", "TrafficPolicy", "ConfigMap", "Namespace", "Deployment", "Import", "GatewayClass")
	written := g.name()
	id, name := kind+" "+written, nameOf(written)
	switch kind {
	case "Secret":
		keys := &Secret{Data: map[string][]byte{"alice": []byte("0123456789abcdefghijklmnop")}}
		value := pick(g, validSecret(), renewedSecret(), brokenSecret, keys, nil)
		return id, func(s *Store) { s.Cluster().SetSecret(name, value) }
	case "Service":
		value := pick(g, twoPorts, &Service{Ports: twoPorts.Ports[1:]}, nil)
		return id, func(s *Store) { s.Cluster().SetService(name, value) }
	case "Import":
		imports[name] = pick(g, twoPorts, &Service{Ports: twoPorts.Ports[1:]}, nil)
		return id, func(s *Store) { s.RefreshImports(name) }
	case "ConfigMap":
		value := pick(g, validAuthority(), new(""), nil)
		return id, func(s *Store) { s.Cluster().SetConfigMap(name, value) }
	case "Namespace":
		labels := pick(g, map[string]string{"team": "web"}, nil)
		return kind + name.Namespace, func(s *Store) { s.Cluster().SetNamespace(name.Namespace, labels) }
	case "Deployment":
		value := pick(g, &Deployment{Addresses: []string{"192.0.2.1"}}, &Deployment{Reason: "Pending", Message: "wait"}, nil)
		return id, func(s *Store) { s.Cluster().SetDeployment(name, value) }
	case "GatewayClass":
		class := "GatewayClass federator: controllerName: " + g.one(ingress.ControllerName, ingress.ControllerName, ingress.ControllerName, "a.b/c")
		return kind, func(s *Store) { put(s.Cluster(), 0, class) }
	}
	return g.changeObject(kind, id, pick(g, false, false, false, true))
}

func (g generator) changeObject(kind, id string, byOperator bool) (string, input) {
	source := (*Store).Cluster
	if byOperator {
		source = (*Store).Operator
	}
	name := fmt.Sprint(id, byOperator)
	if pick(g, false, false, false, false, true) {
		return name, func(s *Store) { source(s).Delete(keyNamed(id)) }
	}
	written, age := id+": "+g.spec(kind), pick(g, 1, 2, 3)
	return name, func(s *Store) { put(source(s), age, written) }
}

// results is everything that the readers of a store see.
type results struct {
	Gateways map[traffic.Name]*ingress.Gateway
	Statuses map[Key]*Status
	Secrets  []traffic.Name
}

func resultsOf(s *Store) results {
	r := results{Gateways: map[traffic.Name]*ingress.Gateway{}, Secrets: s.Cluster().Secrets()}
	for _, g := range s.Gateways() {
		r.Gateways[g.Name] = g
	}
	r.Statuses = maps.Clone(s.cluster.statuses)
	maps.DeleteFunc(r.Statuses, func(key Key, _ *Status) bool { return key.Kind == operatorPolicy })
	return r
}

// printed has the content of the Gateways, which a later change must not modify.
func (r results) printed() (all []string) {
	for _, name := range slices.SortedFunc(maps.Keys(r.Gateways), traffic.Name.Compare) {
		g := r.Gateways[name]
		all = append(all, string(must.Get(json.Marshal(g.Ports))), fmt.Sprint(g.BackendTLS))
	}
	return all
}

// checkChanges verifies that the watcher has named every result that differs.
func checkChanges[K comparable, V any](t *rapid.T, before, after map[K]*V, named []K) {
	for _, results := range []map[K]*V{before, after} {
		for key := range results {
			if before[key] != after[key] && !slices.Contains(named, key) {
				t.Fatalf("%v has changed unnoticed", key)
			}
			if before[key] != after[key] && reflect.DeepEqual(before[key], after[key]) {
				t.Fatalf("%v has lost its pointer", key)
			}
		}
	}
}

func TestTheIncrementalResultEqualsAFreshOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g, imports, inputs := generator{t}, map[traffic.Name]*Service{}, map[string]input{}
		config := Config{Cluster: testCluster, Imports: func(name traffic.Name) *Service { return imports[name] }}
		load := func() *Store {
			s := New(config)
			for _, name := range slices.Sorted(maps.Keys(inputs)) {
				inputs[name](s)
			}
			s.Operator().SetReady()
			s.Cluster().SetReady()
			return s
		}
		inputs["GatewayClass"] = func(s *Store) { put(s.Cluster(), 0, "GatewayClass federator: controllerName: "+ingress.ControllerName) }
		for _, name := range []string{"infra/a", "infra/b"} {
			inputs["Service "+name] = func(s *Store) { s.Cluster().SetService(nameOf(name), twoPorts) }
			inputs["Secret "+name] = func(s *Store) { s.Cluster().SetSecret(nameOf(name), validSecret()) }
			id, set := g.changeObject("Gateway", "Gateway "+name, false)
			inputs[id] = set
		}
		store := load()
		gateways, statuses := store.Watch(), store.Cluster().Watch()
		gateways.Take()
		statuses.Take()
		after := resultsOf(store)
		for step := range 30 {
			before, content := after, after.printed()
			name, set := g.change(imports)
			inputs[name] = set
			isWoken(statuses)
			set(store)
			after = resultsOf(store)
			checkChanges(t, before.Gateways, after.Gateways, gateways.Take().Gateways)
			checkChanges(t, before.Statuses, after.Statuses, statuses.Take())
			if !slices.Equal(content, before.printed()) || !slices.Equal(before.Secrets, after.Secrets) && !isWoken(statuses) {
				t.Fatalf("%s has modified an earlier result, or has changed the Secrets unnoticed", name)
			}
			if step%6 != 5 {
				continue
			}
			fresh := load()
			expected, found := fresh.Reports(""), store.Reports("")
			if !reflect.DeepEqual(after, resultsOf(fresh)) || !reflect.DeepEqual(expected, found) {
				t.Fatalf("after %s: expected %v %v,\nfound %v %v", name, resultsOf(fresh).printed(), expected, after.printed(), found)
			}
		}
		checkNothingIsLeft(t, store)
	})
}

// checkNothingIsLeft removes all inputs. Whatever then remains would leak.
func checkNothingIsLeft(t *rapid.T, store *Store) {
	for _, s := range store.sources {
		s.Apply(Batch{Delete: slices.Collect(maps.Keys(s.objects))})
	}
	store.RefreshAllImports()
	for _, s := range store.sources {
		for field, value := range reflect.ValueOf(s).Elem().Fields() {
			if value.Kind() == reflect.Map && value.Len() > 0 && field.Name != "watchers" {
				t.Fatalf("%s still has %d entries", field.Name, value.Len())
			}
		}
	}
	if len(store.imports) > 0 {
		t.Fatalf("imports still has %d entries", len(store.imports))
	}
}

// crowded returns a world with some routes, and a function that adds one more and removes it. The routes either have
// a host name each, or share one and differ in their paths.
func crowded(routes int, shareHost bool) (*world, func()) {
	w := newWorld(gatewayWith(openHTTP), tlsPolicy("p", "name: a", trustCA))
	template := specOf[gateway.HTTPRouteSpec]("parentRefs: [{name: gw}], rules: [" + pathTo("/", "name: a, port: 80") + "]")
	numberedRoute := func(i int) *gateway.HTTPRoute {
		r := &gateway.HTTPRoute{ObjectMeta: metav1.ObjectMeta{Namespace: "infra", Name: fmt.Sprint("r", i)}, Spec: *template.DeepCopy()}
		if shareHost {
			r.Spec.Rules[0].Matches[0].Path.Value = new(fmt.Sprint("/", i))
		} else {
			r.Spec.Hostnames = []gateway.Hostname{gateway.Hostname(fmt.Sprint("h", i, ".com"))}
		}
		return r
	}
	var batch Batch
	for i := range routes {
		batch.Objects = append(batch.Objects, numberedRoute(i))
	}
	w.Cluster().Apply(batch)
	extra := numberedRoute(routes)
	return w, func() {
		w.Cluster().Set(extra)
		w.Cluster().Delete(keyOf(traffic.HTTPRoute, extra.Namespace, extra.Name))
	}
}

func TestANewRouteCostsTheSameAmongFewAndAmongMany(t *testing.T) {
	for _, shareHost := range []bool{false, true} {
		_, amongFew := crowded(30, shareHost)
		_, amongMany := crowded(3000, shareHost)
		if few, many := testing.AllocsPerRun(20, amongFew), testing.AllocsPerRun(20, amongMany); many > few*1.1 {
			t.Errorf("one host: %t; expected about %.0f allocations among 3,000 routes, found %.0f", shareHost, few, many)
		}
	}
}

func TestUnchangedHostsKeepTheirPointers(t *testing.T) {
	w, _ := crowded(30, false)
	hosts := func() []*ingress.Host { return w.gateway().Port(80).Listeners[0].Hosts }
	before := hosts()
	w.put(httpRoute("new", "name: gw", "hostnames: [new.com], "+toA), gatewayWith(openHTTP, plainTCP), grant("g", "HTTPRoute", "web", "Service", ""))
	w.Cluster().SetService(nameOf("a"), &Service{Ports: twoPorts.Ports[:1]})
	if len(hosts()) != 31 || !slices.Equal(hosts()[:30], before) {
		t.Error("expected one more host, and the same others")
	}
}

// BenchmarkNewRoute adds a route and removes it.
func BenchmarkNewRoute(b *testing.B) {
	for _, shareHost := range []bool{false, true} {
		for _, routes := range []int{30, 3000} {
			b.Run(fmt.Sprintf("oneHost=%t/routes=%d", shareHost, routes), func(b *testing.B) {
				_, change := crowded(routes, shareHost)
				for b.Loop() {
					change()
				}
			})
		}
	}
}

// isWoken consumes the watcher's signal, and reports whether there was one.
func isWoken(w *StatusWatcher) bool {
	select {
	case <-w.Changed():
		return true
	default:
		return false
	}
}
