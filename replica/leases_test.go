package replica

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/test/support/machines"
	"github.com/federator/federator/test/support/must"
)

// A machine redeems a token that allows it to register shop/cart, and then registers over the lease protocol of a real
// replica. test/e2e has the cases in which leases expire.
func TestReplicaServesMachines(t *testing.T) {
	t.Parallel()
	inRealTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		redeem := func(request *pb.CreateMachineTokenRequest) *machines.Machine {
			request.Workload = "shop/web"
			created := must.Get(token.Parse(must.Get(west.localOperator(t).CreateMachineToken(t.Context(), request)).GetToken()))
			const firstAttempt = 0
			return must.Get(machines.Redeem(t.Context(), created, netip.MustParseAddr("127.0.0.1"), firstAttempt))
		}
		machine := redeem(&pb.CreateMachineTokenRequest{Services: []string{"shop/cart"}, Cidrs: []string{"127.0.0.1"}})
		register := func(machine *machines.Machine, registrations ...lease.Registration) (*machines.Process, error) {
			p := must.Get(machine.Start(registrations...))
			t.Cleanup(p.Kill)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			return p, p.Wait(ctx)
		}

		t.step("a registration and its withdrawal are published before they are confirmed", func(t *testbed) {
			cart := machine.Registration("shop/cart") // an endpoint at the machine's address, on port 8080
			key := catalog.SetKey{Cluster: west.info.Replica.Cluster, Service: cart.Service}
			p, err := register(machine, cart)
			if set := west.catalog.Set(west.info.Replica.Region, key); err != nil || set == nil || set.Endpoints[0].ID != "127.0.0.1:8080" {
				t.Fatalf("expected the endpoint 127.0.0.1:8080, found %+v, %v", set, err)
			}
			if err := errors.Join(p.Set(nil), p.Wait(t.Context())); err != nil || west.catalog.Set(west.info.Replica.Region, key) != nil {
				t.Fatalf("it is still published: %v", err)
			}
		})
		t.step("a machine can register only the services of its token", func(t *testbed) {
			_, otherServiceErr := register(machine, machine.Registration("shop/bank"))
			_, unscopedErr := register(redeem(&pb.CreateMachineTokenRequest{}), machine.Registration("shop/cart"))
			if !strings.Contains(fmt.Sprint(otherServiceErr), "but not shop/bank") ||
				!strings.Contains(fmt.Sprint(unscopedErr), "no permission to register") {
				t.Errorf("expected two refusals, found %v, and %v", otherServiceErr, unscopedErr)
			}
		})

		// dial opens a connection, and returns the first message for it, which proves the machine's identity.
		dial := func(t *testbed) (*tls.Conn, lease.Hello) {
			replicas := machine.Replicas()
			config := identity.Pins{TrustDomain: replicas.TrustDomain, Roots: replicas.Pins}.ClientTLS(lease.ALPN)
			conn := must.Get(port.DialTLS(t.Context(), replicas.Addresses[0], config, time.Minute))
			t.Cleanup(func() { _ = conn.Close() })
			return conn, lease.Hello{Proof: must.Get(machine.Prove(must.Get(lease.Challenge(conn.ConnectionState()))))}
		}
		// refusal sends the messages, and returns the reason with which the replica ends the connection.
		refusal := func(conn io.ReadWriter, messages ...any) string {
			for _, message := range messages {
				_ = lease.Write(conn, message) // the replica may have answered already
			}
			for frames := (&lease.Reader{From: conn}); ; {
				var report lease.Report
				if _, err := frames.Read(&report, lease.MaxFrame); err != nil {
					return err.Error()
				} else if report.Refusal != nil {
					return report.Refusal.Reason
				}
			}
		}
		t.step("a proof is valid on one connection only", func(t *testbed) {
			_, hello := dial(t)
			conn, _ := dial(t)
			if reason := refusal(conn, hello); !strings.Contains(reason, "the signature of the machine's key") {
				t.Errorf("the connection ended for the wrong reason: %s", reason)
			}
		})
		t.step("the replica does not rely on the client's validation", func(t *testbed) {
			conn, hello := dial(t)
			wrong := machine.Registration("shop/cart")
			wrong.Zone = "not a label"
			if reason := refusal(conn, hello, lease.Update{Seq: 1, Registrations: []lease.Registration{wrong}}); !strings.Contains(reason, "zone") {
				t.Errorf("the connection ended for the wrong reason: %s", reason)
			}
		})
	})
}
