package link

import (
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/internal/ingress/provisioner"
	"github.com/federator/federator/kube/laptop"
)

// clusterWithGateways adds a Gateway of federator whose certificate is missing, and one of Istio.
func clusterWithGateways(t *testing.T) *laptop.Cluster {
	c, client := clusterWithRoutes(t)
	const written = `managedFields: [{manager: federator-ingress, subresource: status, operation: Update}]`
	for _, o := range [][2]string{
		{"gatewayclasses", `{kind: GatewayClass, metadata: {name: public}, spec: {controllerName: federator.dev/gateway}}`},
		{"gateways", `{kind: Gateway, metadata: {namespace: shop, name: web, ` + written + `}, spec: {gatewayClassName: public}, status: {
  conditions: [{type: Accepted, status: "False", observedGeneration: 1}],
  listeners: [{name: https, conditions: [{type: ResolvedRefs, status: "False", reason: InvalidCertificateRef}]}]}}`},
		{"gateways", `{kind: Gateway, metadata: {namespace: shop, name: theirs}, spec: {gatewayClassName: istio}, status: {
  conditions: [{type: Accepted, status: "False", observedGeneration: 1}]}}`},
		{"backendtlspolicies", `{kind: BackendTLSPolicy, metadata: {namespace: shop, name: web, ` + written + `}, status: {ancestors: [
  {controllerName: federator.dev/gateway, conditions: [{type: Accepted, status: "True", observedGeneration: 1}]}, {controllerName: istio.io/gateway}]}}`},
	} {
		object := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(o[1]), &object.Object); err != nil {
			t.Fatal(err)
		}
		object.SetAPIVersion("gateway.networking.k8s.io/v1")
		if _, err := client.Resource(gatewayResource(o[0])).Namespace(object.GetNamespace()).Create(t.Context(), object, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func TestCheckReportsWhatKeepsGatewaysFromRunning(t *testing.T) {
	// Each key is the expected severity and code, and after the colon a part of the problem's text.
	for want, facts := range map[string]provisioner.Snapshot{
		"warning ingress-disabled: shop/web":                                    {},
		"warning gateway-not-programmed: listener https: InvalidCertificateRef": {Enabled: true},
		"error ingress-controller: no ready pod":                                {Enabled: true, ControllerLacks: "it has no ready pod"},
		"error ingress-crds: EdgePolicy":                                        {Enabled: true, MissingKinds: []string{"edgepolicies"}},
		"warning ingress-crds: gateways":                                        {Enabled: true, MissingKinds: []string{"gateways"}},
		"info ingress-crds: tcproutes":                                          {Enabled: true, MissingKinds: []string{"tcproutes"}},
	} {
		f := member("a")
		f.ingress = facts
		f.ingress.LookAtGateways(t.Context(), clusterWithGateways(t))
		problems := Examine(f)
		code, text, _ := strings.Cut(want, ": ")
		i := slices.Index(codes(problems), code)
		if i < 0 || !strings.Contains(problems[i].GetExpected()+problems[i].GetFound(), text) || strings.Contains(problemsText(problems), "theirs") {
			t.Errorf("expected %s, found %v", want, problems)
		}
		expectHelmAdvice(t, want, Examine(withHelm(f)))
	}
}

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
