package machines

import (
	"context"
	"net/netip"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/test/support/fleet"
)

const patience = time.Minute

// NewToken creates a token for up to 100,000 machines on loopback, which may register all services of a namespace.
func NewToken(r *fleet.Replica, namespace string) (t token.Token, err error) {
	request := &pb.CreateMachineTokenRequest{
		Workload: namespace + "/default",
		Services: []string{namespace + "/*"},
		Cidrs:    []string{"127.0.0.0/8"},
		Machines: 100_000,
	}
	err = r.Call(func(ctx context.Context, c pb.OperatorClient) error {
		created, err := c.CreateMachineToken(ctx, request)
		if err == nil {
			t, err = token.Parse(created.GetToken())
		}
		return err
	})
	return t, err
}

// At redeems a token for a machine at one of a fleet's addresses.
func At(f *fleet.Fleet, t token.Token, address string) (m *Machine) {
	f.Helper()
	attempt := 0
	f.Until(patience, address+" to redeem its token", func() (err error) {
		ctx, cancel := context.WithTimeout(f.Context(), patience)
		defer cancel()
		attempt++
		m, err = Redeem(ctx, t, netip.MustParseAddr(address), attempt)
		return err
	})
	return m
}

// Register starts a client that ends with the test, and waits until its registrations are published.
func (m *Machine) Register(f *fleet.Fleet, registrations ...lease.Registration) *Process {
	f.Helper()
	p, err := m.Start(registrations...)
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(p.Kill)
	p.Await(f)
	return p
}

// Await ends the test unless the last change of the registrations is published.
func (p *Process) Await(f *fleet.Fleet) {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), patience)
	defer cancel()
	if err := p.Wait(ctx); err != nil {
		f.Fatalf("waiting for a registration: %v", err)
	}
}
