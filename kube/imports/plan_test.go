package imports

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/persistent"
	"github.com/federator/federator/test/support/testcatalog"
)

// kube-proxy has no weights, so each cluster's share of the traffic is expressed by how many of its endpoints are in the
// EndpointSlices. A region keeps 1.4 times its healthy fraction of the traffic, and the rest goes to the next region.
//
// The importing cluster is west-1 in us-west, to which us-east is nearer than eu-central. want is the number of ready endpoints
// that the slices list from each cluster.
func TestSlicesFollowTheResolution(t *testing.T) {
	weights := func(w map[string]uint32) func(*catalog.Conditions) {
		return func(c *catalog.Conditions) {
			c.Policies = persistent.Of(map[string]catalog.Policy{"shop/checkout": {Weights: w}})
		}
	}
	for name, tt := range map[string]struct {
		backends  []catalog.Backend
		condition func(*catalog.Conditions)
		evacuated []string
		want      map[string]int
	}{
		"the local region first": {
			backends: []catalog.Backend{backend("west-1@us-west/a", healthy(2)), backend("east-1@us-east/a", healthy(2))},
			want:     map[string]int{"west-1": 2},
		},
		"all clusters of the region": {
			backends: []catalog.Backend{backend("west-1@us-west/a", healthy(2)), backend("west-2@us-west/b", healthy(3))},
			want:     map[string]int{"west-1": 2, "west-2": 3},
		},
		"then the nearest": {
			backends: []catalog.Backend{backend("east-1@us-east/a", healthy(2)), backend("eu-1@eu-central/a", healthy(2))},
			want:     map[string]int{"east-1": 2},
		},
		// Half of the region is healthy: 70 % of the traffic stays, 30 % goes on.
		"spill-over by the share of endpoints": {
			backends: []catalog.Backend{backend("west-1@us-west/a", healthy(7), unhealthy(7)), backend("east-1@us-east/a", healthy(10))},
			want:     map[string]int{"west-1": 7, "east-1": 3},
		},
		"weights by the share of endpoints": {
			backends:  []catalog.Backend{backend("west-1@us-west/a", healthy(9)), backend("east-1@us-east/a", healthy(9))},
			condition: weights(map[string]uint32{"us-west": 75, "us-east": 25}),
			want:      map[string]int{"west-1": 9, "east-1": 3},
		},
		"what exceeds the capacity goes to the next region": {
			backends: []catalog.Backend{backend("west-1@us-west/a", healthy(6)), backend("east-1@us-east/a", healthy(6))},
			condition: func(c *catalog.Conditions) {
				capacity := &catalog.Capacity{RequestsPerEndpoint: 100, UnreportedDemand: map[string]uint32{"us-west": 800}}
				c.Policies = persistent.Of(map[string]catalog.Policy{"shop/checkout": {Capacity: capacity}})
			},
			want: map[string]int{"west-1": 6, "east-1": 2}, // 600 of the 800 requests fit into us-west
		},
		"pods that are not ready never serve": {
			backends: []catalog.Backend{backend("west-1@us-west/a", healthy(1), unhealthy(3)), backend("east-1@us-east/a", unhealthy(2))},
			want:     map[string]int{"west-1": 1},
		},
		"terminating pods serve if no other does": {
			backends: []catalog.Backend{backend("west-1@us-west/a", draining(2), unhealthy(1)), backend("east-1@us-east/a", draining(2))},
			want:     map[string]int{"west-1": 2, "east-1": 2},
		},
		"an evacuated region is left out": {
			backends:  []catalog.Backend{backend("west-1@us-west/a", healthy(2)), backend("east-1@us-east/a", healthy(2))},
			evacuated: []string{"us-west"},
			want:      map[string]int{"east-1": 2},
		},
		"a drill drains 40 % of the local region": {
			backends: []catalog.Backend{backend("west-1@us-west/a", healthy(10)), backend("east-1@us-east/a", healthy(10))},
			condition: func(c *catalog.Conditions) {
				c.Drills = []catalog.DrillInForce{{ID: "d", Scope: catalog.Scope{Region: "us-west"}, Share: 400_000, Begun: start}}
			},
			want: map[string]int{"west-1": 10, "east-1": 7}, // 10 of 17 is 59 %, close to the wanted 60 %
		},
		"a drill drains half of one cluster in a zone": {
			backends: []catalog.Backend{backend("west-1@us-west/a", healthy(10)), backend("west-2@us-west/a", healthy(10))},
			condition: func(c *catalog.Conditions) {
				c.Drills = []catalog.DrillInForce{{
					ID:    "d",
					Scope: catalog.Scope{Region: "us-west", Cluster: "west-1"},
					Share: 500_000,
					Begun: start,
				}}
			},
			want: map[string]int{"west-1": 3, "west-2": 10}, // 3 of 13 is 23 %, close to the wanted 25 %
		},
		"a region that is out is left out": { // Out means that neither its replicas nor its endpoints answer
			backends:  []catalog.Backend{backend("east-1@us-east/a", healthy(2)), backend("eu-1@eu-central/a", healthy(2))},
			condition: func(c *catalog.Conditions) { c.Reach["us-east"] = catalog.Out },
			want:      map[string]int{"eu-1": 2},
		},
		"the control plane of a region is lost: its endpoints stay": {
			backends:  []catalog.Backend{backend("east-1@us-east/a", healthy(2)), backend("eu-1@eu-central/a", healthy(2))},
			condition: func(c *catalog.Conditions) { c.Reach["us-east"] = catalog.ControlPlaneLost },
			want:      map[string]int{"east-1": 2},
		},
	} {
		s := newImportingCluster(t, tt.backends...)
		s.in.Service.Evacuations = testcatalog.Evacuations(tt.evacuated...)
		if tt.condition != nil {
			tt.condition(s.in.Conditions)
		}
		s.settle(t)
		if got := s.readyPerCluster(); !maps.Equal(got, tt.want) {
			t.Errorf("%s: expected %v, found %v", name, tt.want, got)
		}
	}
}

func TestSharesAreReported(t *testing.T) {
	// Half of us-west is healthy. With the overprovisioning factor of 1.4 it keeps 70 %, so 7 and 3 endpoints are listed.
	s := newImportingCluster(t, backend("west-1@us-west/a", healthy(7), unhealthy(7)), backend("east-1@us-east/a", healthy(10)))
	s.settle(t)
	want := `[{"locality":"us-west/a","wanted":70,"achieved":70},{"locality":"us-east/a","wanted":30,"achieved":30}]`
	if got := s.in.Facts.Import.Annotations[AnnotationShares]; got != want {
		t.Errorf("expected %s, found %s", want, got)
	}
}

// The derived Service is dual-stack, but all endpoints are IPv6. The shares annotation must describe IPv6, not the empty first
// family.
func TestSharesComeFromAFamilyWithEndpoints(t *testing.T) {
	b := backend("west-1@us-west/a", healthy(2))
	for i := range b.Set.Endpoints {
		b.Set.Endpoints[i].Address = ipv6Address(i)
	}
	s := newImportingCluster(t, b)
	s.settle(t)
	s.in.Facts.Service = s.in.Facts.Service.DeepCopy()
	s.in.Facts.Service.Spec.IPFamilies = []corev1.IPFamily{corev1.IPv4Protocol, corev1.IPv6Protocol}
	s.settle(t)
	want := `[{"locality":"us-west/a","wanted":100,"achieved":100}]`
	if got := s.in.Facts.Import.Annotations[AnnotationShares]; got != want {
		t.Errorf("expected %s, found %s", want, got)
	}
}

// Shares can only be approximated by numbers of endpoints. If more than 2 % of the traffic is misplaced, the Ready condition
// says so. The local region keeps 1.4 times its healthy fraction of the traffic.
func TestImportReportsShareError(t *testing.T) {
	for _, tt := range []struct{ name, west, east, want string }{
		{name: "all of one locality", west: healthy(3), east: healthy(1), want: "imported"},
		// us-west should keep 1.4 * 5/10 = 70 %. Its five endpoints and two of us-east give it 71 %.
		{name: "an error within the tolerance", west: healthy(5) + unhealthy(5), east: healthy(5), want: "imported"},
		{
			// us-west should keep 1.4 * 1/3 = 46 %, but its one endpoint of two gets 50 %.
			name: "46 % and 54 % of one endpoint each",
			west: healthy(1) + unhealthy(2),
			east: healthy(1),
			want: "imported; 4 % of the traffic goes elsewhere than wanted",
		},
	} {
		s := newImportingCluster(t, backend("west-1@us-west/a", tt.west), backend("east-1@us-east/a", tt.east))
		p := s.settle(t)
		found := findCondition(t, s.in.Facts.Import.Status.Conditions, "Ready")
		summary, why, _ := strings.Cut(found.Message, ":")
		if summary == "imported" && why != "" {
			t.Errorf("%s: expected no explanation, found %q", tt.name, why)
		}
		if summary != "imported" && !strings.Contains(why, AnnotationShares) {
			t.Errorf("%s: expected a reference to %s, found %q", tt.name, AnnotationShares, why)
		}
		if found.Status != metav1.ConditionTrue || summary != tt.want {
			t.Errorf("%s: expected it Ready and %q, found %s %q with an error of %d", tt.name, tt.want, found.Status, found.Message, p.Err)
		}
	}
}

func TestUnhealthyEndpointStaysInItsSliceAndIsNotReady(t *testing.T) {
	s := newImportingCluster(t, backend("west-1@us-west/a", healthy(5)))
	s.settle(t)
	before := s.in.Facts.Slices[0].Name
	s.setExports(t, backend("west-1@us-west/a", healthy(3), unhealthy(1), draining(1)))
	p := Make(s.in)
	// Flipped is the urgency of a plan that takes traffic away from a ready endpoint.
	if len(p.Writes) != 1 || p.Writes[0].Verb != Update || p.Urgency != Flipped {
		t.Fatalf("expected one urgent update, found %s, urgency %d", describeWrites(p.Writes), p.Urgency)
	}
	s.settle(t)
	slice := s.in.Facts.Slices[0]
	if slice.Name != before || len(slice.Endpoints) != 5 {
		t.Fatalf("expected the same slice with all five, found %s with %d", slice.Name, len(slice.Endpoints))
	}
	type state struct{ Ready, Serving, Terminating bool }
	got := map[state]int{}
	for _, e := range slice.Endpoints {
		got[state{*e.Conditions.Ready, *e.Conditions.Serving, *e.Conditions.Terminating}]++
	}
	want := map[state]int{
		{Ready: true, Serving: true}:       3,
		{Ready: false, Serving: false}:     1,
		{Serving: true, Terminating: true}: 1,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("endpoints in each state (-want +got):\n%s", diff)
	}
}

// Cilium resets the connections of an endpoint that leaves the slices. Only a failure may cause that.
func TestAnEndpointThatLosesItsTrafficStaysListed(t *testing.T) {
	drill := func(share uint32) func(*Input) {
		return func(in *Input) {
			in.Conditions.Drills = []catalog.DrillInForce{{ID: "d", Scope: catalog.Scope{Region: "us-east"}, Share: share, Begun: start}}
		}
	}
	for name, tt := range map[string]struct {
		change         func(*Input)
		ready, unready int
	}{
		"a ramp":        {drill(750_000), 1, 5},
		"a full drill":  {drill(1_000_000), 0, 6},
		"an evacuation": {func(in *Input) { in.Service.Evacuations = testcatalog.Evacuations("us-east") }, 0, 6},
		"a nearer one":  {func(in *Input) { in.Conditions.RTT["eu-central"] = time.Millisecond }, 0, 0},
		"a lost region": {func(in *Input) { in.Conditions.Reach["us-east"] = catalog.Out }, 0, 0},
	} {
		s := newImportingCluster(t, backend("east-1@us-east/a", healthy(6)), backend("eu-1@eu-central/a", healthy(3)))
		s.settle(t)
		tt.change(&s.in)
		s.settle(t)
		if ready, unready := s.readyPerCluster()["east-1"], len(s.unreadyEndpoints()); ready != tt.ready || unready != tt.unready {
			t.Errorf("%s: expected %d ready endpoints and %d others, found %d and %d", name, tt.ready, tt.unready, ready, unready)
		}
	}
}

// The urgency of a plan decides which service is written first. Dead is the most urgent: every endpoint in the cluster's current
// EndpointSlices has failed, although working ones exist elsewhere. Flipped is next, for a new import or the loss of some endpoints.
// All other changes have the urgency Rest.
//
// The importing cluster is west-1. While its own endpoints are healthy, its slices contain only those, and none of east-1.
func TestServiceWithoutALiveEndpointIsMostUrgent(t *testing.T) {
	s := newImportingCluster(t, backend("west-1@us-west/a", healthy(2)), backend("east-1@us-east/a", healthy(2)))
	if p := Make(s.in); p.Urgency != Flipped {
		t.Errorf("a new import: expected urgency %d, found %d", Flipped, p.Urgency)
	}
	s.settle(t)
	// Both endpoints in the slices fail. Those of east-1 are healthy, but clients cannot use them until the plan is written.
	s.setExports(t, backend("west-1@us-west/a", unhealthy(2)), backend("east-1@us-east/a", healthy(2)))
	p := Make(s.in)
	if p.Urgency != Dead {
		t.Errorf("all that are listed have died: expected urgency %d, found %d, %s", Dead, p.Urgency, describeWrites(p.Writes))
	}
	s.settle(t)
	if got := s.readyEndpoints(); len(got) != 2 || !strings.HasPrefix(got[0], "east-1/") {
		t.Errorf("expected the endpoints of east-1, found %v", got)
	}
	if got := s.unreadyEndpoints(); len(got) != 2 {
		t.Errorf("expected the dead ones to stay listed as not ready, found %v", got)
	}
	// The last two changes do not affect traffic. The writer learns that the cluster has one node in zone a, which changes no slice,
	// because zone hints need two zones. The annotation that reports the traffic shares is blanked, so that the plan has to rewrite
	// it.
	s.in.Zones = map[string]int{"a": 1}
	s.in.Facts.Import.Annotations[AnnotationShares] = ""
	if p := Make(s.in); p.Urgency != Rest {
		t.Errorf("only shares differ: expected urgency %d, found %d", Rest, p.Urgency)
	}
}

// kube-proxy ignores partial hints. All endpoints get a hint for their own zone if every zone of the importing cluster (west-1)
// can serve its own clients, and otherwise none does.
func TestZoneHintsAreGivenToAllEndpointsOrNone(t *testing.T) {
	for name, tt := range map[string]struct {
		backends []catalog.Backend
		zones    map[string]int // the number of nodes in each zone
		want     bool
	}{
		"every zone can serve its own clients": {
			backends: []catalog.Backend{backend("west-1@us-west/a", healthy(2), inZone("b"), healthy(2))},
			zones:    map[string]int{"a": 3, "b": 3},
			want:     true,
		},
		"one zone only": { // hints need at least two zones
			backends: []catalog.Backend{backend("west-1@us-west/a", healthy(2))},
			zones:    map[string]int{"a": 3},
			want:     false,
		},
		"no nodes known": {
			backends: []catalog.Backend{backend("west-1@us-west/a", healthy(2), inZone("b"), healthy(2))},
			zones:    nil,
			want:     false,
		},
		"an endpoint without a zone": {
			backends: []catalog.Backend{backend("west-1@us-west/a", healthy(2), inZone("b"), healthy(2), inZone(""), healthy(1))},
			zones:    map[string]int{"a": 3, "b": 3},
			want:     false,
		},
		"a zone without endpoints": {
			backends: []catalog.Backend{backend("west-1@us-west/a", healthy(2))},
			zones:    map[string]int{"a": 3, "b": 3},
			want:     false,
		},
		"a zone that spills over": { // zone a is too unhealthy to keep all its traffic
			backends: []catalog.Backend{backend("west-1@us-west/a", healthy(1), unhealthy(3), inZone("b"), healthy(4))},
			zones:    map[string]int{"a": 1, "b": 4},
			want:     false,
		},
		"too few endpoints in a zone": { // zone a has half of the nodes, but only a sixth of the endpoints
			backends: []catalog.Backend{backend("west-1@us-west/a", healthy(1), inZone("b"), healthy(5))},
			zones:    map[string]int{"a": 3, "b": 3},
			want:     false,
		},
		"another region": {
			backends: []catalog.Backend{backend("east-1@us-east/a", healthy(2), inZone("b"), healthy(2))},
			zones:    map[string]int{"a": 3, "b": 3},
			want:     false,
		},
		"a zone of another cluster": { // west-1 has no node in zone c, so hints would leave those endpoints idle
			backends: []catalog.Backend{
				backend("west-1@us-west/a", healthy(2), inZone("b"), healthy(2)),
				backend("west-2@us-west/c", healthy(2)),
			},
			zones: map[string]int{"a": 3, "b": 3},
			want:  false,
		},
	} {
		s := newImportingCluster(t, tt.backends...)
		s.in.Zones = tt.zones
		s.settle(t)
		for _, slice := range s.in.Facts.Slices {
			for _, e := range slice.Endpoints {
				if tt.want != (e.Hints != nil) || tt.want && e.Hints.ForZones[0].Name != *e.Zone {
					t.Errorf("%s: expected hints %v, found %+v for zone %s", name, tt.want, e.Hints, value(e.Zone))
				}
			}
		}
	}
}

// Zone hints are decided for each port, from the clusters that expose it.
func TestZoneHintsOfAPortAreByTheClustersThatExposeIt(t *testing.T) {
	// For the port http, west-2 could serve all clients of zone b. Only west-1 exposes metrics, and only one of its three endpoints in
	// zone b is healthy. Some of that traffic must leave the zone, which a hint cannot express.
	s := newImportingCluster(t, older(withPorts(backend("west-1@us-west/a", healthy(3), inZone("b"), healthy(1), unhealthy(2)), http, metrics)),
		withPorts(backend("west-2@us-west/b", healthy(12)), http))
	s.in.Zones = map[string]int{"a": 3, "b": 1} // the importing cluster's nodes in each zone
	s.settle(t)
	for _, slice := range s.in.Facts.Slices {
		for _, e := range slice.Endpoints {
			if *slice.Ports[0].Name == metrics.Name && e.Hints != nil {
				t.Errorf("%s: expected no hints for a zone that spills over, found %+v for zone %s", slice.Name, e.Hints, value(e.Zone))
			}
		}
	}
}

// A ServiceImport, a Service and a slice in turn have a name that the import needs, but lack federator's label. None is
// changed.
func TestPlanLeavesUnmanagedObjectsAlone(t *testing.T) {
	s := newImportingCluster(t, backend("east-1@us-east/a", healthy(2)))
	s.in.Facts.Import = &mcsv1beta1.ServiceImport{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "checkout", UID: "theirs"}}
	p := Make(s.in)
	if len(p.Writes) != 0 || !slices.Equal(p.Foreign, []string{"ServiceImport shop/checkout"}) || p.Imported {
		t.Errorf("a foreign import: expected nothing but a report, found %s and %v", describeWrites(p.Writes), p.Foreign)
	}
	s.in.Service = nil // the service is no longer exported
	if p := Make(s.in); len(p.Writes) != 0 {
		t.Errorf("a foreign import without exports: expected no writes, found %s", describeWrites(p.Writes))
	}

	s = newImportingCluster(t, backend("east-1@us-east/a", healthy(2)))
	s.settle(t)
	s.in.Facts.Service = s.in.Facts.Service.DeepCopy()
	// Without its labels, the derived Service counts as unmanaged.
	s.in.Facts.Service.Labels = nil
	before := s.in.Facts.Service.ResourceVersion
	p = s.settle(t)
	if s.in.Facts.Service.ResourceVersion != before || len(s.in.Facts.Slices) != 0 ||
		!slices.Equal(p.Foreign, []string{"Service shop/" + DerivedName(checkout)}) {
		t.Errorf("a foreign derived Service: expected it unchanged and without our slices, found %d slices, %v",
			len(s.in.Facts.Slices), p.Foreign)
	}
	c := findCondition(t, s.in.Facts.Import.Status.Conditions, "Ready")
	if c.Status != metav1.ConditionFalse || c.Reason != ReasonNameTaken {
		t.Errorf("expected Ready=False, NameTaken, found %+v", c)
	}

	s = newImportingCluster(t, backend("east-1@us-east/a", healthy(2)))
	s.settle(t)
	name := s.in.Facts.Slices[0].Name

	// The slice is gone, and an unmanaged one has taken its name.
	s.in.Facts.Slices, s.in.Facts.Taken = nil, map[string]bool{name: true}
	s.settle(t)
	if got := s.in.Facts.Slices[0].Name; got == name {
		t.Errorf("a foreign slice named %s: expected another name, found %s", name, got)
	}
}

// A slice holds at most 100 endpoints. Adding an endpoint, or removing an arbitrary one, must not move others between slices.
func TestEndpointChangeWritesOneSlice(t *testing.T) {
	s := newImportingCluster(t, backend("west-1@us-west/a", healthy(250)))
	s.settle(t)
	if len(s.in.Facts.Slices) != 3 {
		t.Fatalf("expected three slices for 250 endpoints, found %d", len(s.in.Facts.Slices))
	}
	more := backend("west-1@us-west/a", healthy(251))
	s.setExports(t, more)
	if p := Make(s.in); len(p.Writes) != 1 || p.Writes[0].Verb != Update {
		t.Errorf("one more: expected one slice updated, found %s", describeWrites(p.Writes))
	}
	s.settle(t)
	less := backend("west-1@us-west/a", healthy(251))
	const removed = 17 // an arbitrary index
	less.Set.Endpoints = slices.Delete(less.Set.Endpoints, removed, removed+1)
	less.Health = slices.Delete(less.Health, removed, removed+1)
	s.setExports(t, less)
	if p := Make(s.in); len(p.Writes) != 1 || p.Writes[0].Verb != Update {
		t.Errorf("one less: expected one slice updated, found %s", describeWrites(p.Writes))
	}
}

// For equal shares, only five of the fifty endpoints in us-east are listed beside the five in eu-central. Each importing
// cluster must choose its own five, so that the load is spread.
func TestTwoImportingClustersUseDifferentSubsets(t *testing.T) {
	subset := func(cluster string) []string {
		s := newImportingCluster(t, backend("east-1@us-east/a", healthy(50)), backend("eu-1@eu-central/a", healthy(5)))
		s.in.Cluster = cluster
		s.in.Conditions.Policies = persistent.Of(map[string]catalog.Policy{
			"default": {Weights: map[string]uint32{"us-east": 50, "eu-central": 50}},
		})
		s.settle(t)
		return slices.DeleteFunc(s.readyEndpoints(), func(e string) bool { return !strings.HasPrefix(e, "east-1/") })
	}
	one, two := subset("west-1"), subset("west-2")
	if len(one) != 5 || slices.Equal(one, two) {
		t.Errorf("expected different five of the fifty, found %v and %v", one, two)
	}
}

// One cluster exports an unnamed port and another a named one. A Service with two ports must name both.
func TestUnnamedPortGetsANameInDerivedService(t *testing.T) {
	unnamed := catalog.Port{Protocol: catalog.TCP, Number: 443}
	s := newImportingCluster(t,
		older(withPorts(backend("west-1@us-west/a", healthy(1)), unnamed)),
		withPorts(backend("west-2@us-west/a", healthy(1)), http))
	s.settle(t)
	var names []string
	for _, p := range s.in.Facts.Service.Spec.Ports {
		names = append(names, p.Name)
	}
	for _, slice := range s.in.Facts.Slices {
		if !slices.Contains(names, *slice.Ports[0].Name) {
			t.Errorf("slice %s has port %q, the Service has %v", slice.Name, *slice.Ports[0].Name, names)
		}
	}
	if want := []string{"port-443", "http"}; !slices.Equal(names, want) {
		t.Errorf("expected %v, found %v", want, names)
	}
}

// The only endpoint is IPv6, and the importing cluster supports only IPv4.
func TestAddressFamilyThatTheClusterLacksIsReported(t *testing.T) {
	b := backend("east-1@us-east/a", healthy(1))
	b.Set.Endpoints[0].Address = netip.MustParseAddr("fd00::1")
	s := newImportingCluster(t, b)
	s.settle(t)
	c := findCondition(t, s.in.Facts.Import.Status.Conditions, "Ready")
	if c.Reason != "IPFamilyNotSupported" || c.Status != metav1.ConditionFalse {
		t.Errorf("expected Ready=False, IPFamilyNotSupported, found %+v", c)
	}
}

// The export has an invalid appProtocol, and loopback or link-local addresses for all endpoints but the last (10.34.0.3). The
// API server would reject a whole object for one such value.
func TestPlanOmitsValuesThatTheAPIServerRejects(t *testing.T) {
	b := unlistable(backend("west-1@us-west/a", healthy(4)))
	// A headless import gets slices of both address families, so the IPv6 addresses are checked too.
	b.Set.Headless = true
	s := newImportingCluster(t, b)
	s.settle(t)
	if got := s.readyEndpoints(); len(got) != 1 || got[0] != "west-1/10.34.0.3" {
		t.Errorf("expected the one endpoint that other hosts can reach, found %v", got)
	}
	for what, p := range map[string]*string{
		"import": s.in.Facts.Import.Spec.Ports[0].AppProtocol, "Service": s.in.Facts.Service.Spec.Ports[0].AppProtocol,
		"slice": s.in.Facts.Slices[0].Ports[0].AppProtocol,
	} {
		if p != nil {
			t.Errorf("%s: expected no appProtocol, found %q", what, *p)
		}
	}
}

// unlistable gives every endpoint but the last an address that is invalid in an EndpointSlice. It also sets an invalid
// application protocol.
func unlistable(b catalog.Backend) catalog.Backend {
	for i, a := range []string{"127.0.0.1", "169.254.0.1", "fe80::1"} {
		b.Set.Endpoints[i].Address = netip.MustParseAddr(a)
	}
	p := http
	p.AppProtocol = "HTTP over what not"
	return withPorts(b, p)
}

// The steps change the endpoints of one service in turn. Only its first import, the loss of its last endpoint and the return of
// an endpoint cause a Kubernetes Event.
func TestEventsReportLossAndReturnOfEndpoints(t *testing.T) {
	s := newImportingCluster(t, backend("east-1@us-east/a", healthy(2)))
	eventReasons := func() (out []string) {
		for range 10 { // more than enough plans to converge
			p := Make(s.in)
			for _, w := range p.Writes {
				for _, n := range w.Notes {
					out = append(out, n.Reason)
				}
				s.apply(t, w)
			}
		}
		return out
	}
	for _, c := range []struct {
		endpoints string
		want      []string
	}{
		{endpoints: healthy(2), want: []string{"Imported"}},
		{endpoints: healthy(1), want: nil},
		{endpoints: "", want: []string{"NoEndpoints"}},
		{endpoints: healthy(1), want: []string{"Endpoints"}},
		{endpoints: healthy(3), want: nil},
	} {
		s.setExports(t, backend("east-1@us-east/a", c.endpoints))
		if diff := cmp.Diff(c.want, eventReasons()); diff != "" {
			t.Errorf("Events with the endpoints %q (-want +got):\n%s", c.endpoints, diff)
		}
	}
}
