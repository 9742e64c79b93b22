package operator

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill/drillstore"
	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/federation/ca/issuer"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/replica/diagnose"
	"github.com/federator/federator/replica/explain"
	"github.com/federator/federator/replica/policycheck"
	"github.com/federator/federator/signals/health"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/must"
)

func TestMain(m *testing.M) { leaks.Main(m) }

const domain = "acme.example"

// fixture is the replica us-west/a, the only one in the authority region. It has a real Raft node, and has imported eu-central.
type fixture struct {
	t      *testing.T
	node   *state.Node
	server *Server
	ca     *identity.Intermediate
	gossip *fakeGossip
	facts  *fixedFacts
	left   int      // the number of calls of Config.Left
	marked chan int // receives the value of left at each call of MarkLeft

	caughtUp         int           // the number of calls of CatchUp
	cannotCatchUp    error         // the error that CatchUp returns
	appliedAtCatchUp state.Command // a write that this replica sees only after the next CatchUp
}

// fakeGossip reports the members that a test has set.
type fakeGossip struct {
	members []gossip.Member
	dead    map[string]bool
}

func (m *fakeGossip) Members() []gossip.Member { return m.members }
func (m *fakeGossip) Alive(name string) bool   { return !m.dead[name] }

// loopback is the transport of a Raft node without peers.
type loopback struct{ net.Listener }

func (l loopback) Dial(a raft.ServerAddress, d time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(a), d)
}

func replicaOf(region, name, cluster string) catalog.Replica {
	return catalog.Replica{
		Name: name, Region: region, Cluster: cluster, Zone: "a", DiskID: "disk" + name, PeerAddress: name + "." + region + ":7443",
		GossipAddress: "127.0.0.1:7946", DNSAddress: "127.0.0.1:53", Recipient: "age1" + name, PublicKey: []byte("key-" + name),
		MinProtocol: state.MinProtocol, MaxProtocol: state.Protocol, Build: "v1",
	}
}

// newFixture starts replica a of cluster west-1 in us-west, without local services. The region eu-central has the replica e0 and
// the cluster eu-1, which exports shop/checkout at 10.2.0.1 and 10.2.0.2.
func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{t: t, gossip: &fakeGossip{dead: map[string]bool{}}, marked: make(chan int, 4)}
	self := replicaOf("us-west", "a", "west-1")
	f.openNode(self)
	root, err := identity.NewRoot(domain, time.Now())
	must.OK(f.t, err)
	f.ca = f.intermediate(root)
	trust := identity.NewVerifier(domain, root.Certificate)
	signed, err := root.SignList(identity.List{
		TrustDomain: domain, Sequence: 1, Roots: [][]byte{root.Certificate.Raw}, IssuedAt: time.Now(),
		Intermediates: []identity.ListedIntermediate{{Region: "us-west", Epoch: 1, KeyID: f.ca.KeyID()}},
	})
	must.OK(f.t, err)
	_, err = trust.Update(signed)
	must.OK(f.t, err)
	store := f.newStore(self)
	f.facts = &fixedFacts{fixture: f}
	log := slog.New(slog.DiscardHandler)
	f.server = &Server{Config: Config{
		Store: store, Zone: "clusterset.local", Log: log, Raft: f.node, Gossip: f.gossip, Trust: trust, XDS: connectedClients{},
		Rotations: fixedKeys{trust: trust}, Facts: f.facts, Health: health.NewMonitor(store.Catalog, log),
		Drills: &drillrun.Service{Store: store, Random: rand.Reader}, Explainer: &explain.Explainer{},
		Links:      func() []replication.LinkStatus { return []replication.LinkStatus{freshLink()} },
		ReachSince: func(string) time.Time { return time.Time{} }, Answering: func(string) int { return 0 },
		Signer: func() (*identity.Intermediate, bool) { return f.ca, true },
		Revoke: func(context.Context, catalog.Replica, string, string) error {
			return apierror.Unmet("NO_AUTHORITY", "the authority region does not answer")
		},
		Keyring: func(context.Context) (uint64, [][]byte, []string) {
			return 2, [][]byte{{1}, {2}}, []string{"eu-central"}
		},
		RotateKeyring: func(context.Context, []string) error { return nil },
		BackupHead:    func([]string) ([]byte, error) { return []byte(backupHeadOfTest), nil },
		BackupState: func(ctx context.Context, w io.Writer, _ []byte) error {
			_, err := f.server.Raft.Backup(ctx, w)
			return err
		},
		RemoveRegion: f.removeRegion, MarkLeft: func() { f.marked <- f.left }, Left: func() { f.left++ },
	}}
	f.rewire()
	f.commit(&state.Found{
		TrustDomain:  domain,
		Region:       "us-west",
		Epoch:        1,
		Authority:    true,
		Founder:      "f",
		Replica:      self,
		Intermediate: f.ca.Certificate.Raw,
	})
	f.commit(&state.RegisterRegion{Region: "eu-central", Founder: "e", Clusters: []string{"eu-1"}})
	f.importEurope()
	return f
}

func (f *fixture) newStore(self catalog.Replica) *objectapi.Store {
	c := drillstore.NewCatalog("us-west", "us-west")
	return &objectapi.Store{
		Self: self, TrustDomain: domain, Started: time.Now(), Now: time.Now, Catalog: c, Raft: f.node, Proposer: f,
		Known: &membership.Members{Self: self, TrustDomain: domain, Catalog: c}, Meta: provenance.Callers{Replica: self.Name}.Meta,
	}
}

// rewire builds the server again, after a test has changed its configuration.
func (f *fixture) rewire() {
	f.server = New(f.server.Config)
	s := f.server
	e := s.Explainer
	*e = explain.Explainer{
		Self: s.Self, TrustDomain: domain, Zone: s.Zone, Catalog: s.Catalog, Known: s.Known, Now: s.Now, XDSClients: s.xdsClients,
		Ingress: s.Ingress, External: e.External, VIPs: e.VIPs, Ramp: e.Ramp,
	}
	if s.Sidecars != nil {
		e.Cluster = s.Sidecars.Cluster
	}
}

// fixedKeys are keys that are never rotated.
type fixedKeys struct {
	Rotations
	trust *identity.Verifier
}

func (fixedKeys) Status() *pb.CAStatusResponse     { return &pb.CAStatusResponse{} }
func (fixedKeys) CouldOpen(catalog.Replica) bool   { return false }
func (fixedKeys) HandOutSVID(string, [][]byte)     {}
func (fixedKeys) HandOutOperator(string, [][]byte) {}
func (k fixedKeys) Bundle() [][]byte               { return identity.DER(k.trust.Roots()) }

func (fixedKeys) Change(context.Context, *pb.ChangeCARequest, string, string) (*pb.ChangeCAResponse, error) {
	return nil, apierror.Unmet("NO_ROTATION", "the test has no key rotation")
}

// fixedFacts are those of a healthy replica on a machine, unless a test sets a field.
type fixedFacts struct {
	fixture         *fixture
	pods            diagnose.Pods
	podSigningError error
}

func (*fixedFacts) Renewal() identity.RenewerState              { return goodRenewal(time.Now()) }
func (*fixedFacts) AddForStatus(*diagnose.View)                 {}
func (*fixedFacts) AddForCheck(*diagnose.View)                  {}
func (*fixedFacts) AskRegion(context.Context) []diagnose.Report { return nil }
func (*fixedFacts) RecentCalls() []policycheck.Call             { return nil }
func (*fixedFacts) SnapshotFeatures() []feature.Snapshot        { return nil }

func (f *fixedFacts) AddBrief(v *diagnose.View) {
	v.DNS = true
	v.Pods = f.pods
}

func (f *fixedFacts) Certificates() *issuer.Snapshot {
	ca := f.fixture.ca
	return &issuer.Snapshot{
		Renewal: f.Renewal(), CA: &pb.CAStatusResponse{}, Chain: []*x509.Certificate{ca.Certificate, ca.Certificate, ca.Root},
		PodSigningSince: time.Now(), PodSigningError: f.podSigningError,
	}
}

func freshLink() replication.LinkStatus {
	v := catalog.Version{Epoch: 1, Seq: 1}
	return replication.LinkStatus{
		Region:    "eu-central",
		Upstream:  "e0",
		Direct:    true,
		Version:   v,
		Announced: v,
		LastEvent: time.Now(),
		Synced:    true,
	}
}

func goodRenewal(now time.Time) identity.RenewerState {
	return identity.RenewerState{
		NotBefore: now.Add(-time.Hour),
		NotAfter:  now.Add(23 * time.Hour),
		Life:      24 * time.Hour,
		RenewAt:   now.Add(11 * time.Hour),
	}
}

func (f *fixture) openNode(self catalog.Replica) {
	f.t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(f.t, err)
	f.node, err = state.Open(state.Options{
		Dir: f.t.TempDir(), RaftID: self.RaftID(), Stream: loopback{l}, Bootstrap: true, Timing: state.Timing{Heartbeat: 50 * time.Millisecond},
		AddressOf: func(string) (string, bool) { return l.Addr().String(), true },
	})
	must.OK(f.t, err)
	f.t.Cleanup(func() { must.OK(f.t, f.node.Shutdown()) })
	await.True(f.t, 10*time.Second, "a leader", f.node.IsLeader)
}

func (f *fixture) intermediate(root *identity.Root) *identity.Intermediate {
	f.t.Helper()
	key, err := identity.NewKey()
	must.OK(f.t, err)
	cert, err := root.SignIntermediate("us-west", 1, key.Public(), identity.IntermediateTTL, time.Now())
	must.OK(f.t, err)
	der, err := identity.MarshalKey(key)
	must.OK(f.t, err)
	ca, err := identity.OpenIntermediate(cert.Raw, root.Certificate.Raw, der)
	must.OK(f.t, err)
	return ca
}

// importEurope adds the records of eu-central to the catalog, as its stream would.
func (f *fixture) importEurope() {
	r := replicaOf("eu-central", "e0", "eu-1")
	cluster := catalog.Cluster{
		Name:        "eu-1",
		HealthOwner: "e0",
		Prefixes:    []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix("10.2.0.0/16"), Zone: "b"}},
	}
	checkout := endpointSet("eu-1", "file", "checkout", "10.2.0.1", "10.2.0.2")
	must.OK(f.t, f.server.Catalog.Reset(catalog.Snapshot{
		Region: "eu-central", Version: catalog.Version{Epoch: 1, Seq: 1},
		Records: []catalog.Record{{Replica: &r}, {Cluster: &cluster}, {Set: &checkout}},
	}, time.Now()))
	f.gossip.members = []gossip.Member{{
		Region:       "eu-central",
		Name:         "e0",
		State:        gossip.MemberAlive,
		Gossiping:    true,
		RTT:          80 * time.Millisecond,
		LastEvidence: time.Now(),
	}}
}

// endpointSet is an endpoint set of the service shop/NAME.
func endpointSet(cluster, source, name string, addresses ...string) catalog.EndpointSet {
	s := catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: cluster, Service: catalog.ServiceName{Namespace: "shop", Name: name}}, Source: source,
		Ports: []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: 80}}, CreatedAt: time.Unix(1000, 0).UTC(),
	}
	for _, a := range addresses {
		s.Endpoints = append(s.Endpoints, catalog.Endpoint{
			ID:      a,
			Address: netip.MustParseAddr(a),
			Zone:    "a",
			Weight:  1,
			Health:  catalog.Healthy,
		})
	}
	return s
}

// Propose runs a command, and then brings what it changed into the catalog.
func (f *fixture) Propose(ctx context.Context, meta state.Meta, cmd state.Command) (state.Result, error) {
	result, err := f.node.Propose(ctx, meta, cmd)
	cat := f.server.Catalog
	deltas, ok := f.node.DeltasSince(cat.Version("us-west"))
	if !ok {
		must.OK(f.t, cat.Reset(f.node.Own(), time.Now()))
	}
	for _, d := range deltas {
		must.OK(f.t, cat.Apply(d, time.Now()))
	}
	return result, err
}

// CatchUp applies the command that the test has held back.
func (f *fixture) CatchUp(ctx context.Context) error {
	f.caughtUp++
	if f.appliedAtCatchUp != nil {
		f.commit(f.appliedAtCatchUp)
		f.appliedAtCatchUp = nil
	}
	if f.cannotCatchUp != nil {
		return f.cannotCatchUp
	}
	_, err := f.node.Barrier(ctx)
	return err
}

func (f *fixture) removeRegion(ctx context.Context, region, actor, origin string, _ bool) (*catalog.Region, error) {
	if _, err := f.Propose(ctx, state.Meta{Actor: actor, From: origin}, &state.RemoveRegion{Region: region}); err != nil {
		return nil, err
	}
	var record *catalog.Region
	f.node.Read(func(s *state.State) { record = s.Region(region) })
	return record, nil
}

func (f *fixture) commit(cmd state.Command) {
	f.t.Helper()
	_, err := f.Propose(context.Background(), state.Meta{Actor: "test"}, cmd)
	must.OK(f.t, err)
}

// localContext returns the context of a call by root over the local socket. The audit trail names that caller "uid:0@a".
func (f *fixture) localContext() context.Context {
	return peer.NewContext(f.t.Context(), &peer.Peer{AuthInfo: rpc.Peer{Local: &rpc.Local{UID: 0, PID: 7}}})
}

// expectRefusal checks that a call was refused, with a code and a reason.
func expectRefusal(t *testing.T, err error, code codes.Code, reason string) {
	t.Helper()
	if status.Code(err) != code || rpc.Reason(err) != reason {
		t.Fatalf("expected %s and %s, found %s and %q: %v", code, reason, status.Code(err), rpc.Reason(err), err)
	}
}
