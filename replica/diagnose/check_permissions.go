package diagnose

import (
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var codeKubernetesRights = problem.Replicas.Declare("kubernetes-rights", problem.Error, "Kubernetes permission is missing",
	problem.See("../operate/recover-source.md#missing-crds-or-permissions"))

// MissingRight is a permission that the API server denies to this replica.
type MissingRight struct {
	// Right describes the verb, resource and API group.
	Right string
	// Where is the namespace and name in the request, or "" for all.
	Where string
	// Role is the Role or ClusterRole in the manifests that grants the permission.
	Role  string
	Since time.Time
}

func (v *View) checkPermissions() (out []feature.Problem) {
	for _, r := range v.MissingRights {
		found := "the API server denies it"
		if r.Where != "" {
			found += " for " + r.Where
		}
		out = append(out, feature.Problem{Code: codeKubernetesRights, Subject: r.Right,
			Expected: "the service account of this replica may " + r.Right, Found: found,
			Action: "grant it in " + r.Role +
				", or apply the manifests of this release again (federator install --context CLUSTER); the replica needs no restart",
			Since: r.Since})
	}
	return out
}
