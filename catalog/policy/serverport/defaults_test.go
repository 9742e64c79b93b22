package serverport

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
)

var web = catalog.ServiceName{Namespace: "shop", Name: "web"}

// twoRegions is the catalog of a replica in east.
type twoRegions struct {
	*testing.T
	*catalog.Catalog
}

func newTwoRegions(t *testing.T, federationPolicy string) twoRegions {
	f := twoRegions{t, catalog.New("east", "east")}
	for _, region := range []string{"west", "east"} {
		records := []catalog.Record{{Cluster: &catalog.Cluster{Name: region + "-1"}}}
		if err := f.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	f.write(federationPolicy)
	return f
}

func (f twoRegions) put(region string, r catalog.Record) {
	version := f.Version(region)
	version.Seq++
	if err := f.Apply(catalog.Delta{Region: region, Version: version, Upserts: []catalog.Record{r}}, time.Now()); err != nil {
		f.Fatal(err)
	}
}

// write replaces the FederationPolicy, or deletes it.
func (f twoRegions) write(spec string) {
	f.put("east", catalog.Record{Object: &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: "federationpolicy", Name: "all"},
		Version:   catalog.ObjectVersion{Generation: f.Version("east").Seq, HLC: int64(f.Version("east").Seq), Region: "east"},
		Spec:      []byte(spec),
		Deleted:   spec == "",
	}})
}

// export gives shop/web the ports 80 and 81 in a region, and an endpoint at 10.0.0.1.
func (f twoRegions) export(region, sidecar string, identities ...string) {
	f.put(region, catalog.Record{Set: &catalog.EndpointSet{
		SetKey:     catalog.SetKey{Cluster: region + "-1", Service: web},
		Identities: identities,
		Ports:      []catalog.Port{{Name: "a", Protocol: catalog.TCP, Number: 80}, {Name: "b", Protocol: catalog.TCP, Number: 81}},
		Endpoints:  []catalog.Endpoint{{ID: "a", Address: netip.MustParseAddr("10.0.0.1"), Weight: 1, Sidecar: sidecar}},
	}})
}

// expect compares the ports on which gRPC clients use mTLS, and those on which the servers in each region are strict.
func (f twoRegions) expect(want string) {
	f.Helper()
	s := f.Service(web)
	all := &Federation{Services: f.Services(), Conditions: f.Conditions(), TrustDomain: domain, Running: func() Running { return nil }}
	strict := map[string][]uint16{}
	for _, p := range s.Ports {
		if MTLSOf(all.Conditions, s).Covers(p) {
			strict["clients"] = append(strict["clients"], p.Number)
		}
		for pool := range Pools(s, p) {
			e := slices.Collect(pool.Endpoints())[0]
			if e.Sidecar && all.OfPool(pool).Strict() || !e.Sidecar && all.At(e)[0].Strict() {
				strict[pool.Region] = append(strict[pool.Region], p.Number)
			}
		}
	}
	if found := fmt.Sprint(strict); found != want {
		f.Errorf("expected %s, found %s", want, found)
	}
}

const inWest = `{"regions": ["west"], "mtls": {"mode": "Strict", "exempt": [{"ports": [81]}]}}`

func TestSidecarsBecomeStrictInTheirRegionAndOtherClientsFollowTheLast(t *testing.T) {
	f := newTwoRegions(t, inWest)
	before := f.Conditions().MTLS
	f.export("west", "web")
	f.expect("map[clients:[80] west:[80]]")
	f.export("east", "web")
	f.expect("map[west:[80]]")
	f.write(`{"mtls": {"mode": "Strict"}}`)
	f.expect("map[clients:[80 81] east:[80 81] west:[80 81]]")
	if len(before)+len(f.Conditions().MTLS) > 0 {
		t.Error("a service of sidecars has changed the conditions, which rebuilds every other one")
	}
}

func TestAServerWithoutASidecarSwitchesItsPortInAllRegions(t *testing.T) {
	f := newTwoRegions(t, inWest)
	f.export("east", "web")
	f.expect("map[]")
	watch := f.Watch()
	defer watch.Close()
	watch.Take()
	f.export("west", "", "shop/web")
	f.expect("map[clients:[80] east:[80] west:[80]]")
	if !watch.Take().Conditions {
		t.Error("the watchers were not told of the new policy")
	}
	f.write("")
	f.expect("map[]")
}

func TestAServerIsGovernedBeforeItsServiceExists(t *testing.T) {
	f := newTwoRegions(t, `{"exceptNamespaces": ["legacy"], "mtls": {"mode": "Strict"}, "access": {"defaultDeny": true}}`)
	cond := f.Conditions()
	x := &Index{TrustDomain: domain, Region: "east", Conditions: cond}
	for namespace, governed := range map[string]bool{"shop": true, "legacy": false} {
		for kind, port := range map[string]Port{
			"xDS server": x.At(prefix+"ns/"+namespace+"/sa/new", netip.MustParseAddrPort("10.0.0.9:80")),
			"sidecar":    OfSidecar(namespace, 0, nil, cond, domain, "east-1"),
		} {
			if port.Strict() != governed || port.AllowsNoWorkload() != governed || port.Decide(access.Request{}).Allowed == governed {
				t.Errorf("the %s in %s: expected governed to be %t, found %+v", kind, namespace, governed, port.Policy())
			}
		}
	}
}
