package link

import (
	"context"
	"fmt"
	"slices"
	"strings"

	authv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/kube/installed"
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
	// ToInstallCNI applies the DaemonSet in kube-system, in addition to ToInstallSidecars.
	ToInstallCNI
	// ToRemoveSidecars deletes the webhook configuration, and the permissions that sidecars need.
	ToRemoveSidecars
	// ToRemoveIngress deletes the ingress controller, and the permissions that ingress needs.
	ToRemoveIngress
)

// Needs returns the permissions that the purposes require, for an installation in namespace.
func Needs(namespace string, purposes ...Purpose) []Right {
	var out []Right
	for _, p := range purposes {
		for _, r := range needs(p, namespace) {
			if !slices.Contains(out, r) {
				out = append(out, r)
			}
		}
	}
	return out
}

// wanted is like Needs, and adds the permissions to remove an existing DNS forwarding rule.
func wanted(namespace string, purposes []Purpose, dns *DNSFacts) []Right {
	out := Needs(namespace, purposes...)
	if slices.Contains(purposes, ToUninstall) {
		if change, err := PlanNoDNS(*dns); err == nil && !change.None() { // otherwise the DNS configuration is not touched
			out = append(out, change.rights()[1:]...) // Needs already includes get
		}
	}
	return out
}

// inSystem returns a permission on the ConfigMaps in kube-system.
func inSystem(verb string) Right {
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
		return []Right{inSystem("get"), inSystem("create")}
	case c.Delete: // deleting the last key also deletes the ConfigMap
		return []Right{inSystem("get"), inSystem("update"), inSystem("delete")}
	}
	return []Right{inSystem("get"), inSystem("update")}
}

func needs(p Purpose, namespace string) []Right {
	namespaced := func(group, resource string, verbs ...string) []Right {
		return rights(namespace, group, resource, verbs)
	}
	clusterWide := func(group, resource string, verbs ...string) []Right { return rights("", group, resource, verbs) }
	ask := slices.Concat(namespaced("apps", "statefulsets", "get"), namespaced("", "configmaps", "get"), namespaced("", "pods", "list"),
		[]Right{{Verb: "create", Resource: "pods", Subresource: "exec", Namespace: namespace}})
	switch p {
	case ToJoin:
		return slices.Concat(ask, namespaced("", "secrets", "get", "create", "delete"))
	case ToInstall:
		out := slices.Concat(ask, clusterWide("", "namespaces", "get", "create", "patch"))
		for _, kind := range [][2]string{{"rbac.authorization.k8s.io", "clusterroles"}, {"rbac.authorization.k8s.io", "clusterrolebindings"}, {"apiextensions.k8s.io", "customresourcedefinitions"}} {
			out = append(out, clusterWide(kind[0], kind[1], "get", "create", "patch")...)
		}
		for _, kind := range [][2]string{
			{"", "serviceaccounts"}, {"", "services"}, {"", "configmaps"}, {"apps", "statefulsets"}, {"policy", "poddisruptionbudgets"},
			{"networking.k8s.io", "networkpolicies"}, {"rbac.authorization.k8s.io", "roles"}, {"rbac.authorization.k8s.io", "rolebindings"},
		} {
			out = append(out, namespaced(kind[0], kind[1], "create", "patch")...)
		}
		return slices.Concat(out, namespaced("", "pods", "delete"), namespaced("coordination.k8s.io", "leases", "get"))
	case ToInstallGateway:
		return slices.Concat(namespaced("apps", "deployments", "get", "create", "patch"), namespaced("", "services", "get"))
	case ToInstallSidecars:
		return clusterWide("admissionregistration.k8s.io", "mutatingwebhookconfigurations", "get", "create", "patch")
	case ToInstallCNI:
		return slices.Concat(rights(metav1.NamespaceSystem, "apps", "daemonsets", []string{"get", "create", "patch"}),
			rights(metav1.NamespaceSystem, "", "serviceaccounts", []string{"create", "patch"}))
	case ToRemoveSidecars:
		return slices.Concat(clusterWide("admissionregistration.k8s.io", "mutatingwebhookconfigurations", "get", "delete"),
			clusterWide("rbac.authorization.k8s.io", "clusterroles", "delete"), clusterWide("rbac.authorization.k8s.io", "clusterrolebindings", "delete"))
	case ToRemoveIngress:
		const rbac = "rbac.authorization.k8s.io"
		return slices.Concat(namespaced("apps", "deployments", "get", "delete"),
			clusterWide(rbac, "clusterroles", "get", "delete"), clusterWide(rbac, "clusterrolebindings", "get", "delete"))
	case ToUnlink:
		return slices.Concat(ask, namespaced("apps", "statefulsets", "patch"))
	case ToUninstall:
		return slices.Concat(ask, namespaced("apps", "statefulsets", "patch"), clusterWide("", "namespaces", "delete"), []Right{inSystem("get")},
			clusterWide("rbac.authorization.k8s.io", "clusterroles", "delete"), clusterWide("rbac.authorization.k8s.io", "clusterrolebindings", "delete"),
			clusterWide("multicluster.x-k8s.io", "serviceimports", "list", "delete"),
			clusterWide("multicluster.x-k8s.io", "serviceexports", "list"), statuses("multicluster.x-k8s.io", "serviceexports"),
			clusterWide("federator.dev", "resolutionpolicies", "list"), statuses("federator.dev", "resolutionpolicies"))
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

// statuses returns the permission to patch a kind's status.
func statuses(group, resource string) []Right {
	return []Right{{Verb: "patch", Group: group, Resource: resource, Subresource: "status"}}
}

// denied returns the wanted permissions that the user lacks.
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

// refusal adds the missing permission and a fix to an RBAC denial. It returns other errors
// unchanged, including 403 responses from quotas, admission and terminating namespaces.
func refusal(at installed.Target, err error, wanted Right) error {
	if !apierrors.IsForbidden(err) || !strings.Contains(err.Error(), " cannot ") {
		return err
	}
	return fmt.Errorf("expected to be allowed to %s, found that the user of the context is not (%w); use an administrator's context, or ask for this permission; see %s",
		wanted, err, at.Kubectl("auth can-i "+wanted.String()))
}
