// Package consensus reads and writes the local region's Raft state from any of its replicas. It forwards
// writes to the leader, provides linearizable reads, and carries Raft over the peer port.
package consensus

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/membership"
)

// Region is the local region's Raft group. It extends [state.Node] with Propose and CatchUp, which work on
// followers too.
type Region struct {
	*state.Node
	members *membership.Members
	peers   *membership.Peers
	log     *slog.Logger

	mu      sync.Mutex
	halted  error
	unknown bool                // the region says that this replica is no member
	lost    bool                // the region goes on without this replica
	hung    bool                // its disk hangs
	applied map[string]progress // of the siblings, by name
	reached map[string]string   // where the Raft of each replica was last found
	// leaderInCluster is true if the last answer to an announcement named a leader in this replica's cluster.
	leaderInCluster bool
	leaderCommit    progress  // the commit index that the leader returned last, and when it was asked
	confirmed       time.Time // see [Region.Confirmed]

	freshness freshness
	// notedAt are the conditions at which Raft last had the addresses noted. The pointer changes whenever a replica does.
	notedAt atomic.Pointer[catalog.Conditions]
	// catalogLoaded is closed once the catalog has the replicas' addresses; nil if it always had.
	catalogLoaded chan struct{}
}

// New returns a Region. Call [Region.Open] before using it.
func New(m *membership.Members, p *membership.Peers, log *slog.Logger) *Region {
	return &Region{members: m, peers: p, log: log, reached: map[string]string{}}
}

// Open starts the Raft node. It finds other replicas at the addresses in their records.
func (r *Region) Open(o state.Options, l net.Listener) (err error) {
	listener := &raftListener{Listener: l, done: make(chan struct{})}
	o.RaftID = r.members.Self.RaftID()
	o.Stream = raftStream{Listener: listener, peers: r.peers, region: r.members.Self.Region}
	o.AddressOf = func(raftID string) (string, bool) { return r.addressOf(raftID, listener.node.Load()) }
	o.OnHalt = func(err error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.halted = err
	}
	if r.Node, err = state.Open(o); err == nil {
		listener.node.Store(r.Node)
	}
	return err
}

// Standing reports why this replica cannot take part in its region: it is not a member, it receives no
// changes, or it has halted.
func (r *Region) Standing() (unknown, lost bool, halted error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.unknown, r.lost, r.halted
}

// Meta returns the metadata for commands that the replica issues itself.
func (r *Region) Meta() state.Meta {
	return state.Meta{Actor: identity.ReplicaID(r.members.TrustDomain, r.members.Self.Region, r.members.Self.Name).String()}
}

// Write proposes a command that the replica issues itself.
func (r *Region) Write(ctx context.Context, cmd state.Command) error {
	_, err := r.Propose(ctx, r.Meta(), cmd)
	return err
}

// Adopt copies a version of an object from the catalog into Raft, unless that has the same or a later one. The next write then
// outranks that version, and may expect it.
func (r *Region) Adopt(ctx context.Context, meta state.Meta, o *catalog.Object) (err error) {
	var inRaft *catalog.Object
	r.Read(func(s *state.State) { inRaft = s.Object(o.ObjectKey) })
	if inRaft == nil || inRaft.Version.Compare(o.Version) < 0 {
		_, err = r.Propose(ctx, meta, state.AdoptBeforeWrite(o))
	}
	return err
}

// About returns the region's name, trust domain and epoch from its Raft state.
func (r *Region) About() (about state.About) {
	r.Read(func(s *state.State) { about = s.About() })
	return about
}

// Secrets returns the region's sealed secrets.
func (r *Region) Secrets() (out []state.Secret) {
	r.Read(func(s *state.State) { out = s.Secrets() })
	return out
}

// Replicas returns the replicas in the region's Raft state.
func (r *Region) Replicas() []*catalog.Replica {
	var out []*catalog.Replica
	r.Read(func(s *state.State) { out = s.Replicas() })
	return out
}

// Record returns the Raft state's record of a region, or nil.
func (r *Region) Record(name string) (record *catalog.Region) {
	r.Read(func(s *state.State) { record = s.Region(name) })
	return record
}

// Self returns the Raft state's record of this replica, or nil.
func (r *Region) Self() (record *catalog.Replica) {
	r.Read(func(s *state.State) { record = s.Replica(r.members.Self.Name) })
	return record
}

// Registered reports whether the Raft state has a replica of that name. It has none before the region is
// created.
func (r *Region) Registered(name string) (ok bool) {
	r.Read(func(s *state.State) { ok = s.About().Epoch == 0 || s.Replica(name) != nil })
	return ok
}

// NotRegistered returns the error for a removed replica. The error has no reason code, so that a newly
// admitted replica tries another replica, which may already know it.
func (r *Region) NotRegistered(name string) error {
	return status.Errorf(codes.PermissionDenied, "replica %s is not registered in region %s according to replica %s; if this persists, check federator audit in that region; only if it was removed must it join again", name, r.members.Self.Region, r.members.Self.Name)
}

// IsCurrent reports whether the catalog has the local region's Raft state, and not a copy cached before a
// crash.
func (r *Region) IsCurrent() bool {
	_, led := r.Leader()
	var version catalog.Version
	r.Read(func(s *state.State) { version = s.Version() })
	return led && version != (catalog.Version{}) && version.Compare(r.members.Catalog.Version(r.members.Self.Region)) >= 0
}

// Foundation identifies the federation by its trust domain and by the replica that created the local region.
// No rotation, recovery or restore changes it. It is "" until the region's state is loaded.
func (r *Region) Foundation() string {
	about := r.About()
	if about.Epoch == 0 {
		return ""
	}
	return fmt.Sprintf("%s/%.16s", about.TrustDomain, about.Founder)
}

// isLeftBehindByDisk reports whether the region continues without this replica, because its disk hangs.
func (r *Region) isLeftBehindByDisk() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lost && r.hung
}

// MayWrite reports whether this replica may become the writer of its Kubernetes cluster. A removed or halted
// replica, or one whose disk hangs, gets no updates, and would keep the Lease from healthy replicas. So would one that its
// region has left behind, but that one still follows the other regions. It gives way only if its cluster has the leader.
func (r *Region) MayWrite() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	givesWay := r.lost && (r.hung || r.leaderInCluster)
	return !r.unknown && r.halted == nil && !givesWay
}
