package install

import (
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/ingress/provisioner"
	"github.com/federator/federator/kube/laptop"
)

// clusterWithGateways adds a Gateway of federator whose certificate is missing, and one of Istio.
func clusterWithGateways(t *testing.T) *laptop.Cluster {
	c, client := clusterWithRoutes(t)
	const written = `managedFields: [{manager: federator-ingress, subresource: status, operation: Update}]`
	for _, o := range []struct{ resource, manifest string }{
		{"gatewayclasses", `{kind: GatewayClass, metadata: {name: public}, spec: {controllerName: federator.dev/gateway}}`},
		{"gateways", `{kind: Gateway, metadata: {namespace: shop, name: web, ` + written + `}, spec: {gatewayClassName: public}, status: {
  conditions: [{type: Accepted, status: "False", observedGeneration: 1}],
  listeners: [{name: https, conditions: [{type: ResolvedRefs, status: "False", reason: InvalidCertificateRef}]}]}}`},
		{"gateways", `{kind: Gateway, metadata: {namespace: shop, name: of-istio}, spec: {gatewayClassName: istio}, status: {
  conditions: [{type: Accepted, status: "False", observedGeneration: 1}]}}`},
		{"backendtlspolicies", `{kind: BackendTLSPolicy, metadata: {namespace: shop, name: web, ` + written + `}, status: {ancestors: [
  {controllerName: federator.dev/gateway, conditions: [{type: Accepted, status: "True", observedGeneration: 1}]}, {controllerName: istio.io/gateway}]}}`},
	} {
		object := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(o.manifest), &object.Object); err != nil {
			t.Fatal(err)
		}
		object.SetAPIVersion("gateway.networking.k8s.io/v1")
		if _, err := client.Resource(gatewayResource(o.resource)).Namespace(object.GetNamespace()).Create(t.Context(), object, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// The cluster has federator's Gateway shop/web, whose https listener has an invalid certificate, and a rejected Gateway of
// Istio. For each state of the ingress controller, check must name the cause, and never mention Istio's Gateway.
func TestCheckReportsWhatKeepsGatewaysFromRunning(t *testing.T) {
	for _, test := range []struct {
		ingress            provisioner.Snapshot
		wantCode, wantText string
	}{
		{
			ingress:  provisioner.Snapshot{},
			wantCode: "warning ingress-disabled",
			wantText: "shop/web",
		},
		{
			ingress:  provisioner.Snapshot{Enabled: true},
			wantCode: "warning gateway-not-programmed",
			wantText: "listener https: InvalidCertificateRef",
		},
		{
			ingress:  provisioner.Snapshot{Enabled: true, ControllerLacks: "it has no ready pod"},
			wantCode: "error ingress-controller",
			wantText: "no ready pod",
		},
		{
			// Without this CRD, a replica that starts serves no Gateway at all.
			ingress:  provisioner.Snapshot{Enabled: true, MissingKinds: []string{"edgepolicies"}},
			wantCode: "error ingress-crds",
			wantText: "EdgePolicy",
		},
		{
			// Of the Gateway API's kinds, only missing gateways and httproutes cause a warning.
			ingress:  provisioner.Snapshot{Enabled: true, MissingKinds: []string{"gateways"}},
			wantCode: "warning ingress-crds",
			wantText: "gateways",
		},
		{
			ingress:  provisioner.Snapshot{Enabled: true, MissingKinds: []string{"tcproutes"}},
			wantCode: "info ingress-crds",
			wantText: "tcproutes",
		},
	} {
		f := member("a")
		f.ingress = test.ingress
		f.ingress.LookAtGateways(t.Context(), clusterWithGateways(t))
		problems := Examine(f)
		i := slices.Index(codes(problems), test.wantCode)
		if i < 0 || !strings.Contains(problems[i].GetExpected()+problems[i].GetFound(), test.wantText) {
			t.Errorf("got %v, want %s with %q", problems, test.wantCode, test.wantText)
		}
		if strings.Contains(problemsText(problems), "of-istio") {
			t.Errorf("got %v, want nothing about Istio's Gateway", problems)
		}
		expectHelmAdvice(t, test.wantCode, Examine(withHelm(f)))
	}
}

// federator has written a status on a route, a Gateway and a BackendTLSPolicy. Uninstalling removes all three, but keeps Istio's
// entry in the policy's status.
func TestUninstallRemovesOnlyTheStatusesOfOurGateways(t *testing.T) {
	c := clusterWithGateways(t)
	written, err := writtenStatuses(t.Context(), c)
	if err != nil || len(written) != 3 {
		t.Fatalf("got %v, %v, want a route, a Gateway and a policy", written, err)
	}
	for _, status := range written {
		if err := status.withdraw(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	if left, err := writtenStatuses(t.Context(), c); err != nil || len(left) > 0 {
		t.Errorf("got %v, %v, want no status of federator left", left, err)
	}
	policy, err := c.Dynamic.Resource(gatewayResource("backendtlspolicies")).Namespace("shop").Get(t.Context(), "web", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if _, others := parentStatuses(policy); len(others) != 1 {
		t.Errorf("got %v, want Istio's entry to remain", policy.Object["status"])
	}
}
