package federation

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

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/machine/lease"
	"github.com/federator/federator/internal/test/machines"
	"github.com/federator/federator/internal/test/suite"
	"github.com/federator/federator/peering/pb"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/token"
)

// test/leases has the cases that wait for leases to end.
func TestReplicaServesMachines(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	west, _ := initAt(t, time.Now())
	redeem := func(request *pb.CreateMachineTokenRequest) *machines.Machine {
		request.Workload = "shop/web"
		created := got(token.Parse(got(west.local(t).CreateMachineToken(t.Context(), request))(t).GetToken()))(t)
		return got(machines.Redeem(t.Context(), created, netip.MustParseAddr("127.0.0.1"), 0))(t)
	}
	m := redeem(&pb.CreateMachineTokenRequest{Services: []string{"shop/cart"}, Cidrs: []string{"127.0.0.1"}})
	register := func(m *machines.Machine, registrations ...lease.Registration) (*machines.Process, error) {
		p := got(m.Start(registrations...))(t)
		t.Cleanup(p.Kill)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		return p, p.Wait(ctx)
	}

	t.Run("a registration and its withdrawal are published before they are confirmed", func(t *testing.T) {
		cart := m.Registration("shop/cart")
		key := catalog.SetKey{Cluster: west.info.Replica.Cluster, Service: cart.Service}
		p, err := register(m, cart)
		if set := west.catalog.Set(west.info.Replica.Region, key); err != nil || set == nil || set.Endpoints[0].ID != "127.0.0.1:8080" {
			t.Fatalf("found %+v, %v", set, err)
		}
		if err := errors.Join(p.Set(nil), p.Wait(t.Context())); err != nil || west.catalog.Set(west.info.Replica.Region, key) != nil {
			t.Fatalf("it is still published: %v", err)
		}
	})
	t.Run("a token decides", func(t *testing.T) {
		_, other := register(m, m.Registration("shop/bank"))
		_, unscoped := register(redeem(&pb.CreateMachineTokenRequest{}), m.Registration("shop/cart"))
		if !strings.Contains(fmt.Sprint(other), "but not shop/bank") || !strings.Contains(fmt.Sprint(unscoped), "no permission to register") {
			t.Errorf("found %v, and %v", other, unscoped)
		}
	})

	dial := func(t *testing.T) (*tls.Conn, lease.Hello) {
		replicas := m.Replicas()
		config := identity.Pins{TrustDomain: replicas.TrustDomain, Roots: replicas.Pins}.ClientTLS(lease.ALPN)
		conn := got(port.DialTLS(t.Context(), replicas.Addresses[0], config, time.Minute))(t)
		t.Cleanup(func() { _ = conn.Close() })
		return conn, lease.Hello{Proof: got(m.Prove(got(lease.Challenge(conn.ConnectionState()))(t)))(t)}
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
	t.Run("a proof is valid on one connection only", func(t *testing.T) {
		_, hello := dial(t)
		conn, _ := dial(t)
		if reason := refusal(conn, hello); !strings.Contains(reason, "the signature of the machine's key") {
			t.Error(reason)
		}
	})
	t.Run("the replica validates what the client should have", func(t *testing.T) {
		conn, hello := dial(t)
		wrong := m.Registration("shop/cart")
		wrong.Zone = "not a label"
		if reason := refusal(conn, hello, lease.Update{Seq: 1, Registrations: []lease.Registration{wrong}}); !strings.Contains(reason, "zone") {
			t.Error(reason)
		}
	})
}
