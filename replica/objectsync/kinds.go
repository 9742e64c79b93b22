package objectsync

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/failover/evacuation/kubespec"
	"github.com/federator/federator/failover/rollout"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/kinds/egress"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/replica/v1alpha1"
)

// GatewayGroup is the API group of routes and ReferenceGrants.
const GatewayGroup = kinds.GatewayGroup

// kind describes a watched resource.
type kind struct {
	*kinds.Kind
	name traffic.Kind
	// copiedAs is the kind of the stored objects, or "" if none are stored.
	copiedAs catalog.ObjectKind
	// convert fills in an item from its object.
	convert func(*converter, *item)
	// localize, if set, fills in the part of a converted item that the cluster's sidecars get.
	localize func(*item)
	// volatile is true if the conversion depends on the catalog, and so cannot be cached.
	volatile bool
	// survivesCRD is true if a stored object stays when its CRD is deleted.
	survivesCRD bool
	// retire, if set, returns what to store in place of a deleted object. nil deletes it.
	retire func(stored []byte) []byte
}

// newKind has a case for each kind whose spec is not stored and merged as it is.
func newKind(declared *kinds.Kind) *kind {
	k := &kind{Kind: declared, name: traffic.Kind(declared.Name), convert: (*converter).verbatim, localize: localizeTraffic}
	k.copiedAs = declared.Kubernetes.CopiedAs
	switch k.name {
	case traffic.ReferenceGrant:
		k.convert = (*converter).grant
	case traffic.HTTPRoute:
		k.convert = (*converter).httpRoute
	case traffic.GRPCRoute:
		k.convert = (*converter).grpcRoute
	case traffic.TrafficPolicy:
		k.convert = (*converter).trafficPolicy
	case access.AccessPolicy:
		k.convert = (*converter).accessPolicy
		k.localize = localizeAccess
		k.survivesCRD = true
	case access.MTLSPolicy:
		k.convert = (*converter).mtlsPolicy
		k.localize = localizeMTLS
		k.volatile = true
		k.retire = retireMTLS
	case defaults.FederationPolicy, defaults.NamespacePolicy:
		k.convert = (*converter).validated
		k.localize = nil // the sidecars get the stored version
		k.survivesCRD = true
	case gateway.Kind:
		k.convert = (*converter).validated
		k.localize = nil // the sidecars get the stored version
	case kubespec.Kind:
		k.convert = (*converter).evacuation
		k.localize = nil
	case v1alpha1.KindResolutionPolicy:
		k.copiedAs = catalog.KindClusterPolicy
		k.convert = (*converter).resolutionPolicy
		k.localize = nil
	case egress.Kind:
		k.localize = localizeEgress
	case external.Kind:
		k.localize = localizeExternal
	}
	return k
}

func (k *kind) isRoute() bool { return k.name.Is(traffic.CategoryRoute) }

// isOnlyStored reports whether even the cluster's own sidecars get the kind from the federation's catalog.
func (k *kind) isOnlyStored() bool {
	return slices.Contains([]traffic.Kind{
		defaults.FederationPolicy, defaults.NamespacePolicy, gateway.Kind, kubespec.Kind, v1alpha1.KindResolutionPolicy,
	}, k.name)
}

// kindsWhere returns the kinds that [traffic.Merge] reads, in which routes come before policies, and then the others by name.
func kindsWhere(holds func(*kind) bool) []*kind {
	var merged, others []*kind
	for _, declared := range builtin.All() {
		switch k := newKind(declared); {
		case !holds(k):
		case k.name.Decoder() != nil:
			merged = append(merged, k)
		default:
			others = append(others, k)
		}
	}
	slices.SortFunc(others, func(a, b *kind) int { return cmp.Compare(a.name, b.name) })
	return append(merged, others...)
}

// storedKinds returns the kinds that are copied to the federation.
func storedKinds() []*kind {
	return kindsWhere(func(k *kind) bool { return k.copiedAs != "" })
}

// sidecarKinds returns the kinds that only the cluster's sidecars get.
func sidecarKinds() []*kind {
	return kindsWhere(func(k *kind) bool { return k.Kubernetes.Component == kindindex.Sidecars })
}

// rolloutKind returns the kind whose objects start rollouts. They are not stored; see rollouts.go.
func rolloutKind() *kind { return newKind(rollout.RolloutKind()) }

// drillKind returns the kind whose objects start drills. They are not stored either; see drills.go.
func drillKind() *kind { return newKind(builtin.DrillKind()) }

// localKinds returns the kinds of a cluster with a local catalog. Without sidecars, nothing there enforces access.
func localKinds(stored []*kind, sidecars bool) []*kind {
	if sidecars {
		return append(stored, sidecarKinds()...)
	}
	for _, k := range stored {
		if k.name == access.AccessPolicy || k.name == access.MTLSPolicy {
			k.localize = nil
		}
	}
	return stored
}

func (k *kind) preferredResource() schema.GroupVersionResource {
	return schema.GroupVersionResource{Group: k.Group(), Version: k.Versions()[0], Resource: k.Plural}
}

// Resources returns the resources that a [Syncer] watches, in their preferred versions.
func Resources() (all []schema.GroupVersionResource) {
	for _, k := range append(storedKinds(), rolloutKind(), drillKind()) {
		all = append(all, k.preferredResource())
	}
	return all
}

// RoutesAndPolicies returns the resources whose status says whether an object is accepted.
func RoutesAndPolicies() (all []schema.GroupVersionResource) {
	for _, k := range append(storedKinds(), sidecarKinds()...) {
		// An Evacuation that has ended is no problem, and a ResolutionPolicy has other conditions.
		if !k.Kubernetes.NoStatus && k.name != kubespec.Kind && k.name != v1alpha1.KindResolutionPolicy {
			all = append(all, k.preferredResource())
		}
	}
	return all
}
