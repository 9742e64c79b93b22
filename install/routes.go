package install

import (
	"context"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/kubefeed"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/exports"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/replica/objectsync"
)

var (
	codeGatewayCRDs = problem.ClusterRoutes.Declare("gateway-crds", problem.Warning, "Gateway API CRDs are missing",
		problem.See("../mesh/routes.md#routes-in-kubernetes"))
	codeNotAccepted = problem.ClusterRoutes.Declare("not-accepted", problem.Error|problem.Warning, "Route or policy is not accepted")
	codeOverruled   = problem.ClusterRoutes.Declare("overruled", problem.Warning, "Another policy overrules a rule",
		problem.See("../mesh/defaults.md"))
)

// routeFacts are what the check command finds in the statuses of a cluster's routes and policies.
type routeFacts struct {
	// withoutAPI are the ServiceExports that opt in to routes, if the Gateway API is not installed.
	withoutAPI []string
	rejected   []rejectedObject
	// overruled are accepted policies that another policy overrules. The replicas report only those of exported services.
	overruled []rejectedObject
}

// rejectedObject is a route or a policy that does not take effect as it was written.
type rejectedObject struct{ resource, namespace, name, why string }

func gatewayResource(name string) schema.GroupVersionResource {
	return schema.GroupVersionResource{Group: objectsync.GatewayGroup, Version: "v1", Resource: name}
}

// routingStatuses finds the routes and their policies that have a status from federator. It skips
// the kinds that are not installed, or that the user may not list.
func routingStatuses(ctx context.Context, c *laptop.Cluster) (found []writtenStatus) {
	resources := objectsync.RoutesAndPolicies()
	for _, k := range kubefeed.AllKinds() {
		if k.Name != traffic.ReferenceGrant && !slices.Contains(resources, k.Resource) {
			resources = append(resources, k.Resource)
		}
	}
	for _, resource := range resources {
		list, err := c.Dynamic.Resource(resource).List(ctx, metav1.ListOptions{})
		if err != nil {
			continue
		}
		for i := range list.Items {
			if o := &list.Items[i]; len(ownConditions(o)) > 0 {
				found = append(found, writtenStatus{resource, o})
			}
		}
	}
	return found
}

// sharedStatusList names the list in an object's status that controllers share, or returns "" if the status has one writer.
func sharedStatusList(o *unstructured.Unstructured) string {
	switch kind := o.GroupVersionKind(); {
	case kind.Group != objectsync.GatewayGroup:
		return ""
	case strings.HasSuffix(kind.Kind, "Route"):
		return "parents"
	case strings.HasSuffix(kind.Kind, "Policy"):
		return "ancestors"
	}
	return ""
}

// parentStatuses divides the entries of an object's [sharedStatusList] into federator's and those of other controllers.
func parentStatuses(route *unstructured.Unstructured) (own []map[string]any, others []any) {
	entries, _, _ := unstructured.NestedSlice(route.Object, "status", sharedStatusList(route))
	others = []any{} // not nil, because the CRD requires the list when it is written back
	for _, entry := range entries {
		m, _ := entry.(map[string]any)
		if m["controllerName"] == objectsync.ControllerName || m["controllerName"] == ingress.ControllerName {
			own = append(own, m)
		} else {
			others = append(others, entry)
		}
	}
	return own, others
}

// ownConditions returns the conditions that federator wrote on a route or a policy.
// All conditions of federator's own kinds count. Those at the top of a Gateway API status count only if its ingress wrote them.
func ownConditions(o *unstructured.Unstructured) (all []any) {
	writtenByIngress := slices.ContainsFunc(o.GetManagedFields(), func(f metav1.ManagedFieldsEntry) bool {
		return f.Manager == ingress.FieldManager && f.Subresource == "status"
	})
	if o.GroupVersionKind().Group != objectsync.GatewayGroup || writtenByIngress {
		all, _, _ = unstructured.NestedSlice(o.Object, "status", "conditions")
	}
	if writtenByIngress { // skip the CRD's default conditions, which have no generation
		all = slices.DeleteFunc(all, func(c any) bool {
			condition, _ := c.(map[string]any)
			return condition["observedGeneration"] == nil
		})
	}
	parents, _ := parentStatuses(o)
	for _, parent := range parents {
		conditions, _ := parent["conditions"].([]any)
		all = append(all, conditions...)
	}
	return all
}

// protects reports whether the objects of a resource keep callers out, or traffic encrypted.
func protects(resource string) bool {
	return slices.Contains([]string{
		"accesspolicies", "mtlspolicies", "edgepolicies", "egresspolicies", "backendtlspolicies", "namespacepolicies", "federationpolicies",
	}, resource)
}

func lookAtRoutes(ctx context.Context, c *laptop.Cluster) (f routeFacts) {
	for _, s := range routingStatuses(ctx, c) {
		if s.resource == gatewayResource("gateways") { // provisioner.Snapshot reports the problems of Gateways
			continue
		}
		for _, condition := range ownConditions(s.object) {
			m, _ := condition.(map[string]any)
			why := fmt.Sprintf("%v: %.300v", m["reason"], m["message"])
			o := rejectedObject{s.resource.GroupResource().String(), s.object.GetNamespace(), s.object.GetName(), why}
			if m["type"] == "Accepted" && m["status"] == "False" {
				f.rejected = append(f.rejected, o)
				break
			}
			hasAllowRules := s.resource.Resource == "accesspolicies" || s.resource.Resource == "egresspolicies"
			if hasAllowRules && m["type"] == "federator.dev/Warning" && m["reason"] == string(traffic.Conflicted) {
				f.overruled = append(f.overruled, o)
			}
		}
	}
	if _, err := c.Dynamic.Resource(gatewayResource("httproutes")).List(ctx, metav1.ListOptions{Limit: 1}); !apierrors.IsNotFound(err) {
		return f // only NotFound shows that the Gateway API is missing
	}
	serviceExports := schema.GroupVersionResource{Group: mcsv1beta1.GroupName, Version: mcsVersion, Resource: mcsv1beta1.ServiceExportPluralName}
	if list, err := c.Dynamic.Resource(serviceExports).List(ctx, metav1.ListOptions{}); err == nil {
		for _, export := range list.Items {
			if export.GetAnnotations()[exports.RoutesAnnotation] == "true" {
				f.withoutAPI = append(f.withoutAPI, export.GetNamespace()+"/"+export.GetName())
			}
		}
	}
	return f
}

// Examine reports these problems. The replicas' own checks cannot, because a rejected object never reaches the federation.
func (f routeFacts) Examine(facts *installed.Facts) []feature.Problem {
	var out feature.Problems
	if names := f.withoutAPI; len(names) > 0 {
		out.Note(warning, codeGatewayCRDs, "the CustomResourceDefinitions of the Gateway API",
			"none, although these ServiceExports opt in to routes: "+brief.List(names, installed.MaxNamed),
			"install the Gateway API's standard channel, version 1.1 or later (docs/mesh/routes.md)")
	}
	const maxReported = 20
	for _, o := range f.rejected[:min(len(f.rejected), maxReported)] {
		kind, _, _ := strings.Cut(o.resource, ".")
		severity := warning
		if protects(kind) {
			severity = feature.Error
		}
		out.Note(severity, codeNotAccepted, fmt.Sprintf("%s/%s/%s to be accepted", kind, o.namespace, o.name), o.why,
			"correct the object; see "+facts.Kubectl(fmt.Sprintf("-n %s describe %s %s", o.namespace, o.resource, o.name)))
	}
	if more := len(f.rejected) - maxReported; more > 0 {
		out.Note(warning, codeNotAccepted, "all routes and policies to be accepted", fmt.Sprintf("%d more that are not", more),
			"correct those above, and run the check again")
	}
	for _, o := range f.overruled[:min(len(f.overruled), maxReported)] {
		kind, _, _ := strings.Cut(o.resource, ".")
		out.Note(warning, codeOverruled, fmt.Sprintf("all rules of %s/%s/%s to apply", kind, o.namespace, o.name), o.why,
			"remove the rule, or ask an admin to allow those calls; see "+facts.Kubectl(fmt.Sprintf("-n %s describe %s %s", o.namespace, o.resource, o.name)))
	}
	return out
}
