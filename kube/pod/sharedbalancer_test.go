package pod

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
)

// The shared Service has the ports 7450 for federator-0, and 7451 for federator-1. A pod keeps its current host while the load
// balancer has it, and otherwise takes the first. No host name resolves.
func TestPodFindsItsPortOfTheSharedLoadBalancer(t *testing.T) {
	two := []corev1.LoadBalancerIngress{{IP: "192.0.2.5"}, {IP: "192.0.2.6"}}
	for _, c := range []struct {
		pod, current string
		ingress      []corev1.LoadBalancerIngress
		want         string // the address, or a part of what the pod waits for
	}{
		{pod: "federator-1", ingress: two, want: "192.0.2.5:7451"},
		{pod: "federator-1", current: "192.0.2.6", ingress: two, want: "192.0.2.6:7451"},
		{pod: "federator-1", current: "192.0.2.4", ingress: two, want: "192.0.2.5:7451"},
		{pod: "federator-1", want: "to get an address"},
		{pod: "federator-1", ingress: []corev1.LoadBalancerIngress{{Hostname: "lb.example"}}, want: "to resolve"},
		{pod: "federator-2", ingress: two, want: "a port named federator-2"},
	} {
		s := &corev1.Service{ObjectMeta: meta(SharedService)}
		s.Spec.Ports = []corev1.ServicePort{{Name: "federator-0", Port: 7450}, {Name: "federator-1", Port: 7451}}
		s.Status.LoadBalancer.Ingress = c.ingress
		p := podOf(c.pod, s)
		p.Resolve = func(context.Context, string) ([]string, error) { return nil, errors.New("no such host") }
		if host, port, missing := p.LookUpSharedAddress(t.Context(), c.current); !strings.Contains(HostPort(host, port)+missing, c.want) {
			t.Errorf("%s at %q with %v: got %s:%s and %q, want %q", c.pod, c.current, c.ingress, host, port, missing, c.want)
		}
	}
}

func TestPodWritesItsEndpointSliceOnlyWhenItDiffers(t *testing.T) {
	p := podOf("federator-1")
	publish := func() (writes int) {
		t.Helper()
		client := p.Core.(*fake.Clientset)
		client.ClearActions()
		if err := p.PublishEndpoint(t.Context(), 7443); err != nil {
			t.Fatal(err)
		}
		return len(client.Actions()) - 1 // the first request is a read
	}
	if first, second := publish(), publish(); first != 1 || second != 0 {
		t.Errorf("got %d and then %d writes, want 1 and 0", first, second)
	}
	// A new pod with the same name must take the slice over.
	p.Self.IP = netip.MustParseAddr("10.0.0.8")
	p.Self.UID = "successor"
	publish()
	slice, err := p.Core.DiscoveryV1().EndpointSlices(testNamespace).Get(t.Context(), "federator-1-shared", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if slice.Endpoints[0].Addresses[0] != "10.0.0.8" || slice.OwnerReferences[0].UID != "successor" || *slice.Ports[0].Name != "federator-1" {
		t.Errorf("after the pod was replaced, got %v, want its new address and UID, and the port federator-1", slice)
	}
}
