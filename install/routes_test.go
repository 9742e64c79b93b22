package install

import (
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/ingress/kubefeed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/replica/v1alpha1"
)

// clusterWithRoutes has a ServiceExport that opts in, a route that federator rejects, and one that
// only Istio rejects.
func clusterWithRoutes(t *testing.T) (*laptop.Cluster, *dynamicfake.FakeDynamicClient) {
	const istio = `{controllerName: istio.io/mesh, conditions: [{type: Accepted, status: "False"}]}`
	const ours = `{controllerName: federator.dev/mesh, conditions: [{type: Accepted, status: "False", reason: UnsupportedValue, ` +
		`message: bad regex}]}`
	var objects []runtime.Object
	for _, text := range []string{
		`{apiVersion: multicluster.x-k8s.io/v1beta1, kind: ServiceExport, metadata: {namespace: shop, name: web, annotations: ` +
			`{federator.dev/routes: "true"}}}`,
		`{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {namespace: shop, name: both}, status: {parents: [` +
			ours + `, ` + istio + `]}}`,
		`{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {namespace: shop, name: theirs}, status: {parents: [` +
			istio + `]}}`,
	} {
		o := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(text), &o.Object); err != nil {
			t.Fatal(err)
		}
		objects = append(objects, o)
	}
	lists := map[schema.GroupVersionResource]string{
		gatewayResource("httproutes"): "HTTPRouteList", gatewayResource("grpcroutes"): "GRPCRouteList",
		{Group: "multicluster.x-k8s.io", Version: "v1beta1", Resource: "serviceexports"}: "ServiceExportList",
	}
	for _, resource := range append(ownKinds(), "egresspolicies", "externalservices") {
		lists[v1alpha1.GroupVersion().WithResource(resource)] = resource + "List"
	}
	for _, k := range kubefeed.AllKinds() {
		lists[k.Resource] = string(k.Name) + "List"
	}
	client := dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), lists, objects...)
	return &laptop.Cluster{Dynamic: client}, client
}

// The cluster has a route that federator rejects for a bad regex, and one that only Istio rejects. check reports only the first.
// Once the HTTPRoute CRD is gone, it reports the ServiceExport shop/web instead, which opts in to routes.
func TestCheckReportsRejectedRoutesAndAMissingGatewayAPI(t *testing.T) {
	c, client := clusterWithRoutes(t)
	expect := func(code, found string) {
		t.Helper()
		var l problemList
		l.examine(&Facts{}, lookAtRoutes(t.Context(), c))
		if len(l.problems) != 1 || l.problems[0].GetCode() != code || !strings.Contains(l.problems[0].GetFound(), found) {
			t.Errorf("got %v, want only %s with %q", l.problems, code, found)
		}
	}
	expect("not-accepted", "UnsupportedValue: bad regex")
	client.PrependReactor("list", "httproutes", func(a clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewNotFound(a.GetResource().GroupResource(), "")
	})
	expect("gateway-crds", "shop/web")
}

// An AccessPolicy is accepted, but its status warns that a rule has no effect. check reports that after the rejected route that
// clusterWithRoutes always has.
func TestCheckReportsAnOverruledAccessPolicy(t *testing.T) {
	c, client := clusterWithRoutes(t)
	policy := &unstructured.Unstructured{}
	const text = `{apiVersion: federator.dev/v1alpha1, kind: AccessPolicy, metadata: {namespace: shop, name: web}, status: {conditions: [
		{type: Accepted, status: "True"}, {type: federator.dev/Warning, status: "True", reason: Conflicted, message: "allow[0] has no effect"}]}}`
	if err := yaml.Unmarshal([]byte(strings.ReplaceAll(text, "\t", " ")), &policy.Object); err != nil {
		t.Fatal(err)
	}
	if err := client.Tracker().Create(v1alpha1.GroupVersion().WithResource("accesspolicies"), policy, "shop"); err != nil {
		t.Fatal(err)
	}
	var l problemList
	l.examine(&Facts{}, lookAtRoutes(t.Context(), c))
	if len(l.problems) != 2 || l.problems[1].GetCode() != "overruled" || !strings.Contains(l.problems[1].GetFound(), "allow[0] has no effect") {
		t.Errorf("got %v, want the rejected route and the overruled policy", l.problems)
	}
}

// The status of the route "both" has one entry of federator and one of Istio. Only Istio's must remain.
func TestUninstallRemovesOnlyOurEntriesFromTheStatusOfARoute(t *testing.T) {
	c, client := clusterWithRoutes(t)
	written, err := writtenStatuses(t.Context(), c)
	if err != nil || len(written) != 1 {
		t.Fatalf("got %v, %v, want one status", written, err)
	}
	if err := written[0].withdraw(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	route, err := client.Resource(gatewayResource("httproutes")).Namespace("shop").Get(t.Context(), "both", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if own, others := parentStatuses(route); len(own) != 0 || len(others) != 1 {
		t.Errorf("got %v, want only Istio's entry", route.Object["status"])
	}
}
