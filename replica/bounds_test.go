package replica

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// federation returns a client with which this agent calls the Federation service of another agent.
func (a *agent) federation(t *testbed, to *agent) pb.FederationClient {
	t.Helper()
	c, err := a.peers.Client(to.info.Replica)
	if err != nil {
		t.Fatal(err)
	}
	return pb.NewFederationClient(c)
}

func timeoutContext(t testing.TB, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// A replica of asia-east sends the authority region us-west requests that exceed its permissions. Each must be refused, and
// leave the registry of regions unchanged. A seed is the record of a replica through which a region can be contacted.
func TestReplicaCannotActForOtherRegion(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		eu := west.admit(t, "eu-central", "a", noServices)
		asia := west.admit(t, "asia-east", "a", noServices)
		await.True(t, waitTimeout, "us-west and asia-east hear eu-central", func() bool {
			return west.reach.answers("eu-central") && asia.reach.answers("eu-central")
		})
		ctx := timeoutContext(t, waitTimeout)
		c := asia.federation(t, west)
		seedOf := func(a *agent) *pb.Replica {
			seed := enroll.ReplicaToWire(&a.info.Replica)
			seed.PublicKey = a.info.Replica.PublicKey
			return seed
		}
		epochBefore := west.region.Record("asia-east").Epoch
		for name, try := range map[string]func() error{
			"a token of another region": func() error {
				_, err := c.AdmitReplica(ctx, &pb.AdmitReplicaRequest{Replica: seedOf(eu), IssuingRegion: "eu-central", TokenId: "x"})
				return err
			},
			"a founding on another region's token": func() error {
				_, err := c.RegisterRegion(ctx, &pb.RegisterRegionRequest{Region: "mars", Founder: seedOf(asia), IssuingRegion: "eu-central"})
				return err
			},
			"a seed of another region": func() error {
				_, err := c.NextEpoch(ctx, &pb.NextEpochRequest{Region: "asia-east", Epoch: 1, Founder: "f", Seed: seedOf(eu)})
				return err
			},
			"an epoch that wraps": func() error {
				_, err := c.NextEpoch(ctx, &pb.NextEpochRequest{Region: "asia-east", Epoch: 1<<64 - 1, Founder: "f", Seed: seedOf(asia)})
				return err
			},
			"removing a region that answers": func() error {
				_, err := c.RemoveRegion(ctx, &pb.RemoveRegionRequest{Region: "eu-central", Actor: "uid:0@a"})
				return err
			},
		} {
			err := try()
			code := status.Code(err)
			// Internal and Unavailable are failures, not refusals. The misuse of a token must get exactly PermissionDenied.
			refused := code != codes.OK && code != codes.Internal && code != codes.Unavailable
			if strings.Contains(name, "token") {
				refused = code == codes.PermissionDenied
			}
			if !refused {
				t.Errorf("%s: expected a refusal, found %v", name, err)
			}
		}
		if r := west.region.Record("eu-central"); r.Removed || west.region.Record("asia-east").Epoch != epochBefore {
			t.Errorf("the registry changed: %+v", r)
		}
	})
}

// Registering us-west again, with another CA key and a new cluster name, is refused. The registry must not keep that name.
func TestRegisterRegionWithOtherKeyClaimsNoCluster(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		key, err := identity.NewKey()
		if err != nil {
			t.Fatal(err)
		}
		csr, err := identity.NewRequest(key, identity.ID{}, nil, nil) // only the key, without an identity, DNS names or addresses
		if err != nil {
			t.Fatal(err)
		}
		founder := west.info.Replica
		founder.Cluster = "stolen"
		if _, err := west.authority.Register(timeoutContext(t, waitTimeout), west.region.Meta(), founder, csr); err == nil {
			t.Error("us-west got another certificate authority")
		}
		if slices.Contains(west.region.Record("us-west").Clusters, "stolen") {
			t.Error("the refused founding claimed its cluster")
		}
	})
}

// A region can claim any key as its own, so a revocation must name the region and apply only there. Revoking a key twice must
// add only one entry to the trust list.
func TestRevocationIsScopedToRegionAndIdempotent(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		key := identity.KeyID{1}
		for range 2 {
			if err := west.authority.RevokeKey(timeoutContext(t, waitTimeout), "us-west", key, "test", west.region.Meta()); err != nil {
				t.Fatal(err)
			}
		}
		var signed []byte
		west.region.Read(func(s *state.State) { signed, _ = s.Trust() })
		list, err := identity.ReadList(signed)
		if err != nil || len(list.Revoked) != 1 || list.Revoked[0].Region != "us-west" || list.Revoked[0].KeyID != key {
			t.Errorf("expected one revocation, for us-west; found %v %v", list.Revoked, err)
		}
	})
}

// A reason is limited to 256 bytes, which hold 85 characters of three bytes.
func TestRevokeKeyNeverCutsACharacter(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		ctx := timeoutContext(t, waitTimeout)
		if err := west.authority.RevokeKey(ctx, "us-west", identity.KeyID{1}, strings.Repeat("€", 100), west.region.Meta()); err != nil {
			t.Fatal(err)
		}
		var signed []byte
		west.region.Read(func(s *state.State) { signed, _ = s.Trust() })
		list := must.Get(identity.ReadList(signed))
		if len(list.Revoked) != 1 || list.Revoked[0].Reason != strings.Repeat("€", 85) {
			t.Errorf("expected a reason of 85 whole characters, found %v", list.Revoked)
		}
	})
}

// AdmitHere signs a certificate only if the name and the key are those of a replica in the Raft state.
func TestAdmissionCertifiesOnlyRecordedKey(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		csr, err := west.keys.Source.Request(identity.ReplicaID("test.example", "us-west", "a"), nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		self := west.info.Replica
		for name, tamper := range map[string]func(*catalog.Replica){
			"a name that nobody has": func(r *catalog.Replica) { r.Name = "ghost" },
			"another key":            func(r *catalog.Replica) { r.PublicKey = []byte("x") },
		} {
			r := self
			tamper(&r)
			if _, err := west.admission.AdmitHere(timeoutContext(t, waitTimeout), r, csr); err == nil {
				t.Errorf("%s: a certificate was signed", name)
			}
		}
		if _, err := west.admission.AdmitHere(timeoutContext(t, waitTimeout), self, csr); err != nil {
			t.Error(err)
		}
	})
}

// A replica that was removed gets no certificate, proof or gossip key any more.
func TestRemovedReplicaGetsNoSecrets(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		b := west.admit(t, "us-west", "b", noServices)
		ctx := timeoutContext(t, waitTimeout)
		if _, err := west.region.Propose(ctx, west.region.Meta(), &state.RemoveReplica{Name: "b"}); err != nil {
			t.Fatal(err)
		}
		c, err := b.peers.Client(west.info.Replica)
		if err != nil {
			t.Fatal(err)
		}
		sign := func() error {
			_, err := pb.NewSiblingsClient(c).Sign(ctx, &pb.SignRequest{})
			return err
		}
		prove := func() error {
			_, err := pb.NewSiblingsClient(c).Prove(ctx, &pb.ProveRequest{Nonce: make([]byte, 32)})
			return err
		}
		keyring := func() error {
			_, err := b.federation(t, west).GetKeyring(ctx, &pb.GetKeyringRequest{Recipients: []string{b.info.Replica.Recipient}})
			return err
		}
		for name, try := range map[string]func() error{"sign": sign, "prove": prove, "keyring": keyring} {
			if err := try(); status.Code(err) != codes.PermissionDenied {
				t.Errorf("%s: expected a refusal, found %v", name, err)
			}
		}
	})
}

// Two replicas that each believe that the other leads must not forward a call in a loop.
func TestForwardedCallIsNotForwardedAgain(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		b := west.admit(t, "us-west", "b", noServices)
		await.True(t, waitTimeout, "b follows", func() bool {
			leader, ok := b.region.Leader()
			return ok && leader == west.info.Replica.RaftID()
		})
		calls := 0
		call := func(context.Context, *grpc.ClientConn) (int, error) { calls++; return calls, nil }
		if _, err := consensus.OnLeader(t.Context(), b.region, call); err != nil || calls != 1 {
			t.Fatalf("the first replica did not forward: %v", err)
		}
		ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs(consensus.ForwardedKey, "1"))
		if _, err := consensus.OnLeader(ctx, b.region, call); err == nil || calls != 1 {
			t.Error("a forwarded call was forwarded again")
		}
	})
}
