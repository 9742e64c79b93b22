//go:build e2e && linux

package kube_test

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	mcs "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/replica/v1alpha1"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

const gatewayGroup = "gateway.networking.k8s.io"

// ofRoutes reports whether a rule is needed only for routes, their policies and rollouts.
func ofRoutes(r rbacv1.PolicyRule) bool {
	return r.APIGroups[0] == gatewayGroup || r.APIGroups[0] == definitions().Group || strings.HasPrefix(r.Resources[0], "trafficpolicies")
}

func resourceOf(kind string) schema.GroupVersionResource {
	if resource, own := ownResources()[kind]; own {
		return v1alpha1.GroupVersion().WithResource(resource)
	}
	return schema.GroupVersionResource{Group: gatewayGroup, Version: "v1", Resource: strings.ToLower(kind) + "s"}
}

// routes installs the Gateway API under running replicas, and then writes what Flagger and Argo
// Rollouts write. The EndpointSlices of the imports show where kube-proxy sends connections.
func routes(x *fixture) {
	module, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "sigs.k8s.io/gateway-api").Output()
	must.OK(x, err)
	for _, region := range []string{west, eu} {
		must.OK(x, installOwn(x.Context(), x.of(region)))
		must.OK(x, installDefinitions(x.Context(), x.of(region), filepath.Join(strings.TrimSpace(string(module)), "config/crd/standard"),
			resourceOf("HTTPRoute"), resourceOf("GRPCRoute"), resourceOf("ReferenceGrant")))
	}
	x.inNamespaces(west, eu)
	flagger(x)
	argoRollouts(x)
	policiesAndRollouts(x)
}

// flaggerRoute is the spec that Flagger writes for a mesh.
func flaggerRoute(weight int) string {
	return fmt.Sprintf(`{parentRefs: [{group: core, kind: Service, name: web, port: 80}], rules: [{matches: [{path: {type: PathPrefix, value: /}}], backendRefs: [
		{group: "", kind: Service, name: web-primary, port: 80, weight: %d}, {group: "", kind: Service, name: web-canary, port: 80, weight: %d}]}]}`, 100-weight, weight)
}

func flagger(x *fixture) {
	initialize := func(region, primary string) {
		x.put(region, "web", web(), primary)
		x.put(region, "web-primary", web(), primary)
		x.put(region, "web-canary", web())
		x.exportWithRoutes(region, "web")
		x.accepted(region, "HTTPRoute", "web", flaggerRoute(0))
	}
	initialize(eu, "10.1.0.1")
	x.ready(west, "web", "10.1.0.1")
	x.back(eu, "web-canary", web().Ports, "10.1.0.2")
	x.accepted(eu, "HTTPRoute", "web", flaggerRoute(50))
	x.ready(west, "web", "10.1.0.1", "10.1.0.2")
	x.back(eu, "web-canary", web().Ports, "10.1.0.2!")
	x.ready(west, "web", "10.1.0.1")
	x.back(eu, "web-canary", web().Ports, "10.1.0.2")
	x.accepted(eu, "HTTPRoute", "web", flaggerRoute(100))
	x.ready(west, "web", "10.1.0.2")
	for _, region := range []string{west, eu} {
		if _, err := x.of(region).Clients.MCS.MulticlusterV1beta1().ServiceImports(x.ns).Get(x.Context(), "web-canary", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			x.Errorf("%s imports the unexported backend: %v", region, err)
		}
	}

	// A second controller writes a route of the same name, and is at another step.
	initialize(west, "10.0.0.1")
	x.back(west, "web-canary", web().Ports, "10.0.0.2")
	x.accepted(west, "HTTPRoute", "web", flaggerRoute(50))
	x.ready(west, "web", "10.0.0.1", "10.0.0.2")
	x.ready(eu, "web", "10.1.0.2")

	// Promotion: the primary gets the new version, and the canary is scaled to zero.
	x.back(eu, "web-primary", web().Ports, "10.1.0.3")
	x.accepted(eu, "HTTPRoute", "web", flaggerRoute(0))
	x.back(eu, "web-canary", web().Ports)
	x.ready(eu, "web", "10.1.0.3")

	x.write(eu, "HTTPRoute", "web", `{parentRefs: [{group: core, kind: Service, name: web, port: 80}], rules: [{matches: [{path: {type: RegularExpression, value: "("}}]}]}`)
	x.reports(eu, "HTTPRoute", "web", "Accepted=False UnsupportedValue")
	x.ready(eu, "web", "10.1.0.3")
}

// argoRollouts starts with two backends that select the same pod, and appends a header rule.
func argoRollouts(x *fixture) {
	route := func(weight int, more string) string {
		return fmt.Sprintf(`{parentRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: api}], rules: [
			{backendRefs: [{name: api-stable, port: 80, weight: %d}, {name: api-canary, port: 80, weight: %d}]}, %s]}`, 100-weight, weight, more)
	}
	for _, name := range []string{"api", "api-stable", "api-canary"} {
		x.put(eu, name, web(), "10.1.1.1")
	}
	x.export(eu, "api")
	x.accepted(eu, "GRPCRoute", "api", route(0, ""))
	x.back(eu, "api-canary", web().Ports, "10.1.1.2")
	x.accepted(eu, "GRPCRoute", "api", route(100, `{matches: [{headers: [{name: X-Canary, value: "yes"}]}], backendRefs: [{name: api-canary, port: 80}]}`))
	x.reports(eu, "GRPCRoute", "api", "federator.dev/FullySupported=False IgnoredBySomeClients")
	x.ready(west, "api", "10.1.1.2")
	must.OK(x, x.objects(eu, "GRPCRoute").Delete(x.Context(), "api", metav1.DeleteOptions{}))
	x.ready(west, "api", "10.1.1.1")
}

func policiesAndRollouts(x *fixture) {
	x.accepted(eu, "TrafficPolicy", "api", `{targetRefs: [{kind: Service, name: api}], timeouts: {request: 1.5s}}`)
	x.accepted(eu, "TelemetryPolicy", "api", `{targetRefs: [{kind: Service, name: api}], accessLog: {}}`)
	x.write(eu, "MTLSPolicy", "api", `{}`)
	x.reports(eu, "MTLSPolicy", "api", "Accepted=False Pending") // the export names no identities
	for _, name := range []string{"deleted", "orphaned"} {
		x.write(eu, "AccessPolicy", name, `{targetRefs: [{kind: Service, name: api}], deny: [{paths: [/`+name+`]}]}`)
		x.reports(eu, "AccessPolicy", name, "Accepted=True Accepted")
	}
	observer := x.testbed.Replicas(west)[0]
	denies := func(path string, want bool) {
		x.Helper()
		await.Until(x, soon, fmt.Sprintf("the denial of %s to be %v", path, want), func() error {
			if out := observer.CLI("resolve", x.ns+"/api", "--path", path, "--as", "shop/frontend").Out; strings.Contains(out, "accesspolicy/"+x.ns+path) != want {
				return fmt.Errorf("found %s", out)
			}
			return nil
		})
	}
	denies("/deleted", true)
	must.OK(x, x.objects(eu, "AccessPolicy").Delete(x.Context(), "deleted", metav1.DeleteOptions{}))
	denies("/deleted", false)
	must.OK(x, x.of(eu).Dynamic.Resource(definitions()).Delete(x.Context(), "accesspolicies.federator.dev", metav1.DeleteOptions{}))

	x.export(eu, "api-canary")
	x.write(eu, "Rollout", "api", `{service: api, to: api-canary, steps: [50, 100], analysis: {maxErrorPercent: 0.5}}`)
	x.reports(eu, "Rollout", "api", "Ready=False Running")
	id, _, _ := unstructured.NestedString(x.get(eu, "Rollout", "api").Object, "status", "id")
	observer.CLI("rollout", "promote", id, "--full").OK(x)
	x.reports(eu, "Rollout", "api", "Ready=True Finished")
	must.OK(x, x.objects(eu, "Rollout").Delete(x.Context(), "api", metav1.DeleteOptions{}))
	x.ready(west, "api", "10.1.1.2")
	denies("/orphaned", true)
}

func (x *fixture) exportWithRoutes(region, name string) {
	x.Helper()
	export := &mcs.ServiceExport{ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: map[string]string{"federator.dev/routes": "true"}}}
	_, err := x.exports(region).Create(x.Context(), export, metav1.CreateOptions{})
	must.OK(x, err)
}

func (x *fixture) objects(region, kind string) dynamic.ResourceInterface {
	return x.of(region).Dynamic.Resource(resourceOf(kind)).Namespace(x.ns)
}

func (x *fixture) get(region, kind, name string) *unstructured.Unstructured {
	x.Helper()
	o, err := x.objects(region, kind).Get(x.Context(), name, metav1.GetOptions{})
	must.OK(x, err)
	return o
}

// write applies an object.
func (x *fixture) write(region, kind, name, spec string) {
	x.Helper()
	spec = strings.ReplaceAll(spec, "\t", " ")
	body, err := yaml.YAMLToJSON(fmt.Appendf(nil, "{apiVersion: %s, kind: %s, metadata: {name: %s}, spec: %s}", resourceOf(kind).GroupVersion(), kind, name, spec))
	must.OK(x, err)
	_, err = x.objects(region, kind).Patch(x.Context(), name, types.ApplyPatchType, body, metav1.PatchOptions{FieldManager: "test", Force: new(true)})
	must.OK(x, err)
}

// accepted applies an object, and waits as Flagger does.
func (x *fixture) accepted(region, kind, name, spec string) {
	x.Helper()
	x.write(region, kind, name, spec)
	x.reports(region, kind, name, "Accepted=True Accepted", "ResolvedRefs=True ResolvedRefs")
}

// reports waits for conditions of the current generation, each as "TYPE=STATUS REASON". Those of a
// route must be in an entry with exactly its parent reference.
func (x *fixture) reports(region, kind, name string, want ...string) {
	x.Helper()
	await.Until(x, soon, fmt.Sprintf("%s %s in %s to report %q", kind, name, region, want), func() error {
		var o struct {
			Metadata metav1.ObjectMeta
			Spec     struct{ ParentRefs []json.RawMessage }
			Status   struct {
				Conditions []metav1.Condition
				Parents    []struct {
					ParentRef      json.RawMessage
					ControllerName string
					Conditions     []metav1.Condition
				}
			}
		}
		data, err := x.get(region, kind, name).MarshalJSON()
		must.OK(x, err)
		must.OK(x, json.Unmarshal(data, &o))
		conditions := o.Status.Conditions
		for _, p := range o.Status.Parents {
			if p.ControllerName == "federator.dev/mesh" && string(p.ParentRef) == string(o.Spec.ParentRefs[0]) {
				conditions = p.Conditions
			}
		}
		for _, w := range want {
			if !slices.ContainsFunc(conditions, func(c metav1.Condition) bool {
				return c.ObservedGeneration == o.Metadata.Generation && fmt.Sprintf("%s=%s %s", c.Type, c.Status, c.Reason) == w
			}) {
				return fmt.Errorf("found generation %d with %+v", o.Metadata.Generation, conditions)
			}
		}
		return nil
	})
}

// ready waits until exactly these addresses of an import receive connections.
func (x *fixture) ready(region, name string, want ...string) {
	x.Helper()
	await.Until(x, soon, fmt.Sprintf("%s in %s to lead to %v", name, region, want), func() error {
		all, err := x.slices(region, name)
		var got []string
		for _, s := range all {
			for _, e := range s.Endpoints {
				if *e.Conditions.Ready {
					got = append(got, e.Addresses[0])
				}
			}
		}
		if slices.Sort(got); err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("found %v", got)
		}
		return err
	})
}
