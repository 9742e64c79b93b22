// Package kubenames has the constants of package kube and its sub-packages that code without a
// Kubernetes client also needs.
package kubenames

import (
	"fmt"
	"strings"
	"time"
)

const (
	// DefaultNamespace is the default namespace of an installation.
	DefaultNamespace = "federator-system"
	// Origin is the source of the endpoint sets that come from Kubernetes.
	Origin = "kube"
	// IdentitiesAnnotation lists the service accounts that serve an export.
	IdentitiesAnnotation = "federator.dev/identities"
)

// CreateBeforeKey, in the ConfigMap federator-init, is the time from which that ConfigMap is ignored. A cluster that is later
// rebuilt from the same manifests then waits for a join token, and does not create a second federation with the same name.
const CreateBeforeKey = "createBefore"

// FoundingExpired reports whether the data of that ConfigMap have a time that has come. A date stands for its start in UTC.
// Data without a time have expired too, because nothing shows how old they are.
func FoundingExpired(data map[string]string, now time.Time) (bool, error) {
	text := strings.TrimSpace(data[CreateBeforeKey])
	if text == "" {
		return true, nil
	}
	for _, layout := range []string{time.DateOnly, time.RFC3339} {
		if end, err := time.Parse(layout, text); err == nil {
			return !now.Before(end), nil
		}
	}
	return false, fmt.Errorf("%s: expected a date such as 2030-01-31, or a time such as 2030-01-31T18:00:00Z, found %.60q", CreateBeforeKey, text)
}

// requestValidFor is how long after its requestedAt a Drill or an Evacuation can be created.
const requestValidFor = 10 * time.Minute

// RequestTime returns the time of an object's field requestedAt. It fails if the object was created much later. A restore, or a
// GitOps tool in a rebuilt cluster, gives an old object a new UID and creation time and no status, so only its spec shows its age.
func RequestTime(requestedAt string, created time.Time) (time.Time, error) {
	const remedy = "to start it, create it with the current time in requestedAt, as \"date -u +%FT%TZ\" prints it"
	requested, err := time.Parse(time.RFC3339, requestedAt)
	switch {
	case err != nil:
		return requested, fmt.Errorf("it does not start, because requestedAt is missing or no time; %s", remedy)
	case created.Sub(requested) > requestValidFor:
		return requested, fmt.Errorf("it does not start, because it was created more than %s after its requestedAt, "+
			"and may come from a backup or an old manifest; %s", requestValidFor, remedy)
	case requested.Sub(created) > requestValidFor: // every copy until then would start
		return requested, fmt.Errorf("it does not start, because its requestedAt is more than %s in the future; %s", requestValidFor, remedy)
	}
	return requested.UTC(), nil
}

const (
	// NodeDaemon names the DaemonSet on each node, its account and its role. NodeDaemonNamespace admits pods with access to their
	// node, which federator's own namespace does not.
	NodeDaemon, NodeDaemonNamespace = "federator-node", "kube-system"
	// NodeTokenHeader carries a daemon's projected token to a replica.
	NodeTokenHeader = "federator-node-token"
	// TrustConfigMap has the replicas' addresses and the pins of the roots, for federator's other pods.
	TrustConfigMap = "federator-gateway-trust"
)
