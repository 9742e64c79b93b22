package objectsync

import (
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/traffic"
	"github.com/federator/federator/internal/traffic/access"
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
	// volatile is true if the conversion depends on the catalog, and so cannot be cached.
	volatile bool
	// survivesCRD is true if a stored object stays when its CRD is deleted.
	survivesCRD bool
	// retire, if set, returns what to store in place of a deleted object. nil deletes it.
	retire func(stored []byte) []byte
}

func (k *kind) isRoute() bool { return k.name == traffic.HTTPRoute || k.name == traffic.GRPCRoute }

// rolloutKind returns the kind whose objects start rollouts. They are not stored; see rollouts.go.
func rolloutKind() *kind {
	return &kind{name: "Rollout", group: v1alpha1.Group, resource: "rollouts", versions: []string{v1alpha1.Version}}
}

// storedKinds returns the kinds that are copied to the federation.
func storedKinds() []*kind {
	gateway := func(name traffic.Kind, resource string, convert func(*converter, *item)) *kind {
		return &kind{
			name: name, group: GatewayGroup, resource: resource, versions: []string{"v1", "v1beta1"},
			storedAs: catalog.ObjectKind(name.StoredFromClusterAs()), convert: convert,
		}
	}
	own := []string{v1alpha1.Version}
	return []*kind{
		gateway(traffic.ReferenceGrant, "referencegrants", (*converter).grant),
		gateway(traffic.HTTPRoute, "httproutes", (*converter).httpRoute),
		gateway(traffic.GRPCRoute, "grpcroutes", (*converter).grpcRoute),
		{
			name: traffic.TrafficPolicy, group: v1alpha1.Group, resource: "trafficpolicies", versions: own,
			storedAs: catalog.ObjectKind(traffic.TrafficPolicy.StoredFromClusterAs()), convert: (*converter).trafficPolicy,
		},
		{
			name: traffic.TelemetryPolicy, group: v1alpha1.Group, resource: "telemetrypolicies", versions: own,
			storedAs: catalog.ObjectKind(traffic.TelemetryPolicy.StoredFromClusterAs()), convert: (*converter).telemetryPolicy,
		},
		{
			name: access.AccessPolicy, group: v1alpha1.Group, resource: "accesspolicies", versions: own,
			storedAs: catalog.KindClusterAccessPolicy, convert: (*converter).accessPolicy, survivesCRD: true,
		},
		{
			name: access.MTLSPolicy, group: v1alpha1.Group, resource: "mtlspolicies", versions: own,
			storedAs: catalog.KindClusterMTLS, convert: (*converter).mtlsPolicy, volatile: true, retire: retireMTLS,
		},
	}
}
