package replica

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// These tests prove that no partition, restart or later write gives a revoked credential its access back.

func createWithRole(t *testbed, at *agent, name string, role catalog.Role) *identity.Source {
	t.Helper()
	source := must.Get(identity.NewSource())
	request := &pb.CreateOperatorRequest{Name: name, Role: string(role)}
	request.Csr = must.Get(source.Request(identity.OperatorID("test.example", name), nil, nil))
	await.Until(t, 2*waitTimeout, "creating operator "+name, func() error {
		answer, err := at.localOperator(t).CreateOperator(t.Context(), request)
		if err != nil {
			return err
		}
		return source.Replace(answer.GetChain())
	})
	return source
}

// operatorAt returns a client that connects with its first call, unlike [connectOperator].
func operatorAt(t *testbed, source *identity.Source, to *agent) *operatorClient {
	config := identity.TLS{Source: source, Verifier: to.verifier, Now: time.Now}.Client(port.GRPC, identity.AllowReplica(to.info.TrustDomain))
	conn := must.Get(grpc.NewClient("passthrough:///"+to.info.Replica.PeerAddress,
		grpc.WithTransportCredentials(credentials.NewTLS(config)), grpc.WithContextDialer(t.dial)))
	t.Cleanup(func() { _ = conn.Close() })
	return &operatorClient{OperatorClient: pb.NewOperatorClient(conn), objects: kindspb.NewObjectsClient(conn)}
}

// awaitExchange waits until both regions have each other's earlier writes.
func awaitExchange(t *testbed, a, b *agent) {
	t.Helper()
	a.putObject(t, policyKey("first"), `{}`, b)
	b.putObject(t, policyKey("second"), `{}`, a)
}

// The regions never run together between the revocations in west and the later writes in east, which is a partition.
func TestRevocationOutranksLaterWritesInAPartition(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		east := west.admit(t, "east", "a", noServices)
		deleted := createWithRole(t, west, "deleted", catalog.RoleAdmin)
		demoted := createWithRole(t, west, "demoted", catalog.RoleAdmin)
		machine := createMachineToken(t, east.localOperator(t))
		awaitExchange(t, west, east)

		_ = east.stop()
		must.Get(west.localOperator(t).DeleteOperator(t.Context(), &pb.DeleteOperatorRequest{Name: "deleted"}))
		viewer := createWithRole(t, west, "demoted", catalog.RoleViewer)
		must.Get(west.localOperator(t).RevokeMachineToken(t.Context(), &pb.RevokeTokenRequest{Id: machine.TokenID}))
		_ = west.stop()

		east = east.restarted(t)
		renewed := createWithRole(t, east, "deleted", catalog.RoleAdmin)
		for range 3 { // enough to outrank the two writes of the demotion
			createWithRole(t, east, "demoted", catalog.RoleAdmin)
		}
		must.Get(east.workloads.MachineSVID(t.Context(), machine))
		west = west.restarted(t)
		awaitExchange(t, west, east)

		for _, at := range []*agent{west, east} {
			for name, source := range map[string]*identity.Source{"deleted": deleted, "renewed": renewed, "demoted": demoted, "viewer": viewer} {
				_, err := operatorAt(t, source, at).CreateMachineToken(t.Context(), &pb.CreateMachineTokenRequest{Workload: "shop/db"})
				if status.Code(err) != codes.PermissionDenied {
					t.Errorf("the certificate %q in %s: expected a denial, found %v", name, at.info.Replica.Region, err)
				}
			}
			for _, listed := range must.Get(at.localOperator(t).ListOperators(t.Context(), &pb.ListOperatorsRequest{})).GetOperators() {
				if listed.GetRole() == "admin" {
					t.Errorf("expected no admin in %s, found %v", at.info.Replica.Region, listed)
				}
			}
		}
		expectMachineTokenRevoked(t, east, machine)

		// The revoking region deletes the objects again, which is all that release 0.7 understands.
		revoker := provenance.Revoker{Tracker: west.provenance, Log: slog.New(slog.DiscardHandler)}
		await.Until(t, waitTimeout, "the second deletion", func() error {
			fresh := revoker // which has not run yet, and so does not wait for its next turn
			err := fresh.Reconcile(t.Context())
			if east.provenance.Exists(provenance.Operator("deleted")) || east.provenance.Exists(provenance.Machine(machine.TokenID)) {
				return errors.Join(errors.New("the operator or the token exists"), err)
			}
			return nil
		})
		connectOperator(t, createWithRole(t, east, "deleted", catalog.RoleAdmin), west)
	})
}

func TestCertificateNeverGainsARole(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		expectDenial := func(what string, c *operatorClient) {
			t.Helper()
			if _, err := c.CreateToken(t.Context(), &pb.CreateTokenRequest{}); status.Code(err) != codes.PermissionDenied {
				t.Errorf("%s: expected a denial, found %v", what, err)
			}
		}
		ada := connectOperator(t, createWithRole(t, west, "ada", catalog.RoleViewer), west)
		newJoinToken(t, connectOperator(t, createWithRole(t, west, "ada", catalog.RoleAdmin), west))
		expectDenial("after a promotion", ada)

		// Release 0.7 changes a role, and keeps its grant.
		bob := connectOperator(t, createWithRole(t, west, "bob", catalog.RoleViewer), west)
		west.putObject(t, operatorKey("bob"), strings.Replace(string(west.storedObject(operatorKey("bob")).Spec), "viewer", "admin", 1))
		await.True(t, waitTimeout, "bob's role is admin", func() bool {
			role, _ := west.members.OperatorRole("bob")
			return role == catalog.RoleAdmin
		})
		expectDenial("after a promotion by release 0.7", bob)
	})
}

func TestOnlyReplicaRefusesOperatorsAfterARestartUntilARegionAnswers(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		ada := createWithRole(t, west, "ada", catalog.RoleAdmin)
		west = west.restarted(t)
		connectOperator(t, ada, west) // no other region exists that could know better

		east := west.admit(t, "east", "a", noServices)
		awaitExchange(t, west, east)
		_ = east.stop()
		must.OK(t, operatorAt(t, ada, west).call(t)) // a running replica is no copy

		west = west.restarted(t)
		expectRefusal(t, operatorAt(t, ada, west).call(t), "use a replica's local socket")
		connectOperator(t, createWithRole(t, west, "bob", catalog.RoleAdmin), west) // issued since the start

		east = east.restarted(t)
		connectOperator(t, ada, west)
		_ = east.stop()
		must.OK(t, operatorAt(t, ada, west).call(t))
	})
}

func TestRestoredRegionAdmitsNoNewMachineUntilARegionAnswers(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, recovery := initAt(t, time.Now())
		east := west.admit(t, "east", "a", noServices)
		running, leaked := redeemMachine(t, east.localOperator(t), east), createMachineToken(t, east.localOperator(t))
		backup := must.Get(os.ReadFile(east.backup(t, recovery.Recipient())))
		must.Get(east.localOperator(t).RevokeMachineToken(t.Context(), &pb.RevokeTokenRequest{Id: leaked.TokenID}))
		awaitExchange(t, west, east)
		_, _ = east.stop(), west.stop()

		p := newPlace(t, "east", "z")
		must.Get(Restore(RestoreOptions{Place: p, Archive: bytes.NewReader(backup), Key: recovery.Secret()}))
		east = start(t, p, noServices)
		await.Until(t, 2*waitTimeout, "the renewal of a running machine", func() error {
			_, err := east.workloads.MachineSVID(t.Context(), running)
			return err
		})
		redeemMachine(t, east.localOperator(t), east) // a new token works
		_, err := east.workloads.MachineSVID(t.Context(), leaked)
		expectRefusal(t, err, "was restored")
	})
}
