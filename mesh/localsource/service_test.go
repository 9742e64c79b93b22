package localsource

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/imports"
)

func parse[T any](t *testing.T, text string) *T {
	t.Helper()
	object := new(T)
	if err := yaml.UnmarshalStrict([]byte(text), object); err != nil {
		t.Fatal(err)
	}
	return object
}

func TestOnlyKubeProxyCanChooseForSomeServices(t *testing.T) {
	for text, want := range map[string]bool{
		`spec: {sessionAffinity: None, internalTrafficPolicy: Cluster, externalTrafficPolicy: Local}`: false,
		`spec: {sessionAffinity: ClientIP}`:                                     true,
		`spec: {internalTrafficPolicy: Local}`:                                  true,
		`spec: {trafficDistribution: PreferSameNode}`:                           true,
		`metadata: {labels: {service.kubernetes.io/service-proxy-name: other}}`: true,
		`metadata: {namespace: default, name: kubernetes}`:                      true,
	} {
		if got := convertService(parse[corev1.Service](t, text), nil).NodeChooses; got != want {
			t.Errorf("%s: got %t", text, got)
		}
	}
	hinted := parse[discoveryv1.EndpointSlice](t, `endpoints: [{addresses: [10.0.0.1], hints: {forZones: [{name: a}]}}]`)
	if !convertService(&corev1.Service{}, []*discoveryv1.EndpointSlice{hinted}).NodeChooses {
		t.Error("the hints are ignored")
	}
}

func TestAServiceHasTheAddressesAndPortsThatKubeProxyForwards(t *testing.T) {
	s := convertService(parse[corev1.Service](t, `
spec:
  clusterIPs: [10.96.0.1]
  externalIPs: [192.0.2.1, "2001:db8::1"]
  loadBalancerSourceRanges: [192.0.2.0/24]
  ports: [{name: dns, port: 53, protocol: UDP}, {name: a, port: 80, targetPort: web, appProtocol: http}, {name: b, port: 81, targetPort: 8081}]
status:
  loadBalancer:
    ingress: [{ip: 192.0.2.1}, {ip: 192.0.2.2, ipMode: VIP}, {ip: 192.0.2.3, ipMode: Proxy}, {hostname: example.org}]`), nil)
	const want = "[10.96.0.1] [192.0.2.1 192.0.2.2] true [{a http 80 0 web} {b  81 8081 }]"
	if got := fmt.Sprint(s.Addresses, s.External, s.FiltersExternal, s.Ports); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if s := convertService(parse[corev1.Service](t, `spec: {clusterIPs: [None], externalIPs: [192.0.2.1]}`), nil); len(s.Addresses)+len(s.External) > 0 {
		t.Errorf("a headless Service has addresses: %+v", s)
	}
}

func TestOnlyADerivedServiceHasClustersetIPs(t *testing.T) {
	for name, want := range map[string]string{imports.DerivedName(catalog.ServiceName{Namespace: "shop", Name: "web"}): "web", "copy": ""} {
		text := fmt.Sprintf(`metadata: {namespace: shop, name: %s, labels: {%s: web}}`, name, imports.LabelImport)
		if got := convertService(parse[corev1.Service](t, text), nil).Imports; got != want {
			t.Errorf("%s imports %q", name, got)
		}
	}
}

func TestEndpointsAreReadAsKubeProxyReadsThem(t *testing.T) {
	produced := parse[discoveryv1.EndpointSlice](t, `
metadata: {labels: {endpointslice.kubernetes.io/managed-by: endpointslice-controller.k8s.io}}
ports: [{name: a, port: 8080}, {name: dns, port: 53, protocol: UDP}, {name: all}]
endpoints:
- {addresses: [10.0.0.1, 10.0.0.9], targetRef: {uid: first}}
- {addresses: [10.0.0.2], conditions: {ready: false, serving: true, terminating: true}}
- {addresses: [10.0.0.3], conditions: {ready: false, serving: false, terminating: true}}
- {addresses: [10.0.0.4], conditions: {ready: true, serving: false}}`)
	manual := parse[discoveryv1.EndpointSlice](t, `{ports: [{port: 80}], endpoints: [{addresses: [10.0.0.5], targetRef: {uid: stale}}, {addresses: []}]}`)
	names := parse[discoveryv1.EndpointSlice](t, `{addressType: FQDN, endpoints: [{addresses: [10.0.0.6]}]}`)
	var got string
	for _, e := range convertService(&corev1.Service{}, []*discoveryv1.EndpointSlice{produced, manual, names}).Endpoints {
		got += fmt.Sprintf("%s %v %d %q\n", e.Address, e.Ports, e.State, e.Pod)
	}
	const want = `10.0.0.1 map[a:8080] 0 "first"
10.0.0.2 map[a:8080] 1 ""
10.0.0.3 map[a:8080] 2 ""
10.0.0.4 map[a:8080] 0 ""
10.0.0.5 map[:80] 0 ""
`
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

// A sidecar would call the endpoints of other clusters in plaintext if it took them from the slices.
func TestTheSlicesOfAKeptNameAreNoEndpoints(t *testing.T) {
	for entry, overflows := range map[string]bool{
		`{addresses: [10.1.0.1], conditions: {ready: true}, hints: {forZones: [{name: a}]}}`: true,
		`{addresses: [10.1.0.1], conditions: {ready: false}}`:                                false,
		`{addresses: [10.0.0.1], conditions: {ready: true}, targetRef: {kind: Pod}}`:         false,
	} {
		slice := parse[discoveryv1.EndpointSlice](t, `{metadata: {labels: {federator.dev/kept-name: "true"}}, endpoints: [`+entry+`]}`)
		s := convertService(&corev1.Service{}, []*discoveryv1.EndpointSlice{slice})
		if len(s.Endpoints) > 0 || s.NodeChooses || s.Overflows != overflows {
			t.Errorf("%s: got %+v", entry, s)
		}
	}
}
