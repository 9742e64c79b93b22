// Package machines simulates machines that register themselves. Each has its own key and loopback address,
// and runs the real lease client.
package machines

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/peering/token"
)

// Port is the number that [Machine.Registration] registers.
const Port = 8080

// Machine has redeemed a token.
type Machine struct {
	Address netip.Addr
	known   enroll.Machine
	muted   atomic.Bool
}

// Replicas implements [lease.Credential].
func (m *Machine) Replicas() enroll.Replicas { return m.known.Replicas }

// Prove implements [lease.Credential].
func (m *Machine) Prove(challenge []byte) (machinetoken.Proof, error) {
	return machinetoken.Prove(m.known, challenge)
}

// Redeem makes a machine at a loopback address. It makes the calls of [enroll.Joiner.Redeem], but from that
// address, because replicas limit the calls of each address. attempt selects the replica.
func Redeem(ctx context.Context, t token.Token, address netip.Addr, attempt int) (*Machine, error) {
	key, err := identity.NewKey()
	if err != nil {
		return nil, err
	}
	replicas := enroll.Replicas{TrustDomain: t.TrustDomain, Region: t.Region, Pins: t.Pins}
	m := &Machine{Address: address, known: enroll.Machine{Replicas: replicas, TokenID: t.ID, Key: key}}
	request := &pb.MachineSVIDRequest{TokenId: t.ID, Secret: t.Secret[:]}
	if request.MachineKey, err = identity.MarshalPublic(key.Public()); err != nil {
		return nil, err
	}
	if request.Signature, err = identity.MachineRequest.Sign([]byte(t.ID), key); err != nil {
		return nil, err
	}
	conn, err := rpc.Client(func(ctx context.Context) (net.Conn, error) {
		raw, err := m.dial(ctx, "tcp", t.Addresses[attempt%len(t.Addresses)])
		if err != nil {
			return nil, err
		}
		return tls.Client(raw, identity.Pins{TrustDomain: t.TrustDomain, Roots: t.Pins}.ClientTLS(port.Enroll)), nil
	})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	replica := pb.NewEnrollmentClient(conn)
	if _, err := replica.Hello(ctx, &pb.HelloRequest{Nonce: make([]byte, 16), Follows: true}); err != nil {
		return nil, err
	}
	answer, err := replica.MachineSVID(ctx, request)
	if err != nil {
		return nil, err
	}
	m.known.Workload = answer.GetWorkload()
	m.known.Addresses = answer.GetAddresses()
	m.known.Ticket = answer.GetTicket()
	return m, nil
}

// Registration returns a healthy endpoint of a service "NAMESPACE/NAME" at the machine's address.
func (m *Machine) Registration(service string) lease.Registration {
	name, _ := catalog.ParseServiceName(service) // the client validates it
	return lease.Registration{
		Service: name,
		Address: m.Address,
		Ports:   []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: Port}},
		Health:  catalog.Healthy,
	}
}

// Redirect makes the machine's next client use another replica, as the flag --agent does. No client may be running.
func (m *Machine) Redirect(address string) { m.known.Addresses = []string{address} }

// Mute makes the machine send nothing, not even the end of a connection, as if its host had vanished.
func (m *Machine) Mute(muted bool) { m.muted.Store(muted) }

func (m *Machine) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if m.muted.Load() {
		return nil, fmt.Errorf("machine %s is muted", m.Address)
	}
	dialer := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(m.Address, 0)), KeepAlive: -1}
	conn, err := dialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &mutable{Conn: conn, machine: m}, nil
}

// mutable is a connection of a machine that can be muted.
type mutable struct {
	net.Conn
	machine *Machine
	// unsent is what was written while the machine was muted. TCP would deliver it afterwards.
	unsent []byte
}

func (c *mutable) Write(b []byte) (int, error) {
	c.unsent = append(c.unsent, b...)
	if c.machine.muted.Load() {
		return len(b), nil
	}
	_, err := c.Conn.Write(c.unsent)
	c.unsent = nil
	return len(b), err
}

// Process is a running client of a machine.
type Process struct {
	*lease.Client
	// Kill ends it without a withdrawal. It may be called more than once.
	Kill func()
}

// Start runs a client with these registrations.
func (m *Machine) Start(registrations ...lease.Registration) (*Process, error) {
	client := lease.New(lease.Config{Machine: m, Log: slog.New(slog.DiscardHandler), Dial: m.dial})
	if err := client.Set(registrations); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = client.Run(ctx) })
	kill := func() {
		cancel()
		running.Wait()
	}
	return &Process{Client: client, Kill: kill}, nil
}
