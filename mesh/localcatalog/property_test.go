package localcatalog

import (
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
)

// The values are few, so that they often meet.
var (
	serviceNames = []string{"shop/a", "shop/b", "other/a"}
	podNames     = []string{"shop/p", "shop/q", "other/p"}
	podAddresses = []string{"10.0.0.1", "10.0.0.2", "10.1.0.1"}
	namespaces   = []string{"shop", "other"}
)

const externalAddress = "192.0.2.1"

func clusterIPOf(name string) string { return fmt.Sprint("10.96.0.", slices.Index(serviceNames, name)) }

// model is what the setters were told.
type model struct {
	services map[string]Service
	pods     map[string]Pod
	objects  Objects
}

func pick[T any](t *rapid.T, from ...T) T { return rapid.SampledFrom(from).Draw(t, "choice") }

func someLabels(t *rapid.T) map[string]string {
	return pick(t, nil, map[string]string{"app": "web"}, map[string]string{"app": "web", "version": "2"})
}

func drawService(t *rapid.T, name string) Service {
	s := aService(name, clusterIPOf(name))
	s.Selector, s.NodeChooses, s.Imports = someLabels(t), pick(t, false, false, true), pick(t, "", "", "", "a")
	s.External, s.Addresses = pick(t, nil, addresses(externalAddress)), pick(t, s.Addresses, s.Addresses, nil)
	s.Ports = append(s.Ports, pick(t, nil, []Port{{Name: "admin", Number: 90, TargetName: "admin"}})...)
	for range pick(t, 0, 1, 2, 3) {
		e := endpoint(pick(t, podAddresses...), pick(t, Ready, Ready, Terminating, NotReady))
		e.Ports["admin"], e.Pod = pick[uint16](t, 0, 9090), pick(t, "", "", pick(t, podNames...))
		s.Endpoints = append(s.Endpoints, e)
	}
	return s
}

func drawPod(t *rapid.T, name string) Pod {
	p := aPod(name, pick(t, "", "x", "y"), pick(t, nil, []string{pick(t, podAddresses...)})...)
	p.Labels, p.Terminating, p.HostNetwork = someLabels(t), pick(t, false, true), pick(t, false, false, false, true)
	p.Ports, p.Excluded = pick(t, nil, []ContainerPort{{"admin", 9090}}), pick(t, nil, []uint16{9090})
	return p
}

func drawObjects(t *rapid.T, old Objects) Objects {
	next := Objects{Traffic: slices.DeleteFunc(slices.Clone(old.Traffic), func(*traffic.Object) bool { return pick(t, false, false, true) })}
	to := backend(pick(t, serviceNames...), 1)
	to.Import = pick(t, false, false, true)
	grant := traffic.Grant{From: []traffic.GrantFrom{{Kind: traffic.HTTPRoute, Namespace: pick(t, namespaces...)}}, To: []traffic.GrantTo{{}}}
	name := pick(t, namespaces...) + "/" + pick(t, "x", "y")
	added := pick(t,
		route(name, pick(t, serviceNames...), to),
		route(name, pick(t, serviceNames...), to),
		inCluster(traffic.ReferenceGrant, name, grant),
		inCluster(traffic.TrafficPolicy, name, timeoutFor("a")),
		inCluster(traffic.TelemetryPolicy, name, map[string]any{"accessLog": struct{}{}}),
	)
	next.Traffic = append(slices.DeleteFunc(next.Traffic, func(o *traffic.Object) bool { return o.Origin == added.Origin }), added)
	next.MTLS = pick(t, nil, map[catalog.ServiceName]access.MTLS{named("shop/a"): {Ports: []string{"admin"}}})
	next.Egress = pick(t, nil, map[string]sidecar.Egress{"shop": {Enforced: &sidecar.EgressRules{}}})
	return next
}

func drawRecords(t *rapid.T) []catalog.Record {
	all := []catalog.Record{
		exported("west-2", "shop/a", pick(t, false, true), federatedEndpoint(pick(t, podAddresses...), pick(t, "", "z"))),
		exported(cluster, "shop/b", false),
		byAdmin("httproute", "shop/a", routeSpec("shop/a", backend("shop/b", 1))),
		byAdmin("trafficpolicy", "shop/p", timeoutFor("b")),
		byAdmin("mtls", "shop/a", catalog.MTLS{}),
	}
	all[1].Set.Identities = []string{"shop/declared"}
	return slices.DeleteFunc(all, func(catalog.Record) bool { return pick(t, false, true) })
}

// results is everything that a reader can see.
type results struct {
	conditions *catalog.Conditions
	ranges     []netip.Prefix
	statuses   []traffic.Status
	services   map[catalog.ServiceName][]*catalog.Service
	addresses  map[netip.Addr][]sidecar.Destination
	pods       map[sidecar.PodName]*sidecar.Pod
	egress     map[string]sidecar.Egress
}

func read(c *Catalog) results {
	r := results{
		conditions: c.Conditions(),
		ranges:     c.Ranges(),
		statuses:   c.TrafficStatuses(),
		services:   map[catalog.ServiceName][]*catalog.Service{},
		addresses:  map[netip.Addr][]sidecar.Destination{},
		pods:       map[sidecar.PodName]*sidecar.Pod{},
		egress:     map[string]sidecar.Egress{},
	}
	all := append(addresses(podAddresses...), netip.MustParseAddr(externalAddress))
	for _, name := range serviceNames {
		all = append(all, netip.MustParseAddr(clusterIPOf(name)))
	}
	for _, namespace := range namespaces {
		r.egress[namespace] = c.Egress(namespace)
		for _, name := range serviceNames {
			r.services[named(name)] = append(r.services[named(name)], c.Service(named(name), namespace))
		}
		for _, address := range all {
			for _, port := range []uint16{80, 90, 9090} {
				r.addresses[address] = append(r.addresses[address], c.Destination(netip.AddrPortFrom(address, port), namespace))
			}
		}
	}
	for _, name := range podNames {
		r.pods[sidecar.PodName(named(name))] = c.Pod(named(name).Namespace, named(name).Name)
	}
	return r
}

func (m *model) change(t *rapid.T, w *world) {
	service, pod := pick(t, serviceNames...), pick(t, podNames...)
	switch pick(t, "service", "service", "pod", "pod", "objects", "objects", "federation", "no service", "no pod") {
	case "service":
		m.services[service] = drawService(t, service)
		w.SetService(m.services[service])
	case "pod":
		m.pods[pod] = drawPod(t, pod)
		w.SetPod(m.pods[pod])
	case "objects":
		m.objects = drawObjects(t, m.objects)
		w.SetObjects(m.objects)
	case "federation":
		w.federate(drawRecords(t)...)
	case "no service":
		delete(m.services, service)
		w.DeleteService(named(service))
	case "no pod":
		delete(m.pods, pod)
		w.DeletePod(sidecar.PodName(named(pod)))
	}
}

// build returns a catalog that computes everything at once.
func (m *model) build(federation *catalog.Catalog) *Catalog {
	c := New(Config{Region: region, Cluster: cluster, Federation: federation})
	for _, s := range m.services {
		c.SetService(s)
	}
	for _, p := range m.pods {
		c.SetPod(p)
	}
	c.SetObjects(m.objects)
	c.SetReady()
	return c
}

// kubeProxy is the reference: it returns the endpoints of a port in the form of [resolved].
func (m *model) kubeProxy(s Service, port Port) (chosen []string) {
	for _, state := range []State{Ready, Terminating} {
		for _, e := range s.Endpoints {
			if e.State != state || e.Ports[port.Name] == 0 || e.Pod != "" && !slices.Contains(m.pods[e.Pod].Addresses, e.Address) {
				continue
			}
			at := netip.AddrPortFrom(e.Address, e.Ports[port.Name])
			p := m.owner(e.Address)
			if p.Sidecar && p.Namespace == s.Name.Namespace && !slices.Contains(p.Excluded, at.Port()) {
				chosen = append(chosen, p.Account+"@"+at.String())
			} else {
				chosen = append(chosen, at.String())
			}
		}
		if len(chosen) > 0 {
			break
		}
	}
	return sortedOnce(chosen)
}

func (m *model) owner(address netip.Addr) (owner Pod) {
	for _, terminating := range []bool{true, false} {
		for _, name := range slices.Sorted(maps.Keys(m.pods)) {
			if p := m.pods[name]; p.Terminating == terminating && !p.HostNetwork && slices.Contains(p.Addresses, address) {
				owner = p
			}
		}
	}
	return owner
}

func (m *model) checkEndpoints(t *rapid.T, w *world) {
	for _, s := range m.services {
		for _, port := range s.Ports {
			view := w.Service(s.Name, "")
			if s.Imports != "" || view.Traffic != nil {
				continue
			}
			if got, want := resolved(view, port.Number, w.Conditions()), m.kubeProxy(s, port); !slices.Equal(got, want) {
				t.Fatalf("%s:%d leads to %v, want %v", s.Name, port.Number, got, want)
			}
		}
	}
}

func expectListed[K comparable, V any](t *rapid.T, before, after map[K]V, listed []K, exactly bool) {
	for k := range after {
		changed := !reflect.DeepEqual(before[k], after[k])
		if changed != slices.Contains(listed, k) && (changed || exactly) {
			t.Fatalf("%v: changed is %t, and the reported changes are %v", k, changed, listed)
		}
	}
}

func TestEverySequenceOfChangesGivesTheResultOfOneBuildAndIsReported(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, m := newWorld(), &model{services: map[string]Service{}, pods: map[string]Pod{}}
		before := read(w.Catalog)
		w.Take()
		for i := range 20 {
			m.change(t, w)
			// One build cannot know the peers that have left, so they must be forgotten first.
			w.update(func() { w.peers.Expire(time.Now().Add(time.Duration(i+1) * sidecar.RememberPeersFor)) })
			after, changes := read(w.Catalog), w.Take()
			if want := read(m.build(w.federation)); !reflect.DeepEqual(after, want) {
				t.Fatalf("got\n%+v\nwant\n%+v", after, want)
			}
			m.checkEndpoints(t, w)
			for address, destinations := range after.addresses {
				known := slices.ContainsFunc(destinations, func(d sidecar.Destination) bool { return d.Kind != sidecar.Outside })
				if known && !slices.ContainsFunc(after.ranges, func(p netip.Prefix) bool { return p.Contains(address) }) {
					t.Fatalf("%s is not in %v", address, after.ranges)
				}
			}
			if all := before.conditions != after.conditions || !slices.Equal(before.ranges, after.ranges); all != changes.All {
				t.Fatalf("All is %t", changes.All)
			}
			if !changes.All {
				expectListed(t, before.services, after.services, changes.Services, false)
				expectListed(t, before.addresses, after.addresses, changes.Addresses, false)
				expectListed(t, before.pods, after.pods, changes.Pods, true)
				expectListed(t, before.egress, after.egress, changes.Egress, true)
			}
			before = after
		}
	})
}
