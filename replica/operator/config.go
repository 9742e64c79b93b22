package operator

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/outside"
	"github.com/federator/federator/failover/rollout/rolloutrun"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress/ingresscheck"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/mesh/strictmtls"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/replica/diagnose"
	"github.com/federator/federator/replica/policycheck"
	"github.com/federator/federator/signals/health"
	"github.com/federator/federator/telemetry/callgraph"
)

// Raft is the replica's Raft node; see [state.Node].
type Raft interface {
	Read(func(*state.State))
	Stats() state.Stats
	Health() []error
	Backup(context.Context, io.Writer) (state.Manifest, error)
}

// Proposer submits commands to the region's Raft leader, and returns when they have been applied on this replica.
type Proposer interface {
	Propose(context.Context, state.Meta, state.Command) (state.Result, error)
	// CatchUp waits until this replica has applied every change that the region acknowledged before the call.
	CatchUp(context.Context) error
}

// Gossip reports the state of other replicas; see [gossip.Gossip].
type Gossip interface {
	Members() []gossip.Member
	// Alive reports whether a replica of the own region answers.
	Alive(name string) bool
}

// Trust provides the current trust list; see [identity.Verifier].
type Trust interface {
	List() identity.List
	Signed() []byte
	Roots() []*x509.Certificate
}

// Config holds the dependencies of a [Server]. Its functions may be called from any goroutine, and
// must not block unless they accept a context.
type Config struct {
	// Self is this replica as its data directory describes it. Authority is the authority region at
	// the time it joined; Catalog has the current one. Zone is the DNS zone.
	Self        catalog.Replica
	TrustDomain string
	Authority   string
	Zone        string
	// DNS is true if this replica serves DNS.
	DNS bool
	// Rollouts starts and steers rollouts.
	Rollouts *rolloutrun.Runner
	// Sidecars finds the plaintext callers of sidecars, and knows the pods of the own cluster. It may be nil.
	Sidecars *strictmtls.Surveyor
	// External has the external services. It may be nil.
	External *external.Directory
	// Ingress has the Gateways. It may be nil.
	Ingress *ingresscheck.Gateways
	// Started is when the replica started.
	Started time.Time

	// Pods identifies the replica's StatefulSet. It is zero outside Kubernetes.
	Pods Pods

	// Known lists the known regions and replicas. If it is nil, they come from the catalog alone.
	Known     *membership.Members
	Catalog   *catalog.Catalog
	Raft      Raft
	Proposer  Proposer
	Gossip    Gossip
	Trust     Trust
	XDS       XDS       // may be nil
	Rotations Rotations // may be nil
	Workloads Workloads // may be nil
	// RecentCalls returns which workloads have called which services; it may be nil.
	RecentCalls func() []diagnose.Call
	// MeasuredTraffic returns the request rates for the plans of drills; it may be nil.
	MeasuredTraffic func() drill.Traffic
	// CallGraph returns the calls between services for the plans of drills; it may be nil.
	CallGraph func(context.Context) callgraph.Graph
	// Polls returns those of the DNS providers in a region, for the plans of drills; it may be nil.
	Polls func(ctx context.Context, region string) outside.Polls
	// Provenance records who created which credential; it may be nil.
	Provenance *provenance.Tracker

	// Diagnostics supplies the facts that only check needs. If it is nil, check covers this replica alone.
	Diagnostics Diagnostics
	// Health shares the outcome of the checks with status and the web page. If it is nil, status has no health.
	Health *health.Monitor
	// Traffic returns what clients have reported recently. It may be nil.
	Traffic func() map[health.Destination]health.Traffic

	// Upstream is [identity.Verifier.Upstream], for roots that an upstream CA has signed; it may be nil.
	Upstream func(chain [][]byte) [][]byte
	// DialEndpoint connects to the endpoints that check tests for mTLS. If it is nil, none is tested.
	DialEndpoint func(ctx context.Context, network, address string) (net.Conn, error)
	// ProbeFault says since when, and why, health checks fail for a reason on this machine. It may be nil.
	ProbeFault func() (since time.Time, err error)
	// EndpointFault says why the bundle endpoint does not serve; it is nil if none is configured.
	EndpointFault func() error

	// Links are the streams from the other regions.
	Links func() []replication.LinkStatus
	// ReachSince returns when the reachability of a region last changed, or zero if it never did.
	ReachSince func(region string) time.Time
	// Answering returns how many endpoints of an unreachable region pass this replica's probes. It may be nil.
	Answering func(region string) int
	// GatewayProbe and PathProbe return since when a gateway, or the path to a region, has been in its
	// state, and the error of its last probe. Both may be nil, and a replica supplies them through Diagnostics.
	GatewayProbe, PathProbe func(name string) (since time.Time, lastError string)
	// WaitingFor says what keeps the replica from being ready.
	WaitingFor func() []string
	// Unreached lists the replicas of this region, including this one, that are unreachable at their
	// advertised addresses. It may be nil.
	Unreached func() []Unreached
	// Strangers lists the regions that report to this replica and are not in the registry. It may be nil.
	Strangers func() []string
	// CacheError is why the last write of the import cache failed; nil if it did not.
	CacheError func() error

	// Renewal returns the renewal state of the replica's certificate. Chain returns the leaf,
	// intermediate and root in DER, or nil.
	Renewal func() identity.RenewerState
	Chain   func() [][]byte
	// Signer returns the region's CA if it is unsealed here.
	Signer func() (*identity.Intermediate, bool)
	// LockedOut says why a secret of the region could not be unsealed; nil if it was.
	LockedOut func(secret string) error

	// Imports returns the state of the imports in the replica's Kubernetes cluster. It is nil outside Kubernetes.
	Imports func() Imports
	// MissingRights lists the permissions that the API server denies to this replica. It is nil outside Kubernetes.
	MissingRights func() []MissingRight
	// VIPs returns the clusterset IPs of a service, which DNS returns to clients in that cluster. It is nil outside Kubernetes.
	VIPs func(catalog.ServiceName) []netip.Addr
	// PodZone locates the pods and nodes of the replica's Kubernetes cluster. It may be nil.
	PodZone func(netip.Addr) (zone string, inside bool)
	// Ramp returns the share of a service's recovering capacity that DNS currently uses. It may be nil.
	Ramp func(catalog.ServiceName) locality.Factors
	// Attesting returns since when, and why, the API server fails to review the tokens of pods. The
	// error is nil if reviews succeed or none was needed. The function is nil outside Kubernetes.
	Attesting func() (since time.Time, err error)
	// Signing is like Attesting, for the certificates that kubelets request.
	Signing func() (since time.Time, err error)

	// RemoveRegion asks the authority region to remove a region, which requires that most other
	// regions agree. With force, this region agrees even if the region's replicas still answer.
	RemoveRegion func(ctx context.Context, region, actor, origin string, force bool) (*catalog.Region, error)
	// Revoke asks the authority region to revoke a replica's key.
	Revoke func(ctx context.Context, replica catalog.Replica, actor, origin string) error
	// BackupHead returns the header of a backup file for the given recipients.
	BackupHead func(recipients []string) ([]byte, error)

	// Keyring returns the gossip keys, primary first, and the regions that lack the newest key.
	// RotateKeyring starts or continues a rotation.
	Keyring       func(ctx context.Context) (version uint64, keys [][]byte, waitingFor []string)
	RotateKeyring func(ctx context.Context, without []string) error
	// MarkLeft records that this replica must not start again. Left is called when the replica is no
	// longer a member of its region, and stops it.
	MarkLeft func()
	Left     func()

	// Now defaults to time.Now, and Random, which generates tokens, to crypto/rand. Log may be nil.
	Now    func() time.Time
	Random io.Reader
	Log    *slog.Logger
}

// Pods identifies a Kubernetes StatefulSet.
type Pods struct{ Namespace, StatefulSet string }

// Server answers the Operator service. It is safe for concurrent use.
type Server struct {
	pb.UnimplementedOperatorServer
	Config
	// removing is set once this replica has asked its region to remove it.
	removing   atomic.Bool
	handshakes policycheck.Prober
}

// New returns a server. It holds no resources that need closing.
func New(c Config) *Server {
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Random == nil {
		c.Random = rand.Reader
	}
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	if c.Rotations == nil {
		c.Rotations = fixedKeys{c.Trust}
	}
	if c.Known == nil {
		c.Known = &membership.Members{Self: c.Self, TrustDomain: c.TrustDomain, Catalog: c.Catalog}
	}
	return &Server{Config: c}
}

func (s *Server) callers() provenance.Callers {
	return provenance.Callers{Replica: s.Self.Name, Tracker: s.Provenance}
}

// Store returns the region's state, for changes in the caller's name.
func (s *Server) Store() *objectapi.Store {
	return &objectapi.Store{
		Self:        s.Self,
		TrustDomain: s.TrustDomain,
		Started:     s.Started,
		Now:         s.Now,
		Catalog:     s.Catalog,
		Known:       s.Known,
		Raft:        s.Raft,
		Proposer:    s.Proposer,
		Meta:        s.callers().Meta,
	}
}
