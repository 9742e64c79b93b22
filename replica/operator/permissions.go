package operator

import "time"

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
