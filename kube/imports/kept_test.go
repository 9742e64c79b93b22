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
	"github.com/federator/federator/internal/persistent"
	"github.com/federator/federator/kube/keptname"
)

// keep gives cluster west-1 the Service of its export, as the writer would read it, and asks to keep its name.
func (s *store) keep(form catalog.KeptName, own catalog.Backend) {
	service := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: checkout.Namespace, Name: checkout.Name}}
	service.Spec = corev1.ServiceSpec{ClusterIP: "172.20.9.9", IPFamilies: []corev1.IPFamily{corev1.IPv4Protocol}, Ports: servicePorts(own.Set.Ports)}
	service.Spec.Selector = map[string]string{"app": "checkout"}
	k := &s.in.kept
	if k.service == nil {
		k.service = service
	}
	k.pods = map[netip.Addr]*discoveryv1.Endpoint{}
	s.selected = &discoveryv1.EndpointSlice{}
	s.selected.Labels = map[string]string{discoveryv1.LabelManagedBy: "endpointslice-controller.k8s.io"}
	for i, e := range own.Set.Endpoints {
		entry := discoveryv1.Endpoint{Addresses: []string{e.Address.String()}, NodeName: new("node"), Zone: &e.Zone}
		entry.TargetRef = &corev1.ObjectReference{Name: e.ID}
		entry.Conditions.Ready = new(own.Health[i] == catalog.Healthy)
		s.selected.Endpoints = append(s.selected.Endpoints, entry)
		k.pods[e.Address] = &entry
	}
	s.listPods()
	k.Decision = keptname.Decide(map[string]string{keptname.Annotation: string(form)}, k.service, k.podsService, k.ownSlices)
	s.in.knowsOwnPods, s.in.Verdict = true, &Verdict{Valid: true}
	if s.in.Facts.Export == nil {
		s.in.Facts.Export = &mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{Namespace: checkout.Namespace, Name: checkout.Name, UID: "export"}}
	}
}

// listPods does what Kubernetes' EndpointSlice controller does.
func (s *store) listPods() {
	k := &s.in.kept
	k.ownSlices, k.podSlices = nil, nil
	if !keptname.IsHeld(k.service) {
		k.ownSlices = append(k.ownSlices, s.selected)
	}
	if k.podsService != nil {
		k.podSlices = append(k.podSlices, s.selected)
	}
}

// applyKept executes a write to the Service of a kept name, or to its pods Service.
func (s *store) applyKept(w Write) {
	k, service := &s.in.kept, w.Object.(*corev1.Service).DeepCopy()
	switch w.Verb {
	case AddKey:
		service.Spec.Selector[keptname.Key] = "true"
		k.service = service
	case RemoveKey:
		delete(service.Spec.Selector, keptname.Key)
		k.service = service
	case Delete:
		k.podsService = nil
	default:
		k.podsService = service
	}
	if !s.slowController {
		s.listPods()
	}
	if k.Asked() {
		k.Decision = keptname.Decide(map[string]string{keptname.Annotation: string(k.Form.Asked())}, k.service, k.podsService, nil)
	}
}

func (s *store) weighEqually() {
	s.in.Conditions.Policies = persistent.Of(map[string]catalog.Policy{
		checkout.String(): {Weights: map[string]uint32{"us-west": 50, "us-east": 50}},
	})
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
	for name, c := range map[string]struct {
		own            string
		other          catalog.Backend
		edit           func(*store)
		overflow, full map[string]int
	}{
		"all pods are ready":          {own: healthy(4)},
		"enough pods are ready":       {own: healthy(3) + unhealthy(1)},
		"new pods are starting":       {own: healthy(1) + "???"},
		"half of the pods failed":     {own: healthy(5) + unhealthy(5), overflow: map[string]int{"east-1": 2}, full: map[string]int{"east-1": 2}},
		"all pods failed":             {own: unhealthy(2), overflow: map[string]int{"east-1": 4}, full: map[string]int{"east-1": 4}},
		"the last pod terminates":     {own: draining(1), overflow: map[string]int{"east-1": 4}, full: map[string]int{"east-1": 4}},
		"there are no pods":           {overflow: map[string]int{"east-1": 4}, full: map[string]int{"east-1": 4}},
		"a policy has weights":        {own: healthy(4), edit: (*store).weighEqually, full: map[string]int{"west-1": 4, "east-1": 4}},
		"the region has two clusters": {own: healthy(4), other: backend("west-2@us-west/a", healthy(4))},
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
				if held := keptname.IsHeld(s.in.kept.service); held != (want["west-1"] > 0) {
					t.Errorf("the name is held: %t", held)
				}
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
	s.weighEqually()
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
	for _, form := range []catalog.KeptName{catalog.KeptOverflow, catalog.KeptFull} {
		s := newImportingCluster(t)
		s.weighEqually()
		own := keptAtHome(healthy(1), unhealthy(3))
		s.setKept(t, form, own, keptAbroad())
		s.settle(t)
		s.setExports(t, keptAbroad())
		s.in.Verdict.Refused = "rule payments denies it"
		s.expectKept(t, nil)
		if c := findCondition(t, s.in.Facts.Export.Status.Conditions, keptname.Condition); c.Reason != ReasonExportRefused {
			t.Errorf("%s: got %v", form, c)
		}
	}
}

func TestKeptNameIsNotReportedAsKeptWithoutFailover(t *testing.T) {
	other := catalog.Port{Name: "http", Protocol: catalog.TCP, Number: 81}
	for want, others := range map[string][]catalog.Backend{
		"also leads to other clusters":             {backend("east-1@us-east/a", unhealthy(1))},
		"no other cluster exports the Service":     nil,
		"no other cluster exports its port 80/TCP": {withPorts(keptAbroad(), other)},
	} {
		s := newImportingCluster(t)
		s.setKept(t, catalog.KeptOverflow, keptAtHome(healthy(1)), others...)
		s.settle(t)
		c := findCondition(t, s.in.Facts.Export.Status.Conditions, keptname.Condition)
		if !strings.Contains(c.Message, want) || (c.Status == metav1.ConditionTrue) != strings.HasPrefix(want, "also") {
			t.Errorf("got %v, want %q", c, want)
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
