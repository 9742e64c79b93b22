// Package rotator executes the steps that package rotation decides. It also keeps the region's secrets sealed
// to the replicas that need them.
//
//	replica --Ack--> its leader --Report--> leader of the authority region: rotation.Next
//	replica <------- its leader <---------- the signed plan and trust list
//
// Acknowledgements are sent periodically and kept in memory. Keys and phases are stored in Raft.
package rotator

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/federation/ca/issuer"
	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/registry"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/membership"
)

// Rotator performs one replica's part of all key rotations.
type Rotator struct {
	Members   *membership.Members
	Region    *consensus.Region
	Peers     *membership.Peers
	Keystore  *keystore.Store
	Certs     *issuer.Issuer
	Authority *registry.Registry
	Seal      *identity.SealKey
	Founded   <-chan struct{} // closed when the region's first commands are written
	// NewJWTKey creates a key that signs JWT SVIDs, as PKCS #8.
	NewJWTKey func() ([]byte, error)
	// Delivered returns the time by which all pods of the local cluster have the current bundle. It is nil without Kubernetes.
	Delivered func() time.Time
	// DescribeRevocations names the credentials that a plan's taints revoke.
	DescribeRevocations func(*rotation.Plan) []string
	Log                 *slog.Logger

	deciding    wait.Mutex // one change of the plan at a time
	progress    atomic.Pointer[pb.RotationProgress]
	lastSigned  atomic.Pointer[signed]
	leaderTrust atomic.Pointer[pb.SignedTrust] // from the last response of the leader or of the authority region

	mu sync.Mutex
	// candidates are the recipients of replicas that are about to become voters.
	candidates   map[string]time.Time
	acks         recent[rotation.Ack]      // by replica
	reports      recent[*rotation.Report]  // by region
	requests     recent[*pb.ReportRequest] // by region: the request that carried its report
	unregistered recent[bool]              // by region
	leadsSince   time.Time
	gossipWaits  []rotation.Wait
}

const (
	// A replica acknowledges at every Tick for busyFor after the plan or the trust list changed, and then at every idleTick.
	Tick     = 200 * time.Millisecond
	idleTick = 2 * time.Second
	busyFor  = 5 * time.Second
	// validFor is how long an acknowledgement stays valid.
	validFor = 10 * time.Second
	// askTimeout limits a call to one replica.
	askTimeout = 2 * time.Second
)

// pace decides at which ticks a task runs.
type pace struct {
	versions      [2]uint64
	changed, last time.Time
}

func (p *pace) due(t *pb.SignedTrust, now time.Time) bool {
	if v := [2]uint64{t.GetListSequence(), t.GetLineageVersion()}; v != p.versions {
		p.versions, p.changed = v, now
	}
	if now.Sub(p.changed) > busyFor && now.Sub(p.last) < idleTick {
		return false
	}
	p.last = now
	return true
}

// paced runs a task at its pace, and returns its last error at the other ticks.
func (r *Rotator) paced(task func(context.Context) error) func(context.Context) error {
	var p pace
	var err error
	return func(ctx context.Context) error {
		if p.due(r.Certs.TrustFor(nil), time.Now()) { // TrustFor(nil) has only the versions of the trust list and the plan
			err = task(ctx)
		}
		return err
	}
}

// recent holds the values received within validFor, by name.
type recent[T any] map[string]received[T]

type received[T any] struct {
	value T
	at    time.Time
}

func (m *recent[T]) put(name string, value T) {
	if *m == nil {
		*m = recent[T]{}
	}
	maps.DeleteFunc(*m, func(_ string, h received[T]) bool { return time.Since(h.at) > validFor })
	(*m)[name] = received[T]{value, time.Now()}
}

func (m recent[T]) get(name string) (value T, ok bool) {
	if h := m[name]; time.Since(h.at) <= validFor {
		return h.value, true
	}
	return value, false
}

// learn applies the response of the leader or of the authority region.
func (r *Rotator) learn(trust *pb.SignedTrust, progress *pb.RotationProgress) {
	r.Certs.Learn(trust)
	r.leaderTrust.Store(trust)
	if progress != nil {
		r.progress.Store(progress)
	}
}

// preventDowngrade prevents a downgrade of the region to a release without rotation, which would drop the next key.
func (r *Rotator) preventDowngrade(ctx context.Context) error {
	if r.Region.About().Protocol >= raftprotocol.Rotation {
		return nil
	}
	return r.Region.Write(ctx, &state.RaiseProtocol{Protocol: raftprotocol.Rotation})
}

func (r *Rotator) secret(name string) (s state.Secret) {
	r.Region.Read(func(st *state.State) { s, _ = st.Secret(name) })
	return s
}
