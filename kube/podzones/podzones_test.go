package podzones

import (
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
)

func node(name, zone, address string, annotations map[string]string) *corev1.Node {
	return &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelTopologyZone: zone}, Annotations: annotations},
		Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{
			{Type: corev1.NodeInternalIP, Address: address},
			{Type: corev1.NodeExternalIP, Address: "203.0.113.1"},
		}},
	}
}

func pod(name, node string, phase corev1.PodPhase, addresses ...string) *corev1.Pod {
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}}
	p.Spec.NodeName = node
	p.Status.Phase = phase
	for _, a := range addresses {
		p.Status.PodIPs = append(p.Status.PodIPs, corev1.PodIP{IP: a})
	}
	return p
}

func slice(port string, target *corev1.ObjectReference) *discoveryv1.EndpointSlice {
	return &discoveryv1.EndpointSlice{
		ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "kube-dns-1"},
		Ports:      []discoveryv1.EndpointPort{{Name: &port}},
		Endpoints:  []discoveryv1.Endpoint{{Addresses: []string{"10.0.0.7"}, NodeName: new("n2"), TargetRef: target}},
	}
}

func TestIndexLocatesTheAddressesOfItsCluster(t *testing.T) {
	type event struct{ old, next any }
	type location struct {
		zone   string
		inside bool
	}
	n1 := node("n1", "a", "10.0.0.1", nil)
	first := pod("first", "n1", corev1.PodRunning, "10.0.0.7", "fd00::7")
	second := pod("second", "n2", corev1.PodRunning, "10.0.0.7")
	toPod := &corev1.ObjectReference{Kind: "Pod"}
	tunnel := node("n1", "a", "10.0.0.1", map[string]string{"projectcalico.org/IPv4VXLANTunnelAddr": "192.168.9.0"})
	for _, test := range []struct {
		name    string
		events  []event
		address string
		want    location
	}{
		{"a pod", []event{{nil, first}}, "10.0.0.7", location{"a", true}},
		{"its IPv6 address", []event{{nil, first}}, "fd00::7", location{"a", true}},
		{"its address on a dual-stack socket", []event{{nil, first}}, "::ffff:10.0.0.7", location{"a", true}},
		{"the machine next to it", []event{{nil, first}}, "10.0.0.8", location{}},
		{"a pod on a node that is not known yet", []event{{nil, pod("p", "n9", corev1.PodPending, "10.0.0.7")}}, "10.0.0.7", location{"", true}},
		{"a pod that has finished", []event{{nil, first}, {first, pod("first", "n1", corev1.PodSucceeded, "10.0.0.7")}}, "10.0.0.7", location{}},
		{"a deleted pod", []event{{nil, first}, {first, nil}}, "10.0.0.7", location{}},
		{"a missed deletion", []event{{nil, first}, {cache.DeletedFinalStateUnknown{Obj: first}, nil}}, "10.0.0.7", location{}},
		{"a reused address", []event{{nil, first}, {nil, second}}, "10.0.0.7", location{"zone-b", true}},
		{"a late deletion of its last user", []event{{nil, first}, {nil, second}, {first, nil}}, "10.0.0.7", location{"zone-b", true}},
		{"a node that gets another zone", []event{{nil, first}, {n1, node("n1", "c", "10.0.0.1", nil)}}, "10.0.0.7", location{"c", true}},
		{"a node", nil, "10.0.0.1", location{"a", true}},
		{"a node's external address", nil, "203.0.113.1", location{}},
		{"a node's tunnel interface", []event{{n1, tunnel}}, "192.168.9.0", location{"a", true}},
		{"a DNS pod that is only in its EndpointSlice", []event{{nil, slice("dns", toPod)}}, "10.0.0.7", location{"zone-b", true}},
		{"a DNS server outside the cluster", []event{{nil, slice("dns", nil)}}, "10.0.0.7", location{}},
		{"a pod that leaves its EndpointSlice", []event{{nil, first}, {nil, slice("dns", toPod)}, {slice("dns", toPod), nil}}, "10.0.0.7", location{"a", true}},
	} {
		x := &Index{users: map[netip.Addr][]user{}, zones: map[string]string{}}
		x.replace(nil, n1)
		x.replace(nil, node("n2", "Zone_B", "10.0.0.2", nil))
		for _, e := range test.events {
			x.replace(e.old, e.next)
		}
		var got location
		got.zone, got.inside = x.Zone(netip.MustParseAddr(test.address))
		if got != test.want {
			t.Errorf("%s: got %+v, want %+v", test.name, got, test.want)
		}
	}
}
