package imports

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/keptname"
)

// keep gives cluster west-1 the Service of its export, as the writer would read it, and asks to keep its name.
func (s *store) keep(form catalog.KeptName, own catalog.Backend) {
	service := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: checkout.Namespace, Name: checkout.Name}}
	service.Spec = corev1.ServiceSpec{ClusterIP: "172.20.9.9", IPFamilies: []corev1.IPFamily{corev1.IPv4Protocol}, Ports: servicePorts(own.Set.Ports)}
	k := keptFacts{service: service, pods: map[netip.Addr]*discoveryv1.Endpoint{}, exported: own.Set, read: &own}
	slice := &discoveryv1.EndpointSlice{}
	for i, e := range own.Set.Endpoints {
		entry := discoveryv1.Endpoint{Addresses: []string{e.Address.String()}, NodeName: new("node"), TargetRef: &corev1.ObjectReference{Name: e.ID}}
		entry.Conditions.Ready = new(own.Health[i] == catalog.Healthy)
		slice.Endpoints, k.pods[e.Address] = append(slice.Endpoints, entry), &entry
	}
	if form == catalog.KeptFull {
		service.Annotations = map[string]string{keptname.PodsAnnotation: "checkout-pods"}
	} else {
		service.Spec.Selector, k.ownSlices = map[string]string{"app": "checkout"}, []*discoveryv1.EndpointSlice{slice}
	}
	k.Decision = keptname.Decide(map[string]string{keptname.Annotation: string(form)}, service, k.ownSlices)
	s.in.kept, s.in.knowsOwnPods, s.in.Verdict = k, true, &Verdict{Valid: true}
	if s.in.Facts.Export == nil {
		s.in.Facts.Export = &mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{Namespace: checkout.Namespace, Name: checkout.Name, UID: "export"}}
	}
}

// setKept replaces the exports. The first is that of west-1, which keeps the name.
func (s *store) setKept(t *testing.T, form catalog.KeptName, own catalog.Backend, others ...catalog.Backend) {
	s.setExports(t, append(others, withProperties(own, catalog.Properties{KeptName: form}))...)
	s.keep(form, own)
}

func (s *store) keptSlices() []*discoveryv1.EndpointSlice {
	return slices.DeleteFunc(slices.Clone(s.in.Facts.Slices), func(s *discoveryv1.EndpointSlice) bool { return !isKeptSlice(s) })
}

// expectKept settles, and compares the numbers of ready endpoints in the kept name's slices, by cluster.
func (s *store) expectKept(t *testing.T, want map[string]int) {
	t.Helper()
	s.settle(t)
	kept := &store{in: Input{Facts: Facts{Slices: s.keptSlices()}}}
	if got := kept.readyPerCluster(); !maps.Equal(got, want) || len(want) == 0 && len(s.keptSlices()) > 0 {
		t.Errorf("got %v in %d slices, want %v", got, len(s.keptSlices()), want)
	}
}

func keptAtHome(endpoints ...string) catalog.Backend {
	return backend("west-1@us-west/a", endpoints...)
}
func keptAbroad() catalog.Backend { return backend("east-1@us-east/a", healthy(4)) }

func TestKeptNameListsWhatItsFormAllows(t *testing.T) {
	weighted := func(s *store) {
		s.in.Conditions.Policies = map[string]catalog.Policy{checkout.String(): {Weights: map[string]uint32{"us-west": 50, "us-east": 50}}}
	}
	for name, c := range map[string]struct {
		own            string
		other          catalog.Backend
		edit           func(*store)
		overflow, full map[string]int
	}{
		"all pods are ready":          {own: healthy(4), full: map[string]int{"west-1": 4}},
		"enough pods are ready":       {own: healthy(3) + unhealthy(1), full: map[string]int{"west-1": 3}},
		"new pods are starting":       {own: healthy(1) + "???", full: map[string]int{"west-1": 1}},
		"half of the pods failed":     {own: healthy(5) + unhealthy(5), overflow: map[string]int{"east-1": 2}, full: map[string]int{"west-1": 5, "east-1": 2}},
		"all pods failed":             {own: unhealthy(2), overflow: map[string]int{"east-1": 4}, full: map[string]int{"east-1": 4}},
		"the last pod terminates":     {own: draining(1), overflow: map[string]int{"east-1": 4}, full: map[string]int{"east-1": 4}},
		"there are no pods":           {overflow: map[string]int{"east-1": 4}, full: map[string]int{"east-1": 4}},
		"a policy has weights":        {own: healthy(4), edit: weighted, full: map[string]int{"west-1": 4, "east-1": 4}},
		"the region has two clusters": {own: healthy(4), other: backend("west-2@us-west/a", healthy(4)), full: map[string]int{"west-1": 4, "west-2": 4}},
		"the other cluster of the region remains": {
			own: unhealthy(1), other: backend("west-2@us-west/a", healthy(4)), overflow: map[string]int{"west-2": 4}, full: map[string]int{"west-2": 4},
		},
	} {
		for form, want := range map[catalog.KeptName]map[string]int{catalog.KeptOverflow: c.overflow, catalog.KeptFull: c.full} {
			t.Run(name+"/"+string(form), func(t *testing.T) {
				s, others := newImportingCluster(t), []catalog.Backend{keptAbroad()}
				if c.other.Set != nil {
					others = append(others, c.other)
				}
				s.setKept(t, form, keptAtHome(c.own), others...)
				if c.edit != nil {
					c.edit(s)
				}
				s.expectKept(t, want)
			})
		}
	}
}

func TestKeptNameOverflowsFirstAndLeavesNothingBehind(t *testing.T) {
	s := newImportingCluster(t)
	s.setKept(t, catalog.KeptOverflow, keptAtHome(healthy(2)), keptAbroad())
	s.expectKept(t, nil)
	s.setKept(t, catalog.KeptOverflow, keptAtHome(unhealthy(2)), keptAbroad())
	if p := Make(s.in); p.Urgency != Dead || !isKeptSlice(p.Writes[0].Object) || p.Writes[0].Notes[0].Reason != "Overflowing" {
		t.Errorf("got urgency %d for %s, want the kept name's slice first, with its Event", p.Urgency, describeWrites(p.Writes))
	}
	s.expectKept(t, map[string]int{"east-1": 4})
	slice := s.keptSlices()[0]
	if _, labelled := slice.Labels[mcsv1beta1.LabelServiceName]; labelled || slice.Labels[discoveryv1.LabelServiceName] != checkout.Name ||
		!strings.HasPrefix(slice.Name, checkout.Name+"-") || slice.OwnerReferences[0].UID != "export" {
		t.Errorf("got %+v, want a slice of the Service itself that its export owns", slice.ObjectMeta)
	}
	s.setKept(t, catalog.KeptOverflow, keptAtHome(healthy(2)), keptAbroad())
	s.expectKept(t, nil)

	s.setKept(t, catalog.KeptOverflow, keptAtHome(unhealthy(2)), keptAbroad())
	s.settle(t)
	s.in.kept = keptFacts{} // the annotation is removed, and the catalog does not know that yet
	s.expectKept(t, nil)
	if slices.ContainsFunc(s.in.Facts.Export.Status.Conditions, func(c metav1.Condition) bool { return c.Type == keptname.Condition }) {
		t.Errorf("the condition remains: %v", s.in.Facts.Export.Status.Conditions)
	}
}

// With hints on every endpoint, kube-proxy would keep the clients of each zone on the own pods.
func TestKeptNameOverflowsWithoutZoneHints(t *testing.T) {
	s := newImportingCluster(t)
	s.in.Zones = map[string]int{"a": 1, "b": 1}
	s.setKept(t, catalog.KeptOverflow, keptAtHome(), backend("west-2@us-west/a", healthy(2), inZone("b"), healthy(2)))
	s.expectKept(t, map[string]int{"west-2": 4})
	for _, slice := range s.in.Facts.Slices {
		if hinted := slice.Endpoints[0].Hints != nil; hinted == isKeptSlice(slice) {
			t.Errorf("slice %s has hints: %t", slice.Name, hinted)
		}
	}
}

func TestKeptNameRefersOnlyToLocalPods(t *testing.T) {
	own, other := keptAtHome(healthy(1), unhealthy(1)), keptAbroad()
	other.Set.Endpoints[0].Address = own.Set.Endpoints[1].Address
	s := newImportingCluster(t)
	s.setKept(t, catalog.KeptFull, own, other)
	s.settle(t)
	for _, slice := range s.in.Facts.Slices {
		want := isKeptSlice(slice) && slice.Labels[mcsv1beta1.LabelSourceCluster] == "west-1"
		for _, e := range slice.Endpoints {
			if (e.TargetRef != nil) != want || (e.NodeName != nil) != want {
				t.Errorf("slice %s: got %+v, want a pod and a node: %t", slice.Name, e, want)
			}
		}
	}
}

func TestKeptNameUsesThePortsOfTheLocalService(t *testing.T) {
	renamed := catalog.Port{Name: "web", Protocol: catalog.TCP, Number: 80}
	s := newImportingCluster(t)
	s.setKept(t, catalog.KeptOverflow, keptAtHome(), older(withPorts(keptAbroad(), renamed, metrics)))
	s.expectKept(t, map[string]int{"east-1": 4})
	if ports := s.keptSlices()[0].Ports; len(ports) != 1 || *ports[0].Name != http.Name {
		t.Errorf("got %v, want only the port http", ports)
	}
}

func TestKeptNameReachesOtherNetworksThroughGateways(t *testing.T) {
	own := keptAtHome(unhealthy(1))
	n := newNetworked(t, withProperties(own, catalog.Properties{KeptName: catalog.KeptOverflow}), keptAbroad())
	n.keep(catalog.KeptOverflow, own)
	n.expectKept(t, map[string]int{"east-1": 4})
	for _, slice := range n.keptSlices() {
		if address := slice.Endpoints[0].Addresses[0]; !strings.HasPrefix(address, "192.0.2.") {
			t.Errorf("got %s, want the address of a gateway", address)
		}
	}
}

func TestKeptNameStaysInItsClusterUnlessTheExportIsAccepted(t *testing.T) {
	for form, want := range map[catalog.KeptName]map[string]int{catalog.KeptOverflow: nil, catalog.KeptFull: {"west-1": 1}} {
		s := newImportingCluster(t)
		own := keptAtHome(healthy(1), unhealthy(3))
		s.setKept(t, form, own, keptAbroad())
		s.settle(t)
		s.setExports(t, keptAbroad())
		s.in.Verdict.Refused = "rule payments denies it"
		s.expectKept(t, want)
		if c := findCondition(t, s.in.Facts.Export.Status.Conditions, keptname.Condition); c.Reason != ReasonExportRefused {
			t.Errorf("%s: got %v", form, c)
		}
	}
}

func TestKeptNameIsNotChangedFromOlderData(t *testing.T) {
	s := newImportingCluster(t)
	s.in.Knowledge = knowledgeAt(5)
	s.setKept(t, catalog.KeptOverflow, keptAtHome(), keptAbroad())
	s.settle(t)
	s.in.Knowledge = knowledgeAt(1)
	s.setExports(t)
	s.expectKept(t, map[string]int{"east-1": 4})
}

func TestMeshCopiesFollowTheSlicesOfAnImport(t *testing.T) {
	s := newImportingCluster(t, keptAtHome(healthy(2)), keptAbroad())
	expect := func(want ...string) {
		t.Helper()
		s.settle(t)
		seenByIstio := &store{}
		for _, slice := range s.in.Facts.Slices {
			if _, ignored := slice.Labels[mcsv1beta1.LabelServiceName]; !ignored {
				seenByIstio.in.Facts.Slices = append(seenByIstio.in.Facts.Slices, slice)
			}
		}
		if got := slices.Sorted(maps.Keys(seenByIstio.readyPerCluster())); !slices.Equal(got, want) {
			t.Errorf("Istio sees the endpoints of %v, want %v", got, want)
		}
	}
	expect()
	s.in.hasIstio = true
	expect("west-1")
	s.setExports(t, keptAtHome(unhealthy(2)), keptAbroad())
	expect("east-1")
	s.in.hasIstio = false
	expect()
}
