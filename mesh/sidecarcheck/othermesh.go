package sidecarcheck

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/othermesh"
	"github.com/federator/federator/mesh/inject"
)

var codeTwoMeshes = problem.Sidecars.Declare("two-meshes", problem.Warning, "Two meshes inject into the same pods",
	problem.See("../mesh/injection.md#which-pods-get-a-sidecar"))

// examineOtherMeshes reports each namespace in which federator and another mesh both claim pods, even before it has any.
func (in *injectionFacts) examineOtherMeshes(out *feature.Problems, facts *installed.Facts) {
	meshes := map[string]string{} // by namespace
	for i, namespace := range in.namespaces {
		if mesh := othermesh.Capturing(&in.namespaces[i], &corev1.Pod{}); mesh != "" {
			meshes[namespace.Name] = mesh
		}
	}
	for _, p := range in.inOtherMesh {
		meshes[p.namespace] = p.otherMesh
	}
	pods := byNamespace(in.inOtherMesh)
	namespaces := slices.Sorted(maps.Keys(meshes))
	for _, namespace := range namespaces[:min(len(namespaces), installed.MaxProblems)] {
		subject, mesh := "the pods of namespace "+namespace, meshes[namespace]
		if len(pods[namespace]) > 0 {
			subject = describePods(pods[namespace])
		}
		out.Note(feature.Warning, codeTwoMeshes, "one mesh for "+subject,
			"both federator and "+mesh+"; new pods get no federator sidecar, so federator's mTLS and access policies do not protect them",
			"to keep "+mesh+", label the pod template "+inject.InjectLabel+"="+inject.Disabled+", or run "+
				facts.Kubectl("label namespace "+namespace+" "+inject.InjectLabel+"-")+
				"\nto use federator's sidecar, give the pod template "+othermesh.OptOut(mesh))
	}
}
