package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
	"github.com/federator/federator/test/support/suite"
)

// These tests prove "How fast access ends" in docs/reference/security.md. Every client uses one connection,
// which it opened while its credential was valid, and cannot open another.

// Deleting an operator, a token, a replica or a region must end its access, even on open connections. Creating the same name
// again must not restore the access of the old certificate.
func TestRemovalEndsAccessOnOpenConnections(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		east := west.admit(t, "east", "a", noServices)
		awaitSigning(t, west, east)

		t.step("operator", func(t *testbed) {
			certificate := createOperator(t, west.localOperator(t), "ada")
			ada, renewed := connectOperator(t, certificate, east), connectOperator(t, createOperator(t, east.localOperator(t), "ada"), east)
			if err := errors.Join(ada.call(t), renewed.call(t)); err != nil {
				t.Fatalf("a renewal must leave the earlier certificate valid: %v", err)
			}
			await.Until(t, 2*waitTimeout, "the deletion", func() error {
				_, err := east.localOperator(t).DeleteOperator(t.Context(), &pb.DeleteOperatorRequest{Name: "ada"})
				return err
			})
			ada.awaitDenial(t, "has no role")
			connectOperator(t, createOperator(t, east.localOperator(t), "ada"), east)
			ada.awaitDenial(t, "was deleted and created again")
		})
		t.step("tokens", func(t *testbed) {
			join, machine := newJoinToken(t, east.localOperator(t)), redeemMachine(t, east.localOperator(t), east)
			must.Get(east.localOperator(t).RevokeToken(t.Context(), &pb.RevokeTokenRequest{Id: join.ID}))
			must.Get(east.localOperator(t).RevokeMachineToken(t.Context(), &pb.RevokeTokenRequest{Id: machine.TokenID}))
			expectJoinTokenRevoked(t, join)
			expectMachineTokenRevoked(t, east, machine)
		})
		t.step("replica", func(t *testbed) {
			gone := enrol(t, newJoinToken(t, east.localOperator(t)), "east", "gone")
			toOtherRegion, toOwnRegion := connectReplica(t, gone, west), connectReplica(t, gone, east)
			must.Get(east.localOperator(t).Leave(t.Context(), &pb.LeaveRequest{Name: "gone"}))
			for _, c := range []*replicaClient{toOtherRegion, toOwnRegion} {
				if err := c.streamEnds(t); status.Code(err) != codes.PermissionDenied {
					t.Errorf("expected the stream to be denied, found %v", err)
				}
				expectRefusal(t, c.call(t), "was removed from region east")
			}
			successor := connectReplica(t, enrol(t, newJoinToken(t, east.localOperator(t)), "east", "gone"), east)
			_, err := pb.NewSiblingsClient(toOwnRegion.conn).ReadIndex(timeoutContext(t, waitTimeout), &pb.ReadIndexRequest{})
			expectRefusal(t, err, "was removed from region east") // although its name is registered again

			// Removing a replica as compromised also closes its connections, and revokes the region's unused tokens.
			join, machine := newJoinToken(t, east.localOperator(t)), createMachineToken(t, east.localOperator(t))
			must.Get(east.localOperator(t).Leave(t.Context(), &pb.LeaveRequest{Name: "gone", Compromised: true}))
			successor.awaitDisconnect(t)
			expectJoinTokenRevoked(t, join)
			expectMachineTokenRevoked(t, east, machine)
		})
		t.step("region", func(t *testbed) {
			bob, replica := connectOperator(t, createOperator(t, east.localOperator(t), "bob"), west), connectReplica(t, east.keys.Source, west)
			await.Until(t, 2*waitTimeout, "the removal", func() error {
				_, err := west.authority.Remove(t.Context(), "east", "tester", "test", withForce)
				return err
			})
			replica.awaitDisconnect(t)
			bob.awaitDisconnect(t)
		})
	})
}

// A taint declares a CA stolen. It must revoke the CA's operator ada and everything that descends from her: bob, his machine and his
// replica. carol is unrelated, and asks to keep ci, so both stay.
func TestTaintRevokesWhatItsOperatorsCreated(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		east := west.admit(t, "east", "a", noServices)
		awaitRotationsDone(t, west, east)
		awaitSigning(t, west, east)
		west.trustOnly(t, "east") // so that the tokens of east admit replicas to west

		// Only ada has a certificate of the CA of west. Everything else is under the CA of east.
		ada := connectOperator(t, createOperator(t, west.localOperator(t), "ada"), east)
		carol := connectOperator(t, createOperator(t, east.localOperator(t), "carol"), east)
		bob, ci := connectOperator(t, createOperator(t, ada, "bob"), east), connectOperator(t, createOperator(t, ada, "ci"), east)
		bobsMachine, carolsMachine := redeemMachine(t, bob, east), redeemMachine(t, carol, east)
		standby := enrolAndStart(t, newJoinToken(t, bob), "west", "x")
		standbyToEast := connectReplica(t, standby.keys.Source, east)
		// The standby derives from two CAs: that of east through bob, and that of west through ada.
		await.True(t, waitTimeout, "the standby knows who admitted it", func() bool {
			return len(standby.provenance.OfCaller(t.Context())) == 2
		})
		// This region never starts, so the taint waits for it.
		enrol(t, newJoinToken(t, standby.localOperator(t)), "south", "a")
		// The thief uses the CA of west to forge a certificate for replica a.
		stolen, _ := west.keystore.Signer()
		forged := must.Get(identity.NewSource())
		chain := must.Get(stolen.SignReplica(identity.ReplicaRequest{Name: "a", PublicKey: forged.Signer().Public()}, time.Now()))
		if err := forged.Replace(chain); err != nil {
			t.Fatal(err)
		}
		forgedToEast, forgedToWest := connectReplica(t, forged, east), connectReplica(t, forged, west)

		must.Get(carol.ChangeCA(t.Context(), &pb.ChangeCARequest{Action: "keep", Credentials: []string{"operator/ci"}}))
		// This request has no effect, because ada is tainted too
		must.Get(ada.ChangeCA(t.Context(), &pb.ChangeCARequest{Action: "keep", Credentials: []string{"operator/bob"}}))
		taint := &pb.ChangeCARequest{Action: "taint", Level: "intermediate", Region: "west", DryRun: true}
		await.Until(t, 2*waitTimeout, "a plan that names the credentials and the risk", func() error {
			return containsAll(strings.Join(west.changeCA(t, taint).GetPlan(), "\n"), "still trust the stolen CA", "--region west --without south",
				"revoked: machine/"+bobsMachine.TokenID+", operator/bob, replica/south/a", "replica/west/x.")
		})
		taint.DryRun = false
		west.changeCA(t, taint)
		await.True(t, waitTimeout, "east knows of the taint", func() bool { return len(east.certs.Plan().Thefts) > 0 })

		t.step("while the taint waits for south", func(t *testbed) {
			east.awaitRemedy(t, "taint-waits", "in the authority region west: federator ca rotate intermediate --region west --without south")
			for name, err := range createCredentials(t, ada) {
				if !strings.Contains(fmt.Sprint(err), "cannot create credentials") {
					t.Errorf("%s: expected a refusal, found %v", name, err)
				}
			}
			must.Get(ada.objects.Apply(t.Context(), requests.Policy("shop/checkout", `{"regionOrder":["east"]}`)))
			expectRefusal(t, forgedToWest.call(t), "is not on record")
			_, err := pb.NewFederationClient(forgedToEast.conn).AdmitReplica(t.Context(), &pb.AdmitReplicaRequest{IssuingRegion: "west"})
			expectRefusal(t, err, "is tainted")
		})
		t.step("descendants", func(t *testbed) {
			if err := bob.call(t); status.Code(err) != codes.PermissionDenied {
				t.Errorf("expected bob to be denied, found %v", err)
			}
			expectMachineTokenRevoked(t, east, bobsMachine)
			standbyToEast.awaitDisconnect(t)
			await.True(t, waitTimeout, "the standby is removed", func() bool { return !west.region.Registered("x") })
			east.awaitAuditEntry(t, "operator/bob revoke-tainted")
			await.True(t, waitTimeout, "bob is deleted", func() bool { return !east.provenance.Exists(provenance.Operator("bob")) })
			connectOperator(t, createOperator(t, east.localOperator(t), "bob"), east)
			bob.awaitDenial(t, "was deleted and created again")
			east.awaitRemedy(t, "tainted-replica", "federator ca keep replica/south/a")
			must.Get(west.localOperator(t).ChangeCA(t.Context(), &pb.ChangeCARequest{Action: "keep", Credentials: []string{"replica/south/a"}}))
			await.True(t, waitTimeout, "the kept replica is no problem", func() bool { return len(east.provenance.Findings().Replicas) == 0 })
		})
		t.step("once the CA is revoked", func(t *testbed) {
			west.changeCA(t, &pb.ChangeCARequest{Action: "rotate", Level: "intermediate", Region: "west", Without: []string{"south"}})
			forgedToEast.awaitDisconnect(t)
			ada.awaitDisconnect(t)
			await.True(t, waitTimeout, "the root is replaced too", func() bool { return verifyWithBundle(t, east, forged.Chain()) != nil })
			_, err := east.workloads.MachineSVID(t.Context(), carolsMachine)
			if err := errors.Join(err, carol.call(t), ci.call(t)); err != nil {
				t.Errorf("expected untainted and kept credentials to work, found %v", err)
			}
			east.awaitRemedy(t, "tainted-changes", "federator audit --tainted")
			// "; credentials" starts the internal tag of an audit entry, which must not be shown.
			review := fmt.Sprint(must.Get(carol.ListAudit(t.Context(), &pb.ListAuditRequest{Tainted: true})).GetEntries())
			if err := containsAll(review, "policy/shop/checkout", "create-token", "revoke-tainted"); err != nil ||
				strings.Contains(review, "operator/carol") || strings.Contains(review, "; credentials") {
				t.Errorf("expected the changes of ada and bob only, found %s", review)
			}
		})
	})
}

// A region that does not know yet that a CA was declared stolen (tainted) still creates tokens for that CA's operators. Once
// it knows, it must refuse such a token, although the token is newer than the taint.
func TestTokenCreatedAfterATaintDoesNotOutliveItsCreator(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		ada := connectOperator(t, createOperator(t, west.localOperator(t), "ada"), west)
		join := newJoinToken(t, ada)
		plan := west.certs.Plan().Successor()
		plan.Taint(rotation.Order{Level: rotation.Intermediate, Region: "west"}, time.Now().Add(-time.Minute))
		admission := *west.admission
		tracker := *west.provenance
		// Only these copies know of the taint, which is dated before the token's creation.
		tracker.Plan = func() *rotation.Plan { return plan }
		admission.Provenance = &tracker
		if err := admission.Redeem(t.Context(), enroll.Admission{TokenID: join.ID}); !errors.Is(err, enroll.ErrUnknownToken) {
			t.Errorf("expected the token to be revoked, found %v", err)
		}
	})
}

// The CA of the operator ada is declared stolen (tainted), so bob, whom she created, must be revoked. The first attempt is
// canceled. After the retries, the audit trail must have the revocation exactly once.
func TestRevocationThatIsInterruptedIsInTheAuditTrail(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		ada := connectOperator(t, createOperator(t, west.localOperator(t), "ada"), west)
		createOperator(t, ada, "bob")
		// Only this test's revoker knows of the taint.
		plan := west.certs.Plan().Successor()
		plan.Taint(rotation.Order{Level: rotation.Intermediate, Region: "west"}, time.Now())
		tracker := *west.provenance
		tracker.Plan = func() *rotation.Plan { return plan }

		revoker := provenance.Revoker{Tracker: &tracker, Log: slog.New(slog.DiscardHandler)}
		await.True(t, waitTimeout, "bob is tainted", func() bool {
			return west.region.IsCurrent() && strings.Contains(fmt.Sprint(tracker.Describe(plan)), "operator/bob")
		})

		// A command whose context has ended can still be committed, but its proposer gets an error.
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		t.Logf("the interrupted run: %v", revoker.Reconcile(ended))
		await.Until(t, 2*waitTimeout, "the deletion of bob", func() error {
			err := revoker.Reconcile(t.Context())
			if tracker.Exists(provenance.Operator("bob")) {
				return errors.Join(errors.New("bob exists"), err)
			}
			return nil
		})
		var trail string
		west.region.Read(func(s *state.State) { trail = fmt.Sprint(s.Audit(0)) })
		if n := strings.Count(trail, "operator/bob revoke-tainted"); n != 1 {
			t.Errorf("expected the revocation once in the audit trail, found it %d times: %s", n, trail)
		}
	})
}

// An operator of east admits a voter to west. When the CA of east is declared stolen (tainted), that voter must be removed, and the
// CA of west, which it has held, must be revoked too.
func TestTaintedVoterIsRemovedAndTaintsItsOwnRegion(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		east, b := west.admit(t, "east", "a", noServices), west.admit(t, "west", "b", noServices)
		awaitSigning(t, west, east)
		west.trustOnly(t, "east")
		ada := connectOperator(t, createOperator(t, east.localOperator(t), "ada"), west)
		voter := enrolAndStart(t, newJoinToken(t, ada), "west", "x")
		await.True(t, longTimeout, "three voters", func() bool { return hasThreeVoters(t, west) && voter.keystore.HoldsCA() })
		ca, _ := voter.keystore.Signer()
		voterToEast := connectReplica(t, voter.keys.Source, east)

		west.changeCA(t, &pb.ChangeCARequest{Action: "taint", Level: "intermediate", Region: "east"})
		voterToEast.awaitDisconnect(t)
		for _, a := range []*agent{west, b, east} {
			await.True(t, 2*waitTimeout, "the CA that the voter held is revoked", func() bool {
				return slices.ContainsFunc(a.verifier.List().Revoked, func(r identity.Revocation) bool { return r.KeyID == ca.KeyID() })
			})
		}
		if west.region.Registered("x") || !west.region.Registered("b") {
			t.Errorf("expected only x to be removed, found %v", west.region.Replicas())
		}
	})
}

// createCredentials tries every call that creates a credential.
func createCredentials(t *testbed, c *operatorClient) map[string]error {
	ctx, key, errs := t.Context(), must.Get(identity.NewKey()), map[string]error{}
	_, errs["join token"] = c.CreateToken(ctx, &pb.CreateTokenRequest{})
	_, errs["machine token"] = c.CreateMachineToken(ctx, &pb.CreateMachineTokenRequest{Workload: "shop/db"})
	_, errs["operator"] = c.CreateOperator(ctx, &pb.CreateOperatorRequest{
		Name: "eve",
		Role: "admin",
		Csr:  must.Get(identity.NewRequest(key, identity.ID{}, nil, nil)),
	})
	workload := identity.WorkloadID("test.example", "shop", "db")
	_, errs["workload"] = c.SignSVID(ctx, &pb.SignSVIDRequest{Csr: must.Get(identity.NewRequest(key, workload, nil, nil))})
	_, errs["trust domain"] = c.PutTrustDomain(ctx, &pb.PutTrustDomainRequest{Name: "other.example"})
	_, errs["keep"] = c.ChangeCA(ctx, &pb.ChangeCARequest{Action: "keep", Credentials: []string{"replica/south/a"}})
	return errs
}
