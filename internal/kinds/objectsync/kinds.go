package objectsync

import (
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/egress"
	"github.com/federator/federator/internal/egress/external"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/kube/api/v1alpha1"
)

// GatewayGroup is the API group of routes and ReferenceGrants.
const GatewayGroup = "gateway.networking.k8s.io"

// kind describes a watched resource.
type kind struct {
	name            traffic.Kind
	group, resource string
	// versions are the API versions that can be read, in order of preference.
	versions []string
	storedAs catalog.ObjectKind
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

func (k *kind) isRoute() bool { return k.name.Is(traffic.CategoryRoute) }

// rolloutKind returns the kind whose objects start rollouts. They are not stored; see rollouts.go.
func rolloutKind() *kind {
	return &kind{name: "Rollout", group: v1alpha1.Group, resource: "rollouts", versions: []string{v1alpha1.Version}}
}

// egressKind returns the kind that only the cluster's sidecars get.
func egressKind() *kind {
	return &kind{
		name: egress.Kind, group: v1alpha1.Group, resource: "egresspolicies", versions: []string{v1alpha1.Version},
		convert: func(*converter, *item) {}, localize: localizeEgress,
	}
}

// externalKind returns the kind of external services, which also stay in the cluster.
func externalKind() *kind {
	return &kind{
		name: external.Kind, group: v1alpha1.Group, resource: external.Plural, versions: []string{v1alpha1.Version},
		convert: func(*converter, *item) {}, localize: localizeExternal,
	}
}

// localKinds returns the kinds of a cluster with a local catalog. Without sidecars, nothing there enforces access.
func localKinds(stored []*kind, sidecars bool) []*kind {
	if sidecars {
		return append(stored, egressKind(), externalKind())
	}
	for _, k := range stored {
		if k.name == access.AccessPolicy || k.name == access.MTLSPolicy {
			k.localize = nil
		}
	}
	return stored
}

// storedKinds returns the kinds that are copied to the federation.
func storedKinds() (all []*kind) {
	for _, d := range traffic.Kinds {
		all = append(all, &kind{
			name: d.Kind, group: d.API.Group, resource: d.Plural, versions: d.API.Versions,
			storedAs: catalog.ObjectKind(d.Kind.StoredFromClusterAs()), convert: converterOf(d.Kind), localize: localizeTraffic,
		})
	}
	own := []string{v1alpha1.Version}
	return append(all,
		&kind{
			name: access.AccessPolicy, group: v1alpha1.Group, resource: "accesspolicies", versions: own,
			storedAs: catalog.KindClusterAccessPolicy, convert: (*converter).accessPolicy, localize: localizeAccess, survivesCRD: true,
		},
		&kind{
			name: access.MTLSPolicy, group: v1alpha1.Group, resource: "mtlspolicies", versions: own,
			storedAs: catalog.KindClusterMTLS, convert: (*converter).mtlsPolicy, localize: localizeMTLS, volatile: true, retire: retireMTLS,
		},
	)
}

// converterOf has a case for each kind whose stored spec differs from its spec in Kubernetes.
func converterOf(name traffic.Kind) func(*converter, *item) {
	switch name {
	case traffic.ReferenceGrant:
		return (*converter).grant
	case traffic.HTTPRoute:
		return (*converter).httpRoute
	case traffic.GRPCRoute:
		return (*converter).grpcRoute
	case traffic.TrafficPolicy:
		return (*converter).trafficPolicy
	}
	return (*converter).verbatim
}

func (k *kind) preferredResource() schema.GroupVersionResource {
	return schema.GroupVersionResource{Group: k.group, Version: k.versions[0], Resource: k.resource}
}

// Resources returns the resources that a [Syncer] watches, in their preferred versions.
func Resources() (all []schema.GroupVersionResource) {
	for _, k := range append(storedKinds(), rolloutKind()) {
		all = append(all, k.preferredResource())
	}
	return all
}

// RoutesAndPolicies returns the resources whose status says whether an object is accepted.
func RoutesAndPolicies() (all []schema.GroupVersionResource) {
	for _, k := range append(storedKinds(), egressKind(), externalKind()) {
		if !k.name.Is(traffic.CategoryGrant) {
			all = append(all, k.preferredResource())
		}
	}
	return all
}
