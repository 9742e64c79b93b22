package publisher

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
)

// A tenure numbers the owners of a cluster's health. It is a fencing token: a write with a lower one is rejected.
//
// tenureStep is how much the tenure grows with each lease. A lease, stored in Raft, names the replica that reports a cluster's
// health. The tenures between two leases are for takeovers without a Raft leader.
const tenureStep = 256

// ownership says which replica reports the health of a cluster, and in which tenure.
type ownership struct {
	owner  string
	tenure uint64
}

// currentOwner determines which replica reports the health of a cluster, and in which tenure.
//
// Health changes must keep flowing when the region has lost its quorum, and all receivers must agree on whose changes win.
// Normally the owner is the holder of the lease in Raft. While there is a leader, even a dead holder stays the owner, because the
// leader is about to move the lease. Without a leader, the first live replica of the cluster by name takes over on its own.
//
// Replicas can disagree about which of them are alive, so two may take over at once. Each adds its rank to the tenure, so their
// versions never collide and the higher tenure wins everywhere. The rank is limited by tenureStep, so that the next lease supersedes
// the takeover.
func currentOwner(lease catalog.Cluster, replicas []catalog.Replica, alive func(name string) bool, haveLeader bool) ownership {
	leased := ownership{lease.HealthOwner, lease.HealthTenure}
	if haveLeader || alive(lease.HealthOwner) {
		return leased
	}
	for rank, name := range candidates(lease.Name, replicas) {
		if alive(name) && rank < tenureStep-1 {
			return ownership{name, lease.HealthTenure + 1 + uint64(rank)}
		}
	}
	return leased
}

// Successor returns the replica that should get a cluster's lease: the holder if it is alive, else the first
// live replica of the cluster by name, else none.
func Successor(lease catalog.Cluster, replicas []catalog.Replica, alive func(name string) bool) string {
	names := candidates(lease.Name, replicas)
	if slices.Contains(names, lease.HealthOwner) && alive(lease.HealthOwner) {
		return lease.HealthOwner
	}
	for _, name := range names {
		if alive(name) {
			return name
		}
	}
	return ""
}

// candidates are the names of a cluster's replicas in order.
func candidates(cluster string, replicas []catalog.Replica) []string {
	var names []string
	for i := range replicas {
		if replicas[i].Cluster == cluster {
			names = append(names, replicas[i].Name)
		}
	}
	slices.SortFunc(names, strings.Compare)
	return names
}

// Raft is the state of the region.
type Raft interface {
	Read(func(*state.State))
	Meta() state.Meta
	Propose(context.Context, state.Meta, state.Command) (state.Result, error)
}

// GrantLeases assigns a new health owner to each cluster whose owner is gone. newest returns a cluster's newest gossiped version.
func GrantLeases(
	ctx context.Context, raft Raft, replicas []catalog.Replica, alive func(string) bool, newest func(cluster string) catalog.HealthVersion,
) error {
	var clusters []*catalog.Cluster
	raft.Read(func(s *state.State) { clusters = s.Clusters() })
	var errs []error
	for _, c := range clusters {
		next := Successor(*c, replicas, alive)
		if !needsLease(c, next, newest(c.Name).Tenure) {
			continue
		}
		_, err := raft.Propose(ctx, raft.Meta(), &state.GrantLease{Cluster: c.Name, Owner: next, Expect: &c.HealthTenure})
		if err != nil && !errors.Is(err, state.ErrConflict) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// needsLease reports whether a cluster's lease must be granted to next. It is also renewed if a takeover has outranked its holder, as
// by a replica that was cut off. The holder could otherwise neither correct that replica's results nor fold its own.
func needsLease(lease *catalog.Cluster, next string, newestTenure uint64) bool {
	isOutranked := newestTenure > lease.HealthTenure && newestTenure < lease.HealthTenure+tenureStep
	return next != "" && (next != lease.HealthOwner || isOutranked)
}
