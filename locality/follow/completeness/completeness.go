// Package completeness describes how far a replica can trust its own data. The replica collects the [State], and DNS decides from
// it whether to answer, to mark the answer as stale, or to refuse.
package completeness

import (
	"slices"
	"time"
)

// MaxAge is how long data counts as current after its owner has confirmed it. It is longer than an election, so that a change
// of the leader marks no answer.
const MaxAge = 3 * time.Second

// State says what a replica's data may lack. The zero value lacks nothing.
type State struct {
	// Obsolete is true if the replica gets no more changes, because it was removed, has halted, or was superseded.
	Obsolete bool
	// Missing is true while the services of some region, or of the replica's own cluster, have not arrived yet.
	Missing bool
	// MissingClusters are the clusters of those services.
	MissingClusters []string
	// Unconfirmed lists, in order, the other regions whose copies may be older than [MaxAge].
	Unconfirmed []string
	// Cluster describes the replica's view of its Kubernetes cluster.
	Cluster Cluster
	// InPod is true if the replica runs in that cluster. A sender that it does not know is then more likely a new pod than a machine.
	InPod bool
	// StaleFrom is when the copy of the local region becomes older than [MaxAge], unless it is confirmed again. It is a time
	// and not a flag, because a process that was paused answers queries before it has updated its State. Zero means never.
	StaleFrom time.Time
}

// SameGaps reports whether two states differ at most in StaleFrom.
func (s State) SameGaps(o State) bool {
	return s.Obsolete == o.Obsolete && s.Missing == o.Missing && s.Cluster == o.Cluster && s.InPod == o.InPod &&
		slices.Equal(s.Unconfirmed, o.Unconfirmed) && slices.Equal(s.MissingClusters, o.MissingClusters)
}

// Cluster says how well a replica knows the pods and the clusterset IPs of its Kubernetes cluster.
type Cluster int

// The values of [Cluster], from the best to the worst.
const (
	Current  Cluster = iota // both are known, or the replica has no Kubernetes cluster
	Outdated                // there may be pods or clusterset IPs that the replica does not know
	Unlisted                // they have not been listed since the replica started
)
