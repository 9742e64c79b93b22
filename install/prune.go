package install

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/federator/federator/install/components"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/pod"
)

// balancerName matches the Services of one pod, and captures the pod's ordinal.
var balancerName = regexp.MustCompile(`^federator-(\d+)(-gossip)?$`)

// optionalKind is a kind of object that only some installations have, and the names of its objects.
type optionalKind struct {
	resource schema.GroupVersionResource
	names    *regexp.Regexp
}

func optionalKinds() []optionalKind {
	const rbac = "rbac.authorization.k8s.io"
	role := regexp.MustCompile(`^federator-loadbalancer$`)
	return []optionalKind{
		{corev1.SchemeGroupVersion.WithResource("services"), balancerName},
		{corev1.SchemeGroupVersion.WithResource("services"), regexp.MustCompile("^" + pod.SharedService + "$")},
		{schema.GroupVersionResource{Group: rbac, Version: "v1", Resource: "rolebindings"}, role},
		{schema.GroupVersionResource{Group: rbac, Version: "v1", Resource: "roles"}, role},
		{schema.GroupVersionResource{Group: "monitoring.coreos.com", Version: "v1", Resource: "servicemonitors"}, regexp.MustCompile(`^federator$`)},
	}
}

// gatewayKinds are the kinds of the gateways' objects. The Deployment is deleted first, and the Service
// last, so that the gateways can drain.
func gatewayKinds() (kinds []optionalKind) {
	for _, resource := range []schema.GroupVersionResource{
		{Group: "apps", Version: "v1", Resource: "deployments"}, {Group: "policy", Version: "v1", Resource: "poddisruptionbudgets"},
		{Group: "networking.k8s.io", Version: "v1", Resource: "networkpolicies"}, {Version: "v1", Resource: "serviceaccounts"}, {Version: "v1", Resource: "services"},
	} {
		kinds = append(kinds, optionalKind{resource, regexp.MustCompile("^" + gatewayName + "$")})
	}
	return kinds
}

// Leftover is an object that [Install] once applied, and that the manifests no longer have.
type Leftover struct {
	resource schema.GroupVersionResource
	object   *unstructured.Unstructured
	// optional is set instead of the fields above for an object of sidecars, nodes, ingress or egress, in any namespace.
	optional *components.Object
}

func (l Leftover) String() string {
	if l.optional != nil {
		return l.optional.String()
	}
	return l.object.GetKind() + " " + l.object.GetName()
}

func (l Leftover) is(kind string) bool { return l.object != nil && l.object.GetKind() == kind }

func (l Leftover) delete(ctx context.Context, c *laptop.Cluster) error {
	if l.optional != nil {
		return l.optional.Delete(ctx)
	}
	options := metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(l.object.GetUID()))}
	return deleteError(l.String(), c.Dynamic.Resource(l.resource).Namespace(c.Namespace).Delete(ctx, l.object.GetName(), options))
}

// Leftovers finds what [Prune] would delete. Objects that were applied by other means are never
// among them, and a paused installation (zero replicas) keeps its load balancers with their addresses.
func Leftovers(ctx context.Context, c *laptop.Cluster, manifests []byte) ([]Leftover, error) {
	wanted, err := Objects(manifests)
	if err != nil {
		return nil, err
	}
	target, err := targetOf(manifests)
	if err != nil {
		return nil, err
	}
	keepsBalancers := target.replicas == 0 && pod.Exposure(target.expose).UsesLoadBalancer()
	var out []Leftover
	kinds := optionalKinds()
	selector := laptop.Selector
	if target.network != "" {
		kinds = append(gatewayKinds(), kinds...)
		selector = "app.kubernetes.io/name in (federator," + gatewayName + ")"
	}
	for _, kind := range kinds {
		list, err := c.Dynamic.Resource(kind.resource).Namespace(c.Namespace).List(ctx, metav1.ListOptions{LabelSelector: selector})
		if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) { // the check command reports unused load balancers later
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("list the %s of %s: %w", kind.resource.Resource, c.Context, err)
		}
		for i := range list.Items {
			o := &list.Items[i]
			keptBalancer := keepsBalancers && o.GetKind() == "Service" && o.GetName() != gatewayName
			needed := keptBalancer || containsObject(wanted, o.GetKind(), o.GetName())
			if !needed && appliedByInstall(o.GetManagedFields()) && kind.names.MatchString(o.GetName()) && o.GetDeletionTimestamp() == nil {
				out = append(out, Leftover{resource: kind.resource, object: o})
			}
		}
	}
	unwanted, err := unwantedOptional(ctx, c, wanted)
	for _, o := range unwanted {
		out = append(out, Leftover{optional: &o})
	}
	return out, err
}

// Prune deletes the [Leftovers] once no pod uses them any more: a replica that is scaled away needs
// its load balancers to leave its region. It also names the disks that are kept.
func Prune(ctx context.Context, c *laptop.Cluster, manifests []byte, progress func(string)) error {
	leftovers, err := Leftovers(ctx, c, manifests)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(leftovers, func(l Leftover) bool { return !l.is("ServiceMonitor") }) { // no pod needs a ServiceMonitor
		if err := poll(ctx, func(ctx context.Context) (string, error) { return balancersInUse(ctx, c, progress) }, progress); err != nil {
			return err
		}
	}
	for _, l := range leftovers {
		if l.String() == "DaemonSet "+installed.OldCNIDaemon {
			if err := awaitNewCNIDaemons(ctx, c, progress); err != nil {
				return err
			}
		}
		if err := l.delete(ctx, c); err != nil {
			return fmt.Errorf("context %s is installed, but an unused object stays: %w", c.Context, err)
		}
		progress("deleted " + l.String() + ", which is no longer used")
		if l.is("Deployment") { // the gateways must drain before their Service is deleted
			if err := awaitDrained(ctx, c, progress); err != nil {
				return err
			}
		}
	}
	if disks := unusedDisks(ctx, c); len(disks) > 0 {
		progress("note: the disks of replicas that were scaled away are kept; to delete them: " +
			installed.TargetOf(c).KubectlInNamespace("delete pvc "+strings.Join(disks, " ")))
	}
	return nil
}

// balancersInUse says which pod still uses load balancers that are to be deleted.
func balancersInUse(ctx context.Context, c *laptop.Cluster, progress func(string)) (string, error) {
	f := Again(ctx, c) // the cluster's current facts
	if f.Unreachable != "" {
		return "the API server: " + f.Unreachable, nil
	}
	if err := replaceStalePods(ctx, c, &f, progress); err != nil {
		return "", err
	}
	for _, p := range f.Pods {
		scaledAway := laptop.Ordinal(p.Name) >= f.Replicas
		if p.usesOldBalancer(f.Expose) || (p.hasOwnBalancers && scaledAway) {
			return "pod " + p.Name + " to stop using its load balancers", nil
		}
	}
	return "", nil
}

func unusedDisks(ctx context.Context, c *laptop.Cluster) (names []string) {
	claims, err := c.Core.CoreV1().PersistentVolumeClaims(c.Namespace).List(ctx, metav1.ListOptions{LabelSelector: laptop.Selector})
	replicas := Installed(ctx, c).Replicas
	if err != nil || replicas == 0 { // a paused installation needs its disks again
		return nil
	}
	for _, claim := range claims.Items {
		if laptop.Ordinal(strings.TrimPrefix(claim.Name, claimPrefix)) >= replicas {
			names = append(names, claim.Name)
		}
	}
	return names
}
