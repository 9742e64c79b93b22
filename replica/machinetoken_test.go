package replica

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/test/support/must"
)

// A group token admits several machines. Each gets a ticket that proves its admission, so nothing is stored for it, and the token's
// record does not change. Expiry stops only new machines, whereas revocation also stops the admitted ones.
func TestGroupTokenAdmitsMachinesUntilExpiry(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		p := newPlace(t, "west", "a")
		clock := &wrongClock{}
		must.Get(Init(InitOptions{Place: p, TrustDomain: "test.example"}))
		west := clock.start(t, p)
		awaitRotationsDone(t, west)
		operator := west.localOperator(t)
		request := &pb.CreateMachineTokenRequest{
			Workload: "shop/db", Services: []string{"shop/db"}, Cidrs: []string{"10.0.0.0/8"}, Machines: 5, Ttl: durationpb.New(time.Minute),
		}
		group := must.Get(token.Parse(must.Get(operator.CreateMachineToken(t.Context(), request)).GetToken()))
		stored := func() (text string) {
			west.region.Read(func(s *state.State) { text = fmt.Sprint(s.Object(token.MachineKey(group.ID))) })
			return text
		}

		// Two machines redeem the token.
		before := stored()
		joiner := &enroll.Joiner{Now: time.Now}
		first := must.Get(joiner.Redeem(t.Context(), group, must.Get(identity.NewKey())))
		second := must.Get(joiner.Redeem(t.Context(), group, must.Get(identity.NewKey())))
		if after := stored(); after != before {
			t.Errorf("expected the token to stay %s, found %s", before, after)
		}
		authenticate := func(m enroll.Machine) (machinetoken.Grant, error) {
			challenge := []byte("a challenge of a replica")
			return west.workloads.Authenticate(t.Context(), must.Get(machinetoken.Prove(m, challenge)), challenge)
		}
		expectRefused := func(err error, substring string) {
			t.Helper()
			if !errors.Is(err, enroll.ErrMachineToken) || !strings.Contains(err.Error(), substring) {
				t.Errorf("expected a refusal that says %q, found %v", substring, err)
			}
		}

		clock.set(2 * time.Minute) // past the token's TTL: new machines are refused, and admitted ones keep working
		_, err := joiner.Redeem(t.Context(), group, must.Get(identity.NewKey()))
		expectRefused(err, "it expired")
		if grant := must.Get(authenticate(first)); grant.Machines != 5 || grant.Cluster != "west-1" {
			t.Errorf("expected 5 machines in the replica's cluster, found %+v", grant)
		}
		must.Get(joiner.MachineSVID(t.Context(), &second, identity.WorkloadID("test.example", "shop", "db"), must.Get(identity.NewKey())))
		second.Ticket = first.Ticket // a ticket is bound to one machine's key
		_, err = authenticate(second)
		expectRefused(err, "for this machine")
		audit := fmt.Sprint(must.Get(operator.ListAudit(t.Context(), &pb.ListAuditRequest{})))
		if !strings.Contains(audit, "ticketKey") || strings.Contains(audit, "salt") {
			t.Errorf("expected the token in the audit trail, without its salt, found %s", audit)
		}

		// Revoking the token also locks out the admitted machines.
		must.Get(operator.RevokeMachineToken(t.Context(), &pb.RevokeTokenRequest{Id: group.ID}))
		_, err = authenticate(first)
		expectRefused(err, "revoked")
		expectRefused(west.workloads.CheckToken(t.Context(), group.ID), "revoked")

		// A token cannot be created for a cluster outside the region.
		request.Cluster = "east-1"
		_, err = operator.CreateMachineToken(t.Context(), request)
		expectRefusal(t, err, "cluster east-1 has no replica in region west")
	})
}

// Three machines share a group token, and are revoked one by one, as TOKEN/KEY. Before each step, exactly the machines that
// were revoked so far must be refused a certificate.
func TestGroupTokenRevokesSingleMachine(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		p := newPlace(t, "west", "a")
		must.Get(Init(InitOptions{Place: p, TrustDomain: "test.example"}))
		west := new(wrongClock).start(t, p) // the clock stays correct in this test
		awaitRotationsDone(t, west)
		operator := west.localOperator(t)
		create := func(machines uint32) token.Token {
			request := &pb.CreateMachineTokenRequest{Workload: "shop/web", Machines: machines}
			return must.Get(token.Parse(must.Get(operator.CreateMachineToken(t.Context(), request)).GetToken()))
		}
		group := create(10)
		joiner := &enroll.Joiner{Now: time.Now}
		var machines []enroll.Machine
		for range 3 {
			machines = append(machines, must.Get(joiner.Redeem(t.Context(), group, must.Get(identity.NewKey()))))
		}
		revoke := func(id string, m enroll.Machine) error {
			key := identity.SPKIKeyID(must.Get(identity.MarshalPublic(m.Key.Public())))
			_, err := operator.RevokeMachineToken(t.Context(), &pb.RevokeTokenRequest{Id: id + "/" + key.String()})
			return err
		}
		for revoked := range len(machines) {
			for i, m := range machines {
				_, err := joiner.MachineSVID(t.Context(), &m, identity.WorkloadID("test.example", "shop", "web"), must.Get(identity.NewKey()))
				isRevoked := errors.Is(err, enroll.ErrMachineToken) && strings.Contains(err.Error(), "this machine was revoked")
				wantRevoked := i < revoked
				if wantRevoked && !isRevoked {
					t.Errorf("with %d machines revoked, machine %d got %v, want a refusal", revoked, i, err)
				}
				if !wantRevoked && err != nil {
					t.Errorf("with %d machines revoked, machine %d got %v, want a certificate", revoked, i, err)
				}
			}
			if err := revoke(group.ID, machines[revoked]); err != nil {
				t.Fatal(err)
			}
		}
		// A revoked machine still knows the token, so any revocation closes the token to new machines.
		if _, err := joiner.Redeem(t.Context(), group, must.Get(identity.NewKey())); !errors.Is(err, enroll.ErrMachineToken) {
			t.Errorf("expected that a revoked machine cannot return with another key, found %v", err)
		}
		singleMachineToken := create(0)
		expectRefusal(t, revoke(singleMachineToken.ID, machines[0]), "not for a group")
	})
}

// A certificate is renewed at half of its life, so that half is the outage of the replicas that a sidecar outlasts.
func TestSidecarOfAMachineGetsTheLifetimeOfAPodsSidecar(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		created := must.Get(west.localOperator(t).CreateMachineToken(t.Context(), &pb.CreateMachineTokenRequest{Workload: "shop/db"}))
		text := must.Get(token.Parse(created.GetToken()))
		machine := must.Get(machinetoken.OpenMachine(t.Context(), t.TempDir(), &text, &enroll.Joiner{Now: time.Now}))
		expectLifetime := func(want time.Duration) {
			t.Helper()
			leaf := must.Get(machine.Fetch(t.Context(), must.Get(identity.NewKey()))).Leaf
			if left := time.Until(leaf.NotAfter).Round(10 * time.Minute); left != want {
				t.Errorf("expected a certificate for %s, found %s", want, left)
			}
		}
		expectLifetime(identity.WorkloadTTL)
		machine.UseForSidecar()
		expectLifetime(inject.DefaultCertificateLifetime)
		expectLifetime(inject.DefaultCertificateLifetime)
	})
}
