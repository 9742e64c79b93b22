// Package builtin lists the kinds that federator serves. Package kinds describes what follows from the list.
package builtin

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/failover/evacuation/kubespec"
	"github.com/federator/federator/failover/rollout"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/zonerecords"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/kinds/bundle"
	"github.com/federator/federator/kinds/egress"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/kinds/policykinds"
	"github.com/federator/federator/machine/maintenancerun"
	"github.com/federator/federator/replica/v1alpha1"
)

// All returns every kind, in the order of a [kinds.Registry].
func All() kinds.Registry {
	first := kinds.Registry{
		kinds.RegionTrustKind(), bundle.Declaration(), kinds.ExportRuleKind(), kinds.StaticServiceKind(), kinds.DrillGateKind(),
		kinds.ResolutionPolicyKind(), policykinds.MTLSPolicyKind(), policykinds.AccessPolicyKind(), kinds.DrillScheduleKind(), DrillKind(),
		kubespec.Declaration(),
	}
	last := kinds.Registry{
		zonerecords.Declaration(), gateway.Declaration(), external.Declaration(), egress.Declaration(),
		// A default is written after the policies that allow what it denies, and deleted before them.
		policykinds.NamespacePolicyKind(), policykinds.FederationPolicyKind(),
		rollout.ActiveBackendKind(), rollout.RolloutKind(), maintenancerun.Declaration(),
	}
	return slices.Concat(first, compile.Kinds(), last, kinds.DeclaredByTest)
}

// Kinds returns the kinds of "federator apply".
func Kinds() kinds.Registry {
	return All().Where(func(k *kinds.Kind) bool { return !k.Kubernetes.Only })
}

// Copied returns the name of each kind that is copied from Kubernetes clusters, by the kind of its copies.
func Copied() map[catalog.ObjectKind]string {
	names := map[catalog.ObjectKind]string{catalog.KindClusterPolicy: kinds.ResolutionPolicyKind().Name}
	for _, k := range All() {
		if k.Kubernetes.CopiedAs != "" {
			names[k.Kubernetes.CopiedAs] = k.Name
		}
	}
	return names
}

// DrillKind declares the Kubernetes resource that starts a drill.
func DrillKind() *kinds.Kind {
	return kinds.Declare(kinds.Declaration[v1alpha1.DrillSpec]{Info: kinds.Info{
		Name:       "Drill",
		Plural:     v1alpha1.ResourceDrills,
		Namespaced: true,
		Kubernetes: kinds.Resource{Component: kindindex.Core, Only: true},
	}})
}
