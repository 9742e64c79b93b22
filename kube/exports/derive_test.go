package exports

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	mcs "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
)

var t0 = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

func testExport(name string) *mcs.ServiceExport {
	return &mcs.ServiceExport{ObjectMeta: metav1.ObjectMeta{
		Namespace:         "shop",
		Name:              name,
		UID:               types.UID("export-" + name),
		Generation:        3,
		CreationTimestamp: metav1.NewTime(t0),
	}}
}

func testService(name string, ports ...corev1.ServicePort) *corev1.Service {
	if len(ports) == 0 {
		ports = []corev1.ServicePort{{Name: "http", Port: 80, Protocol: corev1.ProtocolTCP}}
	}
	return &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name},
		Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeClusterIP, ClusterIP: "10.96.0.1", Ports: ports},
	}
}

// testSlice returns an IPv4 slice whose endpoints serve the port "http" on 8080.
func testSlice(name, service string, endpoints ...discoveryv1.Endpoint) *discoveryv1.EndpointSlice {
	return &discoveryv1.EndpointSlice{
		ObjectMeta: metav1.ObjectMeta{
			Namespace:         "shop",
			Name:              name,
			Labels:            map[string]string{discoveryv1.LabelServiceName: service},
			CreationTimestamp: metav1.NewTime(t0),
		},
		AddressType: discoveryv1.AddressTypeIPv4, Ports: []discoveryv1.EndpointPort{{
			Name:     new("http"),
			Port:     new(int32(8080)),
			Protocol: new(corev1.ProtocolTCP),
		}},
		Endpoints: endpoints,
	}
}

// podEndpoint is a ready endpoint.
func podEndpoint(uid, address string, edits ...func(*discoveryv1.Endpoint)) discoveryv1.Endpoint {
	e := discoveryv1.Endpoint{
		Addresses:  []string{address},
		Conditions: conditions(true, true, false),
		TargetRef:  &corev1.ObjectReference{Kind: "Pod", UID: types.UID(uid)},
	}
	for _, edit := range edits {
		edit(&e)
	}
	return e
}

func conditions(ready, serving, terminating bool) discoveryv1.EndpointConditions {
	return discoveryv1.EndpointConditions{Ready: &ready, Serving: &serving, Terminating: &terminating}
}

func withConditions(ready, serving, terminating bool) func(*discoveryv1.Endpoint) {
	return func(e *discoveryv1.Endpoint) { e.Conditions = conditions(ready, serving, terminating) }
}

var (
	notReady              = withConditions(false, false, false)
	terminatingButServing = withConditions(false, true, true)
	terminated            = withConditions(false, false, true)
)

func withoutConditions(e *discoveryv1.Endpoint) { e.Conditions = discoveryv1.EndpointConditions{} }

func edited(slice *discoveryv1.EndpointSlice, edits ...func(*discoveryv1.EndpointSlice)) *discoveryv1.EndpointSlice {
	for _, edit := range edits {
		edit(slice)
	}
	return slice
}

func v6(s *discoveryv1.EndpointSlice) { s.AddressType = discoveryv1.AddressTypeIPv6 }

func newer(s *discoveryv1.EndpointSlice) { s.CreationTimestamp = metav1.NewTime(t0.Add(time.Minute)) }

func withPorts(ports ...any) func(*discoveryv1.EndpointSlice) {
	return func(s *discoveryv1.EndpointSlice) {
		s.Ports = nil
		for i := 0; i < len(ports); i += 2 {
			s.Ports = append(s.Ports, discoveryv1.EndpointPort{Name: new(ports[i].(string)), Port: new(int32(ports[i+1].(int)))})
		}
	}
}

// endpointSummary holds the fields of a [catalog.Endpoint] that tests compare.
type endpointSummary struct {
	ID, Address    string
	Health         catalog.Health
	Zone, Hostname string
	Ports          map[string]uint16
}

func summarize(endpoints []catalog.Endpoint) (out []endpointSummary) {
	for _, e := range endpoints {
		out = append(out, endpointSummary{e.ID, e.Address.String(), e.Health, e.Zone, e.Hostname, e.Ports})
	}
	return out
}

func zones(node string) string { return map[string]string{"n1": "a", "n2": "b"}[node] }

// derive merges a Service's EndpointSlices into one list. A testSlice has the port http on 8080 unless it is edited.
// podEndpoint takes the pod's UID, which becomes the ID. Node n1 is in zone a, and n2 in zone b.
func TestEndpointsAreDerivedFromSlices(t *testing.T) {
	http := []corev1.ServicePort{{Name: "http", Port: 80}}
	for name, c := range map[string]struct {
		ports  []corev1.ServicePort
		slices []*discoveryv1.EndpointSlice
		want   []endpointSummary
	}{
		"the number of a port is the endpoint's": {
			ports:  http,
			slices: []*discoveryv1.EndpointSlice{testSlice("s", "web", podEndpoint("p1", "10.0.0.1"))},
			want:   []endpointSummary{{ID: "p1", Address: "10.0.0.1", Health: catalog.Healthy, Ports: map[string]uint16{"http": 8080}}},
		},
		"no override if the number is the service's": {
			ports:  http,
			slices: []*discoveryv1.EndpointSlice{edited(testSlice("s", "web", podEndpoint("p1", "10.0.0.1")), withPorts("http", 80))},
			want:   []endpointSummary{{ID: "p1", Address: "10.0.0.1", Health: catalog.Healthy}},
		},
		"a named target port differs from slice to slice": {
			ports: http,
			slices: []*discoveryv1.EndpointSlice{
				testSlice("s", "web", podEndpoint("p1", "10.0.0.1")),
				edited(testSlice("t", "web", podEndpoint("p2", "10.0.0.2")), withPorts("http", 9090))},
			want: []endpointSummary{
				{ID: "p1", Address: "10.0.0.1", Health: catalog.Healthy, Ports: map[string]uint16{"http": 8080}},
				{ID: "p2", Address: "10.0.0.2", Health: catalog.Healthy, Ports: map[string]uint16{"http": 9090}},
			},
		},
		"a port without a name": {
			ports:  []corev1.ServicePort{{Port: 80}},
			slices: []*discoveryv1.EndpointSlice{edited(testSlice("s", "web", podEndpoint("p1", "10.0.0.1")), withPorts("", 8080))},
			want:   []endpointSummary{{ID: "p1", Address: "10.0.0.1", Health: catalog.Healthy, Ports: map[string]uint16{"": 8080}}},
		},
		// IDs must be unique, so that of the IPv6 address gets the suffix ".6".
		"both families": {
			ports: http,
			slices: []*discoveryv1.EndpointSlice{
				edited(testSlice("s6", "web", podEndpoint("p1", "fd00::1")), v6), testSlice("s4", "web", podEndpoint("p1", "10.0.0.1"))},
			want: []endpointSummary{
				{ID: "p1", Address: "10.0.0.1", Health: catalog.Healthy, Ports: map[string]uint16{"http": 8080}},
				{ID: "p1.6", Address: "fd00::1", Health: catalog.Healthy, Ports: map[string]uint16{"http": 8080}},
			},
		},
		"an endpoint without a pod has its address as ID": {
			ports:  http,
			slices: []*discoveryv1.EndpointSlice{testSlice("s", "web", discoveryv1.Endpoint{Addresses: []string{"10.0.0.9"}})},
			want: []endpointSummary{{
				ID:      "10.0.0.9",
				Address: "10.0.0.9",
				Health:  catalog.Healthy,
				Ports:   map[string]uint16{"http": 8080},
			}},
		},
		"health": {
			ports: http,
			slices: []*discoveryv1.EndpointSlice{testSlice("s", "web",
				podEndpoint("ready", "10.0.0.1"),
				podEndpoint("unset", "10.0.0.2", withoutConditions),
				podEndpoint("unready", "10.0.0.3", notReady),
				podEndpoint("leaving", "10.0.0.4", terminatingButServing),
				podEndpoint("gone", "10.0.0.5", terminated),
				// With publishNotReadyAddresses, even a pod that has terminated is ready.
				podEndpoint("published", "10.0.0.6", withConditions(true, false, true)))},
			want: []endpointSummary{
				{ID: "ready", Address: "10.0.0.1", Health: catalog.Healthy, Ports: map[string]uint16{"http": 8080}},
				{ID: "unset", Address: "10.0.0.2", Health: catalog.Healthy, Ports: map[string]uint16{"http": 8080}},
				{ID: "unready", Address: "10.0.0.3", Health: catalog.Unhealthy, Ports: map[string]uint16{"http": 8080}},
				{ID: "leaving", Address: "10.0.0.4", Health: catalog.Draining, Ports: map[string]uint16{"http": 8080}},
				{ID: "gone", Address: "10.0.0.5", Health: catalog.Unknown, Ports: map[string]uint16{"http": 8080}},
				{ID: "published", Address: "10.0.0.6", Health: catalog.Healthy, Ports: map[string]uint16{"http": 8080}},
			},
		},
		"zones are the slice's, else the node's": {
			ports: http,
			slices: []*discoveryv1.EndpointSlice{testSlice("s", "web",
				podEndpoint("p1", "10.0.0.1", func(e *discoveryv1.Endpoint) { e.Zone, e.NodeName = new("west-a"), new("n1") }),
				podEndpoint("p2", "10.0.0.2", func(e *discoveryv1.Endpoint) { e.NodeName = new("n2") }),
				podEndpoint("p3", "10.0.0.3", func(e *discoveryv1.Endpoint) { e.NodeName = new("unknown") }))},
			want: []endpointSummary{
				{ID: "p1", Address: "10.0.0.1", Health: catalog.Healthy, Zone: "west-a", Ports: map[string]uint16{"http": 8080}},
				{ID: "p2", Address: "10.0.0.2", Health: catalog.Healthy, Zone: "b", Ports: map[string]uint16{"http": 8080}},
				{ID: "p3", Address: "10.0.0.3", Health: catalog.Healthy, Ports: map[string]uint16{"http": 8080}},
			},
		},
		// In this case and the next, the healthier of two entries for one address wins.
		"an endpoint in two slices for a moment": {
			ports: http,
			slices: []*discoveryv1.EndpointSlice{
				testSlice("s", "web", podEndpoint("p1", "10.0.0.1", notReady)),
				testSlice("t", "web", podEndpoint("p1", "10.0.0.1"))},
			want: []endpointSummary{{ID: "p1", Address: "10.0.0.1", Health: catalog.Healthy, Ports: map[string]uint16{"http": 8080}}},
		},
		"an address that another pod has now": {
			ports: http,
			slices: []*discoveryv1.EndpointSlice{
				testSlice("s", "web", podEndpoint("z-old", "10.0.0.1", terminated)),
				testSlice("t", "web", podEndpoint("a-new", "10.0.0.1"))},
			want: []endpointSummary{{ID: "a-new", Address: "10.0.0.1", Health: catalog.Healthy, Ports: map[string]uint16{"http": 8080}}},
		},
		// The newer slice wins, whatever its name.
		"a port that changes its number": {
			ports: http,
			slices: []*discoveryv1.EndpointSlice{
				edited(testSlice("a-new", "web", podEndpoint("p1", "10.0.0.1")), newer, withPorts("http", 9090)),
				testSlice("z-old", "web", podEndpoint("p1", "10.0.0.1"))},
			want: []endpointSummary{{ID: "p1", Address: "10.0.0.1", Health: catalog.Healthy, Ports: map[string]uint16{"http": 9090}}},
		},
		"a pod whose ports are in two slices": {
			ports: []corev1.ServicePort{{Name: "http", Port: 80}, {Name: "metrics", Port: 81}},
			slices: []*discoveryv1.EndpointSlice{
				testSlice("s", "web", podEndpoint("p1", "10.0.0.1")),
				edited(testSlice("t", "web", podEndpoint("p1", "10.0.0.1")), withPorts("metrics", 9090))},
			want: []endpointSummary{{
				ID:      "p1",
				Address: "10.0.0.1",
				Health:  catalog.Healthy,
				Ports:   map[string]uint16{"http": 8080, "metrics": 9090},
			}},
		},
		// The lower address gets the UID as its ID, and the other one its own address.
		"one pod listed with two addresses": {
			ports:  http,
			slices: []*discoveryv1.EndpointSlice{testSlice("s", "web", podEndpoint("p1", "10.0.0.2"), podEndpoint("p1", "10.0.0.1"))},
			want: []endpointSummary{
				{ID: "p1", Address: "10.0.0.1", Health: catalog.Healthy, Ports: map[string]uint16{"http": 8080}},
				{ID: "10.0.0.2", Address: "10.0.0.2", Health: catalog.Healthy, Ports: map[string]uint16{"http": 8080}},
			},
		},
		"only the first address has a meaning": {
			ports: http,
			slices: []*discoveryv1.EndpointSlice{testSlice("s", "web", podEndpoint("p1", "10.0.0.1", func(e *discoveryv1.Endpoint) {
				e.Addresses = append(e.Addresses, "10.0.0.2")
			}))},
			want: []endpointSummary{{ID: "p1", Address: "10.0.0.1", Health: catalog.Healthy, Ports: map[string]uint16{"http": 8080}}},
		},
		"imported slices are not exported again": {
			ports: http,
			slices: []*discoveryv1.EndpointSlice{
				edited(testSlice("s", "web", podEndpoint("p1", "10.0.0.1")), func(s *discoveryv1.EndpointSlice) {
					s.Labels[discoveryv1.LabelManagedBy] = "federator.dev"
				}),
				edited(testSlice("t", "web", podEndpoint("p2", "10.0.0.2")), func(s *discoveryv1.EndpointSlice) {
					s.Labels[mcs.LabelSourceCluster] = "other"
				})},
			want: nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			for range 2 {
				set, v := derive(serviceObjects{
					cluster: "west",
					export:  testExport("web"),
					service: testService("web", c.ports...),
					slices:  c.slices,
					zone:    zones,
				})
				if diff := cmp.Diff(c.want, summarize(set.Endpoints), cmpopts.EquateEmpty()); diff != "" || !v.Valid || v.Reason != "Valid" {
					t.Errorf("got the verdict %+v, want a valid one; endpoints (-want +got):\n%s", v, diff)
				}
				c.slices = reversed(c.slices) // the order of the slices must not matter
			}
		})
	}
}

func reversed[T any](s []T) (out []T) {
	for i := len(s) - 1; i >= 0; i-- {
		out = append(out, s[i])
	}
	return out
}

// Each case edits a ClusterIP Service with three ports, and makes the matching change to the expected set.
func TestPropertiesAreDerivedFromTheService(t *testing.T) {
	ports := []corev1.ServicePort{
		{Name: "http", Port: 80, Protocol: corev1.ProtocolTCP, AppProtocol: new("kubernetes.io/h2c")},
		{Name: "dns", Port: 53, Protocol: corev1.ProtocolUDP},
		{Name: "old", Port: 90},
	}
	base := catalog.EndpointSet{
		SetKey: catalog.SetKey{
			Cluster: "west",
			Service: catalog.ServiceName{Namespace: "shop", Name: "web"},
		}, Source: "kube", CreatedAt: t0,
		Ports: []catalog.Port{
			{Name: "http", Number: 80, Protocol: catalog.TCP, AppProtocol: "kubernetes.io/h2c"},
			{Name: "dns", Number: 53, Protocol: catalog.UDP},
			{Name: "old", Number: 90, Protocol: catalog.TCP},
		},
	}
	// Kubernetes' default timeout is three hours, or 10800 s.
	withAffinity := func(seconds *int32) func(*corev1.Service) {
		return func(s *corev1.Service) {
			s.Spec.SessionAffinity = corev1.ServiceAffinityClientIP
			s.Spec.SessionAffinityConfig = &corev1.SessionAffinityConfig{ClientIP: &corev1.ClientIPConfig{TimeoutSeconds: seconds}}
		}
	}
	for name, c := range map[string]struct {
		edit func(*corev1.Service)
		want func(*catalog.EndpointSet)
	}{
		"ports": {edit: func(*corev1.Service) {}, want: func(*catalog.EndpointSet) {}},
		"node ports": {
			edit: func(s *corev1.Service) { s.Spec.Type = corev1.ServiceTypeNodePort },
			want: func(*catalog.EndpointSet) {},
		},
		"load balancers": {
			edit: func(s *corev1.Service) { s.Spec.Type = corev1.ServiceTypeLoadBalancer },
			want: func(*catalog.EndpointSet) {},
		},
		"headless": {
			edit: func(s *corev1.Service) { s.Spec.ClusterIP = corev1.ClusterIPNone },
			want: func(e *catalog.EndpointSet) { e.Headless = true },
		},
		"headless without any port": {
			edit: func(s *corev1.Service) { s.Spec.ClusterIP, s.Spec.Ports = corev1.ClusterIPNone, nil },
			want: func(e *catalog.EndpointSet) { e.Headless, e.Ports = true, nil },
		},
		"affinity":                 {edit: withAffinity(new(int32(60))), want: func(e *catalog.EndpointSet) { e.AffinitySeconds = 60 }},
		"default affinity timeout": {edit: withAffinity(nil), want: func(e *catalog.EndpointSet) { e.AffinitySeconds = 10800 }},
		"affinity is limited to a day": {
			edit: withAffinity(new(int32(1 << 30))),
			want: func(e *catalog.EndpointSet) { e.AffinitySeconds = 86400 },
		},
	} {
		t.Run(name, func(t *testing.T) {
			service, want := testService("web", ports...), base
			c.edit(service)
			c.want(&want)
			got, _ := derive(serviceObjects{cluster: "west", export: testExport("web"), service: service, zone: zones})
			if diff := cmp.Diff(&want, got, cmpopts.EquateEmpty()); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestHeadlessEndpointsKeepTheirHostnames(t *testing.T) {
	named := podEndpoint("p1", "10.0.0.1", func(e *discoveryv1.Endpoint) { e.Hostname = new("web-0") })
	in := serviceObjects{
		cluster: "west",
		export:  testExport("web"),
		service: testService("web"),
		slices:  []*discoveryv1.EndpointSlice{testSlice("s", "web", named, podEndpoint("p2", "10.0.0.2"))},
		zone:    zones,
	}
	if set, _ := derive(in); set.Endpoints[0].Hostname != "" {
		t.Error("an endpoint behind a virtual address has a hostname")
	}
	in.service.Spec.ClusterIP = corev1.ClusterIPNone
	set, _ := derive(in)
	if set.Endpoints[0].Hostname != "web-0" || set.Endpoints[1].Hostname != "" {
		t.Errorf("expected the hostname web-0 on the first endpoint only, found %+v", set.Endpoints)
	}
}

// A Service that cannot be exported gives an invalid verdict and no set. If only parts are unusable, the export stays valid,
// and the verdict's message lists them.
func TestVerdictReportsErrorsAndOmissions(t *testing.T) {
	// many has 12 slices of 1,000 endpoints each.
	many := make([]*discoveryv1.EndpointSlice, 12)
	for i := range many {
		many[i] = testSlice(fmt.Sprint("s", i), "web")
		for j := range 1000 {
			many[i].Endpoints = append(many[i].Endpoints,
				podEndpoint(fmt.Sprint(i, "-", j), netip.AddrFrom4([4]byte{10, byte(i), byte(j >> 8), byte(j)}).String()))
		}
	}
	for name, c := range map[string]struct {
		service       *corev1.Service
		slices        []*discoveryv1.EndpointSlice
		valid         bool
		reason        string
		wantMessage   string
		wantEndpoints int
	}{
		"no service": {reason: "NoService", wantMessage: "there is no Service shop/web", wantEndpoints: 0},
		"external name": {
			service:       &corev1.Service{Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeExternalName}},
			reason:        "InvalidServiceType",
			wantMessage:   "ExternalName",
			wantEndpoints: 0,
		},
		"many ports": {
			service:       testService("web", make([]corev1.ServicePort, 129)...),
			reason:        "TooManyPorts",
			wantMessage:   "129 ports, expected at most 128",
			wantEndpoints: 0,
		},
		"an FQDN slice": {
			service: testService("web"),
			slices: []*discoveryv1.EndpointSlice{
				edited(testSlice("s", "web", podEndpoint("p1", "db.example")), func(s *discoveryv1.EndpointSlice) {
					s.AddressType = discoveryv1.AddressTypeFQDN
				}), testSlice("t", "web", podEndpoint("p2", "10.0.0.1"))},
			valid:         true,
			reason:        "Valid",
			wantMessage:   "FQDN",
			wantEndpoints: 1,
		},
		// They are unspecified, multicast, IPv6 in an IPv4 slice, unparsable and missing.
		"invalid addresses": {
			service: testService("web"),
			slices: []*discoveryv1.EndpointSlice{testSlice("s", "web", podEndpoint("a", "0.0.0.0"), podEndpoint("b", "224.0.0.1"),
				podEndpoint("c", "fd00::1"), podEndpoint("d", "nonsense"), discoveryv1.Endpoint{})},
			valid:         true,
			reason:        "Valid",
			wantMessage:   "5 endpoint(s) are left out",
			wantEndpoints: 0,
		},
		// The slice lacks the Service's port http. Its endpoint is reported, but still exported.
		"an absent port": {
			service:       testService("web"),
			slices:        []*discoveryv1.EndpointSlice{edited(testSlice("s", "web", podEndpoint("a", "10.0.0.1")), withPorts("other", 1))},
			valid:         true,
			reason:        "Valid",
			wantMessage:   "do not listen on every port",
			wantEndpoints: 1,
		},
		"too many endpoints": {
			service:       testService("web"),
			slices:        many,
			valid:         true,
			reason:        "Valid",
			wantMessage:   "12000 endpoints, expected at most 10000",
			wantEndpoints: 10_000,
		},
		"nothing wrong": {
			service:       testService("web"),
			slices:        []*discoveryv1.EndpointSlice{testSlice("s", "web", podEndpoint("a", "10.0.0.1"))},
			valid:         true,
			reason:        "Valid",
			wantMessage:   "is exported",
			wantEndpoints: 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			set, v := derive(serviceObjects{cluster: "west", export: testExport("web"), service: c.service, slices: c.slices, zone: zones})
			if v.Valid != c.valid || v.Reason != c.reason || !strings.Contains(v.Message, c.wantMessage) {
				t.Fatalf("got %+v, want valid=%v %s %q", v, c.valid, c.reason, c.wantMessage)
			}
			if (set != nil) != c.valid {
				t.Fatalf("got a set: %t, want one exactly if the export is valid", set != nil)
			}
			if v.UID != "export-web" || v.Generation != 3 || v.Service.String() != "shop/web" {
				t.Errorf("got %+v, want the UID, generation and name of testExport", v)
			}
			if set != nil && len(set.Endpoints) != c.wantEndpoints {
				t.Errorf("%d endpoints, want %d", len(set.Endpoints), c.wantEndpoints)
			}
		})
	}
}

// Pod CIDRs and internal node addresses are mapped to the node's zone, also from the deprecated label and field. Invalid values
// are skipped.
func TestTopologyFromNodes(t *testing.T) {
	node := func(name, zone string, cidrs ...string) *corev1.Node {
		return &corev1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelTopologyZone: zone}},
			Spec:       corev1.NodeSpec{PodCIDRs: cidrs},
		}
	}
	old := &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: "old", Labels: map[string]string{corev1.LabelFailureDomainBetaZone: "Zone_A.1"}},
		Spec:       corev1.NodeSpec{PodCIDR: "10.9.0.0/24"},
	}
	host := node("host", "b")
	host.Status.Addresses = []corev1.NodeAddress{
		{Type: corev1.NodeHostName, Address: "host"}, {Type: corev1.NodeInternalIP, Address: "192.168.1.7"},
		{Type: corev1.NodeInternalIP, Address: "fd00:2::7"},
		{Type: corev1.NodeExternalIP, Address: "203.0.113.7"}, {Type: corev1.NodeInternalIP, Address: "fe80::1%eth0"},
	}
	p := topologyOf([]*corev1.Node{
		host,
		node("n1", "a", "10.1.0.0/24", "fd00:1::/64"),
		node("n2", "b", "10.2.0.7/24", "nonsense"),
		node("n3", "a", "10.3.0.0/24"),
		node("n4", "b", "10.3.0.0/24"),
		node("n5", ""),
		old,
	})
	type network struct{ Prefix, Zone string }
	var got []network
	for _, c := range p.prefixes {
		got = append(got, network{c.Prefix.String(), c.Zone})
	}
	want := []network{
		{Prefix: "10.1.0.0/24", Zone: "a"},
		{Prefix: "10.2.0.0/24", Zone: "b"},
		{Prefix: "10.3.0.0/24", Zone: ""},         // n3 and n4 share it, and are in different zones
		{Prefix: "10.9.0.0/24", Zone: "zone-a-1"}, // converted to a DNS label
		{Prefix: "192.168.1.7/32", Zone: "b"},     // only internal addresses of a node count
		{Prefix: "fd00:1::/64", Zone: "a"},
		{Prefix: "fd00:2::7/128", Zone: "b"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	for name, want := range map[string]string{"n1": "a", "old": "zone-a-1", "n5": "", "none": ""} {
		if got := p.zone(name); got != want {
			t.Errorf("node %s: got the zone %q, want %q", name, got, want)
		}
	}
}

func TestDeriveOmitsValuesThatOtherRegionsReject(t *testing.T) {
	long := strings.Repeat("a", 254)
	service := testService("web", corev1.ServicePort{Name: "http", Port: 80, Protocol: corev1.ProtocolTCP, AppProtocol: &long})
	// A pod's UID is the endpoint's ID. One that is an address, missing, too long or unprintable gives way to the endpoint's address.
	slice := testSlice("web-1", "web", podEndpoint("10.0.0.2", "10.0.0.1"), discoveryv1.Endpoint{Addresses: []string{"10.0.0.2"}},
		podEndpoint(strings.Repeat("x", 600), "10.0.0.3"), podEndpoint("a\nb", "10.0.0.4"), podEndpoint("0fdb3ec1-7a", "10.0.0.5"))
	set, v := derive(serviceObjects{
		cluster: "west",
		export:  testExport("web"),
		service: service,
		slices:  []*discoveryv1.EndpointSlice{slice},
		zone:    func(string) string { return "" },
	})
	var ids []string
	for _, e := range set.Endpoints {
		ids = append(ids, e.ID)
	}
	if diff := cmp.Diff([]string{"10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "0fdb3ec1-7a"}, ids); diff != "" {
		t.Errorf("ids: %s", diff)
	}
	if set.Ports[0].AppProtocol != "" || !strings.Contains(v.Message, "1 appProtocol(s) of more than 253 bytes are left out") {
		t.Errorf("got the appProtocol %q and the message %q, want it omitted and reported", set.Ports[0].AppProtocol, v.Message)
	}
}
