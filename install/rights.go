package install

import (
	"context"
	"fmt"
	"slices"
	"strings"

	authv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
)

// Purpose is an operation on a cluster, which determines the required permissions.
type Purpose int

// The purposes.
const (
	// ToAsk queries a replica and reads the installed objects.
	ToAsk Purpose = iota
	// ToJoin joins the cluster to a federation.
	ToJoin
	// ToInstall applies the manifests of package deploy.
	ToInstall
	// ToUnlink scales the StatefulSet to zero.
	ToUnlink
	// ToUninstall also deletes the installed objects.
	ToUninstall
	// ToInstallGateway applies the objects of the gateways, in addition to ToInstall.
	ToInstallGateway
	// ToInstallSidecars applies the webhook configuration, in addition to ToInstall.
	ToInstallSidecars
	// ToInstallDaemonSet applies the DaemonSet in kube-system, in addition to ToInstall.
	ToInstallDaemonSet
	// ToRemoveSidecars deletes the webhook configuration, and the permissions that sidecars need.
	ToRemoveSidecars
	// ToRemoveIngress deletes the ingress controller, and the permissions that ingress needs.
	ToRemoveIngress
	// ToRemoveDaemonSet deletes the DaemonSet in kube-system, with its account and its roles.
	ToRemoveDaemonSet
)

// Needs returns the permissions that the purposes require, for an installation in namespace.
func Needs(namespace string, purposes ...Purpose) []Right {
	var out []Right
	for _, p := range purposes {
		for _, r := range needs(p, namespace) {
			out = lists.AppendNew(out, r)
		}
	}
	return out
}

// needsWithDNS is like Needs, and adds the permissions to remove an existing DNS forwarding rule.
func needsWithDNS(namespace string, purposes []Purpose, dns *DNSFacts) []Right {
	out := Needs(namespace, purposes...)
	if slices.Contains(purposes, ToUninstall) {
		if change, err := PlanNoDNS(*dns); err == nil && !change.None() { // otherwise the DNS configuration is not touched
			out = append(out, change.rights()[1:]...) // Needs already includes get
		}
	}
	return out
}

func onSystemConfigMaps(verb string) Right {
	return Right{Verb: verb, Resource: "configmaps", Namespace: metav1.NamespaceSystem}
}

// rights returns the permissions that the change requires, with get first.
func (c *Change) rights() []Right {
	switch {
	case c.edit != nil && c.Create:
		return []Right{onAddOn(c.edit.Kind, "get"), onAddOn(c.edit.Kind, "create")}
	case c.edit != nil:
		return []Right{onAddOn(c.edit.Kind, "get"), onAddOn(c.edit.Kind, "update")}
	case c.Create:
		return []Right{onSystemConfigMaps("get"), onSystemConfigMaps("create")}
	case c.Delete: // deleting the last key also deletes the ConfigMap
		return []Right{onSystemConfigMaps("get"), onSystemConfigMaps("update"), onSystemConfigMaps("delete")}
	}
	return []Right{onSystemConfigMaps("get"), onSystemConfigMaps("update")}
}

func needs(p Purpose, namespace string) []Right {
	const rbac = "rbac.authorization.k8s.io"
	namespaced := func(group, resource string, verbs ...string) []Right {
		return rights(namespace, group, resource, verbs)
	}
	clusterWide := func(group, resource string, verbs ...string) []Right { return rights("", group, resource, verbs) }
	apply := func(group, resource string) []Right { return namespaced(group, resource, "create", "patch") }
	ask := slices.Concat(namespaced("apps", "statefulsets", "get"), namespaced("", "configmaps", "get"), namespaced("", "pods", "list"),
		[]Right{{Verb: "create", Resource: "pods", Subresource: "exec", Namespace: namespace}})
	switch p {
	case ToJoin:
		return slices.Concat(ask, namespaced("", "secrets", "get", "create", "delete"))
	case ToInstall:
		return slices.Concat(ask,
			clusterWide("", "namespaces", "get", "create", "patch"),
			clusterWide(rbac, "clusterroles", "get", "create", "patch"), clusterWide(rbac, "clusterrolebindings", "get", "create", "patch"),
			clusterWide("apiextensions.k8s.io", "customresourcedefinitions", "get", "create", "patch"),
			apply("", "serviceaccounts"), apply("", "services"), apply("", "configmaps"), apply("apps", "statefulsets"),
			apply("policy", "poddisruptionbudgets"), apply("networking.k8s.io", "networkpolicies"),
			apply(rbac, "roles"), apply(rbac, "rolebindings"),
			namespaced("", "pods", "delete"), namespaced("coordination.k8s.io", "leases", "get"))
	case ToInstallGateway:
		return slices.Concat(namespaced("apps", "deployments", "get", "create", "patch"), namespaced("", "services", "get"))
	case ToInstallSidecars:
		return clusterWide("admissionregistration.k8s.io", "mutatingwebhookconfigurations", "get", "create", "patch")
	case ToInstallDaemonSet:
		return slices.Concat(rights(metav1.NamespaceSystem, "apps", "daemonsets", []string{"get", "create", "patch"}),
			rights(metav1.NamespaceSystem, "", "serviceaccounts", []string{"create", "patch"}))
	case ToRemoveSidecars:
		return slices.Concat(clusterWide("admissionregistration.k8s.io", "mutatingwebhookconfigurations", "get", "delete"),
			clusterWide(rbac, "clusterroles", "delete"), clusterWide(rbac, "clusterrolebindings", "delete"))
	case ToRemoveDaemonSet:
		return slices.Concat(rights(metav1.NamespaceSystem, "apps", "daemonsets", []string{"get", "delete"}),
			rights(metav1.NamespaceSystem, "", "serviceaccounts", []string{"get", "delete"}),
			clusterWide(rbac, "clusterroles", "get", "delete"), clusterWide(rbac, "clusterrolebindings", "get", "delete"))
	case ToRemoveIngress:
		return slices.Concat(namespaced("apps", "deployments", "get", "delete"),
			clusterWide(rbac, "clusterroles", "get", "delete"), clusterWide(rbac, "clusterrolebindings", "get", "delete"))
	case ToUnlink:
		return slices.Concat(ask, namespaced("apps", "statefulsets", "patch"))
	case ToUninstall:
		return slices.Concat(ask, namespaced("apps", "statefulsets", "patch"), clusterWide("", "namespaces", "delete"), []Right{onSystemConfigMaps("get")},
			clusterWide(rbac, "clusterroles", "delete"), clusterWide(rbac, "clusterrolebindings", "delete"),
			clusterWide("multicluster.x-k8s.io", "serviceimports", "list", "delete"), clusterWide("discovery.k8s.io", "endpointslices", "list", "delete"),
			clusterWide("", "services", "list", "patch", "delete"),
			clusterWide("multicluster.x-k8s.io", "serviceexports", "list"), rightToPatchStatus("multicluster.x-k8s.io", "serviceexports"),
			clusterWide("federator.dev", "resolutionpolicies", "list"), rightToPatchStatus("federator.dev", "resolutionpolicies"))
	}
	return ask
}

func rights(namespace, group, resource string, verbs []string) []Right {
	out := make([]Right, len(verbs))
	for i, v := range verbs {
		out[i] = Right{Verb: v, Group: group, Resource: resource, Namespace: namespace}
	}
	return out
}

func rightToPatchStatus(group, resource string) []Right {
	return []Right{{Verb: "patch", Group: group, Resource: resource, Subresource: "status"}}
}

func denied(ctx context.Context, c *laptop.Cluster, wanted []Right) ([]Right, error) {
	var out []Right
	for _, r := range wanted {
		review, err := c.Core.AuthorizationV1().SelfSubjectAccessReviews().Create(ctx, &authv1.SelfSubjectAccessReview{
			Spec: authv1.SelfSubjectAccessReviewSpec{ResourceAttributes: &authv1.ResourceAttributes{
				Verb: r.Verb, Group: r.Group, Resource: r.Resource, Subresource: r.Subresource, Namespace: r.Namespace,
			}},
		}, metav1.CreateOptions{})
		if err != nil {
			return nil, fmt.Errorf("check the permission to %s: %w", r, err)
		}
		if !review.Status.Allowed {
			out = append(out, r)
		}
	}
	return out, nil
}

// explainDenial adds the missing permission and a fix to an RBAC denial. It returns other errors
// unchanged, including 403 responses from quotas, admission and terminating namespaces.
func explainDenial(at installed.Target, err error, wanted Right) error {
	if !apierrors.IsForbidden(err) || !strings.Contains(err.Error(), " cannot ") {
		return err
	}
	return fmt.Errorf("expected to be allowed to %s, found that the user of the context is not (%w); use an administrator's context, or ask for this permission; see %s",
		wanted, err, at.Kubectl("auth can-i "+wanted.String()))
}
