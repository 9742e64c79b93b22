package kubenames

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"
)

// A replica is named after its pod. Every cluster has the same pods, so a cluster that joins an existing region puts its own
// name in front: federator-0 of the cluster west-2 is the replica west-2-federator-0. Such a name is called qualified.

// ReplicaKey, in the Secret with a pod's join token, is the name under which the pod joins.
const ReplicaKey = "replica"

var replicaPod = regexp.MustCompile(`^federator-\d+$`)

// maxPrefix leaves room for the pod's name in a DNS label.
const maxPrefix = 48

// Qualified returns the name of a pod's replica in a cluster that has joined an existing region.
func Qualified(cluster, pod string) string {
	if !replicaPod.MatchString(pod) {
		return pod
	}
	return prefixOf(cluster) + pod
}

// PodOf returns the pod of a replica of the cluster. A name that is not qualified is returned unchanged.
func PodOf(cluster, replica string) string {
	if pod, ok := strings.CutPrefix(replica, prefixOf(cluster)); ok && replicaPod.MatchString(pod) {
		return pod
	}
	return replica
}

// IsQualified reports whether the name of a replica of the cluster begins with that of the cluster.
func IsQualified(cluster, replica string) bool { return PodOf(cluster, replica) != replica }

func prefixOf(cluster string) string {
	prefix := strings.ReplaceAll(cluster, ".", "-") + "-" // a cluster's name may have two labels
	if len(prefix) <= maxPrefix {
		return prefix
	}
	sum := sha256.Sum256([]byte(cluster))
	return fmt.Sprintf("%s-%x-", prefix[:maxPrefix-10], sum[:4])
}
