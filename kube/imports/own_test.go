package imports

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/maintenance"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/proxyrules"
	"github.com/federator/federator/test/support/testcatalog"
)

// readsPods gives the replica its cluster's export, as if from the API server.
func (r *replica) readsPods(b catalog.Backend) {
	for i := range b.Set.Endpoints {
		b.Set.Endpoints[i].Health = b.Health[i]
	}
	r.SetOwnPods([]*catalog.EndpointSet{b.Set})
}

// west returns the export of west-1, whose pods have the addresses 10.34.0.0, 10.34.0.1 and so on.
func west(states string) catalog.Backend { return backend("west-1@us-west/a", states) }

func (s *server) expectReady(t *testing.T, when string, want ...string) {
	t.Helper()
	var got []string
	for _, slice := range s.slices(t) {
		for _, e := range slice.Endpoints {
			if *e.Conditions.Ready {
				got = append(got, e.Addresses[0])
			}
		}
	}
	slices.Sort(got)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s: ready endpoints (-want +got):\n%s", when, diff)
	}
}

// The catalog never changes here, as in a region without a leader.
func TestOwnPodsAreImportedBeforeTheRegionStoresThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		fed.export(t, west("h"))
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		writer.readsPods(west("h"))
		advance(5 * time.Second)
		writer.readsPods(west("xh"))
		advance(20 * time.Millisecond)
		api.expectReady(t, "after a roll", "10.34.0.1")

		api.clearWrites()
		fed.export(t, west("xh"))
		advance(time.Second)
		if got := api.written(); len(got) > 0 {
			t.Errorf("expected no writes once the region has caught up, found %v", got)
		}
	})
}

func TestOwnPodsSpillOverOnlyIfTheyHaveFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		fed.export(t, west("hh"), backend("east-1@us-east/a", healthy(1)))
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		writer.readsPods(west("hhuuuu"))
		advance(5 * time.Second)
		api.expectReady(t, "while new pods start", "10.34.0.0", "10.34.0.1")
		writer.readsPods(west("h?")) // Kubernetes' exports report a pod that has stopped as unknown
		advance(time.Second)
		api.expectReady(t, "after a scale-down", "10.34.0.0")
		writer.readsPods(west("hu")) // the health owner has seen the second pod become ready before this replica
		advance(time.Second)
		api.expectReady(t, "while the catalog is ahead", "10.34.0.0")
		fed.export(t, west("hu"), backend("east-1@us-east/a", healthy(1)))
		advance(time.Second)
		api.expectReady(t, "after a failure", "10.30.0.0", "10.34.0.0")
	})
}

// The Service has gained the port metrics, whose named target port only the new pod has at first.
func TestOwnPodsAreListedOnlyWithThePortsThatTheyHave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		slice := func(name, address string, ports ...catalog.Port) *discoveryv1.EndpointSlice {
			s := &discoveryv1.EndpointSlice{Endpoints: []discoveryv1.Endpoint{{Addresses: []string{address}}}}
			s.ObjectMeta = metav1.ObjectMeta{Namespace: "shop", Name: name, Labels: map[string]string{discoveryv1.LabelServiceName: "checkout"}}
			for _, p := range ports {
				s.Ports = append(s.Ports, discoveryv1.EndpointPort{Name: &p.Name, Port: new(int32(p.Number))})
			}
			return s
		}
		own := api.core.DiscoveryV1().EndpointSlices("shop")
		for _, s := range []*discoveryv1.EndpointSlice{slice("old", "10.34.0.0", http), slice("new", "10.34.0.1", http, metrics)} {
			_, err := own.Create(t.Context(), s, metav1.CreateOptions{})
			must.OK(t, err)
		}
		fed.export(t, withPorts(west("hh"), http, metrics))
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		writer.readsPods(withPorts(west("hh"), http, metrics))
		expect := func(port string, want string) {
			t.Helper()
			advance(5 * time.Second)
			got := proxyrules.KubeProxy().Backends(writer.objects.facts(checkout, time.Now()).Slices, port)[0]
			if fmt.Sprint(got) != want {
				t.Errorf("port %s: expected %s, found %v", port, want, got)
			}
		}
		expect("http", "[10.34.0.0:8080 10.34.0.1:8080]")
		expect("metrics", "[10.34.0.1:9090]")
		_, err := own.Update(t.Context(), slice("old", "10.34.0.0", http, metrics), metav1.UpdateOptions{})
		must.OK(t, err)
		expect("metrics", "[10.34.0.0:9090 10.34.0.1:9090]")
	})
}

func TestOwnPodsInMaintenanceStayOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		fed.export(t, west("hh"))
		fed.SetWallClock(time.Now().Add(-2*time.Hour), time.Now())
		until := time.Now().Add(-time.Hour) // has passed only by this machine's clock, which the others contradict
		var records []catalog.Record
		for _, id := range []string{"pod-1", "pod-2"} { // the region knows only the first
			spec, err := json.Marshal(maintenance.Spec{Cluster: "west-1", Service: checkout.String(), Endpoint: id, Until: until})
			must.OK(t, err)
			key := catalog.ObjectKey{Kind: maintenance.StoredAs, Name: id}
			records = append(records, catalog.Record{Object: &catalog.Object{ObjectKey: key, Spec: spec}})
		}
		must.OK(t, fed.Reset(catalog.Snapshot{Region: "us-east", Version: catalog.Version{Epoch: 1, Seq: 2}, Records: records}, start))
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		writer.readsPods(west("hhhh"))
		advance(5 * time.Second)
		api.expectReady(t, "with two pods in maintenance", "10.34.0.0", "10.34.0.3")
	})
}

// holdLease gives the Lease to a replica that has just crashed.
func (s *server) holdLease(t *testing.T) {
	leases := s.core.CoordinationV1().Leases("federator-system")
	lease, err := leases.Get(t.Context(), LeaseName, metav1.GetOptions{})
	must.OK(t, err)
	lease.Spec.HolderIdentity = new("crashed")
	lease.Spec.LeaseDurationSeconds = new(int32(leaseDuration.Seconds()))
	lease.Spec.RenewTime = new(metav1.NowMicro())
	_, err = leases.Update(t.Context(), lease, metav1.UpdateOptions{})
	must.OK(t, err)
}

// The second replica has older data of its own region than the one that wrote the import, as after a restart without a leader.
func TestAnotherReplicaRepairsImportsWhileTheLeaseHolderIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, newer, older := newAPIServer(t), newFakeFederation(), newFakeFederation()
		older.export(t, west("h"))
		newer.export(t, west("h"))
		newer.export(t, west("h"))
		first := api.start(t, "replica-0", newer.Catalog)
		advance(5 * time.Second)
		first.stop()
		api.holdLease(t)
		second := api.start(t, "replica-1", older.Catalog)
		defer second.stop()
		second.readsPods(west("h"))
		advance(time.Second)

		second.readsPods(west("hh"))
		advance(time.Second)
		api.expectReady(t, "after a scale-up, which can wait", "10.34.0.0")
		second.readsPods(west("xh"))
		advance(time.Second)
		api.expectReady(t, "after the first pod's deletion", "10.34.0.1")
		second.readsPods(west("xx"))
		advance(time.Second)
		second.readsPods(west("xxh"))
		advance(time.Second)
		api.expectReady(t, "after a recreation", "10.34.0.2")
		if second.Leading() {
			t.Error("expected the Lease not to have expired yet")
		}
	})
}

// kube-proxy applies the first write at once, and the next up to a second later.
func TestNoWriteOfAFailoverLeavesTheImportEmpty(t *testing.T) {
	east := backend("east-1@us-east/a", healthy(2))
	s := newImportingCluster(t, west("hh"), east)
	s.settle(t)
	for _, states := range []string{"uu", "hh", "uu"} {
		s.setExports(t, west(states), east)
		for _, w := range Make(s.in).Writes {
			s.apply(t, w)
			if len(s.readyEndpoints()) == 0 {
				t.Errorf("with the local pods %q, no endpoint is ready after %s", states, describeWrites([]Write{w}))
			}
		}
		s.settle(t)
	}
	for _, evacuations := range [][]string{nil, {"us-west"}, {"us-east"}} {
		s.setExports(t, west("hh"), east)
		s.in.Service.Evacuations = testcatalog.Evacuations(evacuations...)
		for _, w := range Make(s.in).Writes {
			s.apply(t, w)
			if len(s.readyEndpoints()) == 0 {
				t.Errorf("with the evacuations %v, no endpoint is ready after %s", evacuations, describeWrites([]Write{w}))
			}
		}
		s.settle(t)
	}
}

// The writer may not list the pods of us-east, because its data of that region is too old.
func TestWriterThatIsBehindKeepsWorkingEndpointsThatItCannotReplace(t *testing.T) {
	s := newImportingCluster(t, west("hh"), backend("east-1@us-east/a", healthy(2)))
	s.in.Knowledge = knowledgeAt(5)
	s.settle(t)
	s.in.Knowledge = knowledgeAt(5)
	s.in.Knowledge.Regions["us-east"] = catalog.Version{Epoch: 1, Seq: 4}
	s.in.Service.Evacuations = testcatalog.Evacuations("us-west")
	if p := s.settle(t); p.Behind != "east-1" || len(s.readyEndpoints()) != 2 {
		t.Errorf("expected to wait for east-1 with the local pods, found %q and %v", p.Behind, s.readyEndpoints())
	}
}

// kube-proxy sends the Service's own calls to terminating pods that still serve, if it has no others.
func TestTerminatingPodsAreTheLastResortEvenIfTheyWereNotListed(t *testing.T) {
	s := newImportingCluster(t, west("xu"))
	s.settle(t)
	var serving []string
	for _, slice := range s.in.Facts.Slices {
		for _, e := range slice.Endpoints {
			if *e.Conditions.Serving {
				serving = append(serving, e.Addresses[0])
			}
		}
	}
	if !slices.Equal(serving, []string{"10.34.0.0"}) {
		t.Errorf("expected only the terminating pod to serve, found %v", serving)
	}
}
