package localcatalog

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/locality"
)

const region, cluster = "west", "west-1"

func named(written string) catalog.ServiceName {
	namespace, name, _ := strings.Cut(written, "/")
	return catalog.ServiceName{Namespace: namespace, Name: name}
}

func addresses(written ...string) (all []netip.Addr) {
	for _, text := range written {
		all = append(all, netip.MustParseAddr(text))
	}
	return all
}

// world is a ready catalog with its federation.
type world struct {
	*Catalog
	federation *catalog.Catalog
	watch      *catalog.Watch
	seq        uint64
}

func newWorld() *world {
	w := &world{federation: catalog.New(region, region)}
	w.watch = w.federation.Watch()
	w.Catalog = New(Config{Region: region, Cluster: cluster, Federation: w.federation})
	w.federate()
	w.SetReady()
	return w
}

// federate replaces the records of the federation, which has a second cluster in the same region.
func (w *world) federate(records ...catalog.Record) {
	w.seq++
	clusters := []catalog.Record{{Cluster: &catalog.Cluster{Name: cluster}}, {Cluster: &catalog.Cluster{Name: "west-2"}}}
	snapshot := catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: w.seq}, Records: slices.Concat(clusters, records)}
	if err := w.federation.Reset(snapshot, time.Now()); err != nil {
		panic(err)
	}
	w.catchUp()
}

// catchUp does one round of [Catalog.Run].
func (w *world) catchUp() { w.update(func() { w.follow(w.watch.Take()) }) }

func exported(from, name string, headless bool, endpoints ...catalog.Endpoint) catalog.Record {
	return catalog.Record{Set: &catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: from, Service: named(name)}, Source: "kube", Headless: headless,
		Ports: []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: 80}}, Endpoints: endpoints,
	}}
}

func federatedEndpoint(address, account string) catalog.Endpoint {
	return catalog.Endpoint{ID: address, Address: netip.MustParseAddr(address), Weight: 1, Health: catalog.Healthy, Sidecar: account}
}

func byAdmin(kind, name string, spec any) catalog.Record {
	data, _ := json.Marshal(spec)
	key := catalog.ObjectKey{Kind: catalog.ObjectKind(kind), Name: name}
	version := catalog.ObjectVersion{Generation: 1, HLC: 1, Region: region}
	return catalog.Record{Object: &catalog.Object{ObjectKey: key, Version: version, Spec: data}}
}

func inCluster[T any](kind traffic.Kind, name string, spec T) *traffic.Object {
	data, _ := json.Marshal(traffic.FromCluster[T]{Spec: spec})
	o := traffic.Decode(traffic.Stored{Kind: kind.StoredFromClusterAs(), Name: cluster + "/" + name, Spec: data})
	if o.Invalid != "" {
		panic(o.Invalid)
	}
	return o
}

func backend(name string, weight uint32) traffic.Backend {
	return traffic.Backend{Service: traffic.Name(named(name)), Port: 80, Weight: weight}
}

func routeSpec(parent string, backends ...traffic.Backend) traffic.Route {
	return traffic.Route{
		Parents: []traffic.Parent{{Service: traffic.Name(named(parent)), Port: 80}},
		Rules:   []traffic.RouteRule{{Action: traffic.Action{Backends: backends}}},
	}
}

func route(name, parent string, backends ...traffic.Backend) *traffic.Object {
	return inCluster(traffic.HTTPRoute, name, routeSpec(parent, backends...))
}

func timeoutFor(service string) json.RawMessage {
	return fmt.Appendf(nil, `{"targetRefs": [{"kind": "Service", "name": %q}], "timeouts": {"request": "1s"}}`, service)
}

// aPod returns a pod with the label app=web. It has a sidecar unless account is empty.
func aPod(name, account string, at ...string) Pod {
	return Pod{
		PodName: sidecar.PodName(named(name)), UID: name, Account: account, Sidecar: account != "",
		Addresses: addresses(at...), Labels: map[string]string{"app": "web"},
	}
}

// aService returns a Service whose port 80 leads to port 8080.
func aService(name, clusterIP string, endpoints ...Endpoint) Service {
	return Service{Name: named(name), Addresses: addresses(clusterIP), Ports: []Port{{Name: "http", Number: 80, Target: 8080}}, Endpoints: endpoints}
}

func endpoint(address string, state State) Endpoint {
	return Endpoint{Address: netip.MustParseAddr(address), Ports: map[string]uint16{"http": 8080}, State: state}
}

// call describes what a sidecar in a namespace does with a connection.
func (w *world) call(at, namespace string) string {
	d := w.Destination(netip.MustParseAddrPort(at), namespace)
	switch d.Kind {
	case sidecar.Direct:
		return fmt.Sprint("direct ", d.Servers)
	case sidecar.FederatedService:
		return "federated " + d.Service.String()
	case sidecar.LocalService:
		return fmt.Sprint("balanced ", resolved(w.Service(d.Service, d.Consumer), d.Port, w.Conditions()))
	}
	return "outside"
}

// resolved returns the endpoints that get the connections to a port, each as ADDRESS:PORT or ACCOUNT@ADDRESS:PORT.
func resolved(s *catalog.Service, port uint16, cond *catalog.Conditions) (all []string) {
	offered := s.Offering(s.TCPPort(port), nil, "example.org")
	in := locality.Input{Service: offered, Conditions: cond, Port: port, Client: catalog.Locality{Region: region}}
	if rules := s.Traffic.RulesFor(port, cluster); len(rules) > 0 && !rules[0].Default {
		in.Backends = rules[0].Backends
	}
	for _, priority := range locality.Resolve(in).Priorities {
		for _, l := range priority.Localities {
			for _, e := range l.Endpoints {
				if l.Weight > 0 && e.Weight > 0 {
					all = append(all, strings.TrimPrefix(fmt.Sprintf("%s@%s", e.Sidecar, netip.AddrPortFrom(e.Address, e.Port)), "@"))
				}
			}
		}
	}
	return sortedOnce(all)
}

// uses describes the ports of a pod with the services that govern them.
func (w *world) uses(pod string) string {
	var out []string
	for _, port := range w.Pod(named(pod).Namespace, named(pod).Name).Ports {
		line := fmt.Sprint(port.Number, ":")
		for _, use := range port.Uses {
			line += fmt.Sprintf(" %s:%d", use.Service, use.Port.Number)
		}
		out = append(out, line)
	}
	return strings.Join(out, "; ")
}
