package machinecatalog

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/maintenance"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/dataplane/sidecar"
)

const key = 7

// world is a region whose changes reach the index as they do in a replica.
type world struct {
	*testing.T
	*Catalog
	watch   *catalog.Watch
	records map[catalog.RecordKey]catalog.Record
	writes  uint64
}

func newWorld(t *testing.T) *world {
	federation := catalog.New("west", "west")
	w := &world{T: t, Catalog: New(federation), watch: federation.Watch(), records: map[catalog.RecordKey]catalog.Record{}}
	t.Cleanup(w.watch.Close)
	w.put(catalog.Record{Region: &catalog.Region{Name: "west", Epoch: 1, Clusters: []string{"w1"}}}, catalog.Record{Cluster: &catalog.Cluster{Name: "w1"}})
	return w
}

func (w *world) put(records ...catalog.Record) sidecar.Changes {
	w.Helper()
	for _, r := range records {
		w.records[r.Key()] = r
	}
	w.writes++
	all := catalog.Snapshot{Region: "west", Version: catalog.Version{Epoch: 1, Seq: w.writes}, Records: slices.Collect(maps.Values(w.records))}
	if err := w.federation.Reset(all, time.Now()); err != nil {
		w.Fatal(err)
	}
	return w.Apply(w.watch.Take())
}

func (w *world) remove(r catalog.Record) sidecar.Changes {
	delete(w.records, r.Key())
	return w.put()
}

func (w *world) machine(service string, ports ...catalog.Port) *Machine {
	return w.Machine(&sidecar.Machine{Service: service, Ports: ports, Key: key}, "shop", "web")
}

func shop(name string) catalog.ServiceName { return catalog.ServiceName{Namespace: "shop", Name: name} }

func port(name string, number uint16) catalog.Port {
	return catalog.Port{Name: name, Protocol: catalog.TCP, Number: number}
}

// service has the port http, 80, and one endpoint. account is that of its sidecar.
func service(name, address, account string) catalog.Record {
	endpoint := catalog.Endpoint{ID: "a", Address: netip.MustParseAddr(address), Weight: 1, Health: catalog.Healthy, Sidecar: account}
	return catalog.Record{Set: &catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: "w1", Service: shop(name)}, Source: "file", CreatedAt: time.Unix(100, 0),
		Ports: []catalog.Port{port("http", 80)}, Endpoints: []catalog.Endpoint{endpoint},
	}}
}

func object(kind catalog.ObjectKind, name, spec string) catalog.Record {
	return catalog.Record{Object: &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: kind, Name: name}, Spec: json.RawMessage(spec),
		Version: catalog.ObjectVersion{Generation: 1, Region: "west"},
	}}
}

// A running program keeps its addresses while the replicas are upgraded, so this value must never change.
func TestEveryReplicaAndReleaseComputesTheSameAddress(t *testing.T) {
	w := newWorld(t)
	w.put(service("web", "10.0.0.1", ""))
	address, _ := w.Resolve(shop("web"), key)
	if want := netip.MustParseAddr("127.149.36.144"); address != want {
		t.Errorf("found %s, want %s", address, want)
	}
	if other, _ := w.Resolve(shop("web"), key+1); other == address {
		t.Error("the address does not depend on the key")
	}
	second := New(w.federation).Machine(&sidecar.Machine{Key: key}, "other", "client")
	want := sidecar.Destination{Kind: sidecar.FederatedService, Service: shop("web"), Port: 80}
	if got := second.Destination(netip.AddrPortFrom(address, 80), ""); !reflect.DeepEqual(got, want) {
		t.Errorf("another replica finds %+v", got)
	}
}

func collidingNames() (a, b string) {
	factor, seen := multiplier(key, 0), map[uint32]string{}
	for i := 0; ; i++ {
		name := fmt.Sprint("s", i)
		h := hash(factor, digest(shop(name)))
		if seen[h] != "" {
			return max(seen[h], name), min(seen[h], name)
		}
		seen[h] = name
	}
}

func TestANewServiceCannotTakeTheAddressOfAnOlderOne(t *testing.T) {
	w := newWorld(t)
	older, newer := collidingNames()
	w.put(service(older, "10.0.0.1", ""))
	held, _ := w.Resolve(shop(older), key)
	second := service(newer, "10.0.0.2", "")
	second.Set.CreatedAt = time.Unix(200, 0)
	w.put(second)

	owner := func(address netip.Addr) string {
		return w.machine("").Destination(netip.AddrPortFrom(address, 80), "").Service.Name
	}
	if owner(held) != older {
		t.Errorf("the address of %s leads to %s", older, owner(held))
	}
	for _, name := range []string{older, newer} {
		if address, _ := w.Resolve(shop(name), key); address == held || owner(address) != name {
			t.Errorf("%s resolves to %s, which leads to %q; %s is contested", name, address, owner(address), held)
		}
	}
}

func TestAnAddressIsClosedWhileItsServiceIsMissing(t *testing.T) {
	w, web := newWorld(t), service("web", "10.0.0.1", "")
	w.put(service("other", "10.0.0.2", ""), web, service("z", "10.0.0.3", ""))
	address, _ := w.Resolve(shop("web"), key)
	w.remove(web)
	if got := w.machine("").Destination(netip.AddrPortFrom(address, 80), ""); got.Kind != sidecar.FederatedService || got.Service.Name != "" {
		t.Errorf("found %+v", got)
	}
	if _, exists := w.Resolve(shop("web"), key); exists {
		t.Error("it still exists")
	}
	if changes := w.put(web); !slices.Contains(changes.Addresses, sidecar.VirtualNetwork().Addr()) {
		t.Errorf("its return changes only %+v", changes)
	}
}

func TestEndpointsAreDialedDirectly(t *testing.T) {
	w := newWorld(t)
	headless, udp, meshed := service("headless", "10.0.1.1", ""), service("udp", "10.0.2.1", ""), service("meshed", "10.0.3.1", "web")
	headless.Set.Headless = true
	udp.Set.Ports = append(udp.Set.Ports, catalog.Port{Name: "quic", Protocol: catalog.UDP, Number: 80})
	meshed.Set.Endpoints[0].Ports = map[string]uint16{"http": 8080}
	w.put(headless, udp, meshed, service("plain", "10.0.4.1", ""))
	for _, name := range []string{"headless", "udp"} {
		if address, exists := w.Resolve(shop(name), key); address.IsValid() || !exists {
			t.Errorf("%s has the address %s, and exists: %t", name, address, exists)
		}
	}
	m := w.machine("meshed")
	for at, want := range map[string]sidecar.Destination{
		"10.0.1.1:80":   {Kind: sidecar.Direct},
		"10.0.2.1:80":   {Kind: sidecar.Direct},
		"10.0.3.1:8080": {Kind: sidecar.Direct, Servers: []string{"shop/web"}},
		"10.0.3.1:22":   {},
		"10.0.4.1:80":   {},
	} {
		if got := m.Destination(netip.MustParseAddrPort(at), ""); !reflect.DeepEqual(got, want) {
			t.Errorf("%s is %+v, want %+v", at, got, want)
		}
	}
	if got, want := fmt.Sprint(m.Ranges()), "[10.0.1.0/24 10.0.2.0/24 10.0.3.0/24 127.128.0.0/9]"; got != want {
		t.Errorf("the ranges are %s, want %s", got, want)
	}
	at := netip.MustParseAddrPort("10.0.3.1:8080")
	if !m.Serves(at) || w.machine("plain").Serves(at) || w.Machine(m.declared, "shop", "other").Serves(at) {
		t.Error("only the registered service and identity may report for an endpoint")
	}

	w.remove(meshed)
	changes := w.Expire(time.Now().Add(sidecar.RememberPeersFor))
	if !slices.Equal(changes.Addresses, []netip.Addr{at.Addr()}) || !slices.Contains(changes.Pods, sidecar.EveryMachine()) {
		t.Errorf("the removal changes %+v", changes)
	}
	if got := m.Destination(at, ""); got.Kind != sidecar.Outside || len(m.Ranges()) != 3 {
		t.Errorf("it is still %+v, in %s", got, m.Ranges())
	}
}

func TestAnEndpointNeedsMTLSWhileItsProgramMayStillRun(t *testing.T) {
	web, at := service("web", "10.0.0.1", "web"), netip.MustParseAddrPort("10.0.0.1:80")
	web.Set.Endpoints[0].Origin = "machine"
	copied := service("copy", "10.0.0.1", "")
	foreign := service("copy", "10.0.0.1", "")
	foreign.Set.Service.Namespace = "other"
	inMaintenance := object(maintenance.StoredAs, "m", `{"cluster": "w1", "endpoint": "10.0.0.1", "reason": "test"}`)
	for name, c := range map[string]struct {
		play      func(*world)
		encrypted bool
	}{
		"it is withdrawn":              {func(w *world) { w.remove(web) }, true},
		"it was withdrawn long ago":    {func(w *world) { w.remove(web); w.wait() }, false},
		"it has returned":              {func(w *world) { w.remove(web); w.put(web); w.wait() }, true},
		"it is in maintenance":         {func(w *world) { w.put(inMaintenance); w.wait() }, true},
		"it has lost its sidecar":      {func(w *world) { w.put(service("web", "10.0.0.1", "")) }, false},
		"another program has the port": {func(w *world) { w.remove(web); w.put(copied) }, false},
		"another namespace lists it":   {func(w *world) { w.remove(web); w.put(foreign) }, true},
		"another service had listed it": {func(w *world) {
			w.put(copied)
			w.remove(web)
			w.put(service("copy", "10.0.0.1", ""))
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.put(web)
			c.play(w)
			m := w.machine("") // the first one at this replica
			covered := slices.ContainsFunc(m.Ranges(), func(p netip.Prefix) bool { return p.Contains(at.Addr()) })
			if got := m.Destination(at, ""); slices.Equal(got.Servers, []string{"shop/web"}) != c.encrypted || covered != c.encrypted {
				t.Errorf("it is %+v, in %v", got, m.Ranges())
			}
		})
	}
}

func (w *world) wait() { w.Expire(time.Now().Add(sidecar.RememberPeersFor)) }

func TestThePoliciesOfAServicesOnlyPortGovernAMachinesOnlyPort(t *testing.T) {
	want := []serverport.Use{{Service: shop("web"), Port: port("http", 80)}}
	for _, name := range []string{"http", "web", ""} {
		w, web := newWorld(t), service("web", "10.0.0.1", "web")
		w.put(web)
		m := w.machine("web", port(name, 8080))
		if got := m.Pod("", "").Port(8080).Uses; !slices.Equal(got, want) {
			t.Errorf("the port %q has %+v", name, got)
		}
		w.remove(web)
		if got := m.Pod("", "").Port(8080).Uses; !slices.Equal(got, want) {
			t.Errorf("while the last endpoint drains, the port %q has %+v", name, got)
		}
	}
}

func TestAnotherEndpointChangesNoListeners(t *testing.T) {
	w := newWorld(t)
	w.put(service("web", "10.0.0.1", "web"))
	w.machine("web")
	if changes := w.put(service("web", "10.0.0.2", "web")); len(changes.Pods) > 0 || len(changes.Addresses) != 1 {
		t.Errorf("found %+v", changes)
	}
}

func TestPoliciesGovernAPortBeforeAndAfterItsRegistration(t *testing.T) {
	w := newWorld(t)
	m := w.machine("web", port("http", 8080))
	governs := func(want ...serverport.Use) {
		t.Helper()
		if got := m.Pod("", "").Port(8080).Uses; !slices.Equal(got, want) {
			t.Errorf("found %+v, want %+v", got, want)
		}
	}
	governs(serverport.Use{Service: shop("web"), Port: port("http", 8080)})
	changes := w.put(service("web", "10.0.0.1", "web"))
	if !slices.Contains(changes.Pods, m.Pod("", "").PodName) {
		t.Errorf("the new service changes only %+v", changes)
	}
	governs(serverport.Use{Service: shop("web"), Port: port("http", 80)})

	changes = w.put(object(catalog.KindMTLS, "shop/web", "{}"))
	if !slices.Contains(changes.Pods, sidecar.EveryMachine()) || m.Conditions().MTLS["shop/web"] == nil {
		t.Errorf("the policy changes only %+v", changes)
	}
	stranger := w.Machine(m.declared, "other", "web")
	if uses := stranger.Pod("", "").Port(8080).Uses; len(uses) != 1 || uses[0].Service.Namespace != "other" {
		t.Errorf("a machine of another namespace gets %+v", uses)
	}
}

func TestEgressPoliciesApplyToTheirNamespace(t *testing.T) {
	w := newWorld(t)
	m, allowed := w.machine(""), netip.MustParseAddrPort("192.0.2.1:443")
	policy := object("egresspolicy", "shop/p", `{"allow": [{"networks": ["192.0.2.0/24"]}]}`)
	if changes := w.put(policy); !slices.Contains(changes.Egress, "shop") {
		t.Errorf("the policy changes only %+v", changes)
	}
	rules := m.Egress("shop").Enforced
	if !rules.Allows(allowed) || rules.Allows(netip.MustParseAddrPort("198.51.100.1:443")) || m.Egress("other").Enforced != nil {
		t.Errorf("found %+v", rules)
	}
	w.put(object("egresspolicy", "shop/p", `{"allow": [{"networks": ["192.0.2.0/24"], "onlyOnMondays": true}]}`))
	if m.Egress("shop").Enforced.Allows(allowed) {
		t.Error("a policy of a later release must allow nothing")
	}
	if changes := w.remove(policy); !slices.Contains(changes.Egress, "shop") || m.Egress("shop").Enforced != nil {
		t.Errorf("its removal changes only %+v", changes)
	}
}

func TestAReplicaWithoutMachinesIndexesNothing(t *testing.T) {
	w := newWorld(t)
	if changes := w.put(service("web", "10.0.0.1", "web")); !reflect.DeepEqual(changes, sidecar.Changes{}) || len(w.names.names) > 0 {
		t.Errorf("found %+v", changes)
	}
}

func TestForOneCallAnswersAsTheWholeIndexDoes(t *testing.T) {
	const route = `{"parents": [{"service": {"namespace": "shop", "name": "parent"}}],
		"rules": [{"backends": [{"service": {"namespace": "shop", "name": "web"}, "weight": 1}]}]}`
	w := newWorld(t)
	w.put(service("web", "10.0.0.1", "web"), service("parent", "10.0.0.2", ""), service("other", "10.0.0.3", "other"),
		object("httproute", "shop/r", route), object("egresspolicy", "shop/p", `{"allow": [{"networks": ["192.0.2.0/24"]}]}`))
	at := netip.MustParseAddrPort("10.0.0.1:80")
	whole, partial := w.machine("web", port("http", 80)), ForOneCall(w.federation, at.Addr())
	answersOf := func(m *Machine) []any { return []any{m.Destination(at, ""), m.Pod("", ""), m.Egress("shop")} }
	if got, want := answersOf(partial.Machine(whole.declared, "shop", "web")), answersOf(whole); !reflect.DeepEqual(got, want) {
		t.Errorf("found %+v, want %+v", got, want)
	}
	if len(whole.Pod("", "").Port(80).Uses) != 2 || len(partial.endpoints.byService) != 2 {
		t.Errorf("expected an index of only the service and the parent of its route, found %v", partial.endpoints.byService)
	}
}
