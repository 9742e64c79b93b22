package replica

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/host/sockets"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/replica/operator"
	"github.com/federator/federator/test/support/must"
)

// This file has the machines that register themselves in a simFederation, and their invariants.

// firstMachineHost is the last byte of the address of a region's first machine.
const firstMachineHost = 240

var cartService = catalog.ServiceName{Namespace: "shop", Name: "cart"}

// simMachine runs the real lease client, and one endpoint of shop/cart.
type simMachine struct {
	// receipt is that of its token.
	receipt
	addr   netip.Addr
	client *lease.Client
	// stop is nil once the machine is switched off.
	stop func()
	// cluster has published the registration. It is nil if none has confirmed that.
	cluster *simCluster
	// withdrawn is set once the region has confirmed the end of the registration.
	withdrawn *receipt
}

// addMachine starts a machine in a replica's region, with a new token.
func (f *simFederation) addMachine(n *simNode) {
	m := &simMachine{addr: n.home.address(firstMachineHost + byte(len(f.machines)))}
	host := f.t.network.Host(m.addr)
	var credential *machinetoken.Machine
	var err error
	m.receipt, err = f.command(n, "token create, and redeem it at "+m.addr.String(), func(ctx context.Context, s *operator.Server) error {
		created, err := s.CreateMachineToken(ctx, &pb.CreateMachineTokenRequest{
			Workload: "shop/cart", Services: []string{cartService.String()}, Cidrs: []string{m.addr.String()},
		})
		if err != nil {
			return err
		}
		credential, err = machinetoken.OpenMachine(sockets.With(ctx, host), filepath.Join(f.dir, m.addr.String()),
			new(must.Get(token.Parse(created.GetToken()))), &enroll.Joiner{Now: time.Now, Timeout: 3 * time.Second})
		return err
	})
	if err != nil {
		host.Kill()
		return
	}
	serve(must.Get(host.Listen("tcp", m.addr.String()+":80")))
	m.client = lease.New(lease.Config{
		Machine: credential, Learned: credential.Learn, Refresh: credential.Refresh, Dial: host.DialContext,
		Log: slog.New(slog.NewTextHandler(&f.t.logs, nil)).With("machine", m.addr),
	})
	must.OK(f.t, m.client.Set([]lease.Registration{{
		Service: cartService, Address: m.addr, Health: catalog.Healthy,
		Ports: []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: 80}},
	}}))
	ctx, cancel := context.WithCancel(sockets.With(context.Background(), host))
	var running sync.WaitGroup
	running.Go(func() { _ = m.client.Run(ctx) })
	m.stop = func() {
		host.Kill()
		cancel()
		running.Wait()
		m.stop = nil
	}
	f.machines = append(f.machines, m)
	if m.awaitPublished() == nil {
		f.reach(machineRegistered)
		m.cluster = n.cluster
	}
}

func (m *simMachine) awaitPublished() error {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	return m.client.Wait(ctx)
}

// problem returns why the machine has no connection to its health owner, or nil.
func (m *simMachine) problem() error {
	status, _ := m.client.Status()
	return status.Err
}

// stopMachine switches one of the running machines off. If gracefully is set, it first withdraws its registration.
func (f *simFederation) stopMachine(choice int, gracefully bool) {
	running := slices.DeleteFunc(slices.Clone(f.machines), func(m *simMachine) bool { return m.stop == nil })
	if len(running) == 0 {
		return
	}
	m := choose(choice, running...)
	f.logf("fault: the machine %s stops; gracefully: %t", m.addr, gracefully)
	m.cluster = nil
	if gracefully {
		must.OK(f.t, m.client.Set(nil))
		// A region that waits for its epoch has yet to take the endpoints from an older copy. They are then held, and probed.
		isRecovering := slices.ContainsFunc(m.region.running(), func(n *simNode) bool { return n.region.About().NeedsEpoch })
		if m.awaitPublished() == nil && !isRecovering {
			m.withdrawn = &receipt{m.region, m.region.rewinds}
		}
	}
	m.stop()
	m.region.failed[m.addr] = true
}

// healthAt returns the health of the machine's endpoint at a replica, if that has the endpoint.
func (m *simMachine) healthAt(n *simNode) (health catalog.Health, has bool) {
	for _, b := range backendsOf(n, cartService) {
		if i := slices.IndexFunc(b.Set.Endpoints, func(e catalog.Endpoint) bool { return e.Address == m.addr }); i >= 0 {
			if health, has = b.Health[i], true; health == catalog.Healthy {
				break
			}
		}
	}
	return health, has
}

// mustBeServed is true for a running machine, unless an operator has discarded its registration or its cluster.
func (m *simMachine) mustBeServed() bool {
	return m.cluster != nil && m.stillBinding() && m.cluster.deletions == 0
}

// requireMachines fails the test if a replica withdraws a running machine of its own region, which it can always reach.
// Whatever happens to the replicas, the machine is not at fault.
func (f *simFederation) requireMachines(n *simNode) {
	for _, m := range f.machines {
		if m.region != n.home || !m.mustBeServed() {
			continue
		}
		switch health, has := m.healthAt(n); {
		case health == catalog.Healthy && has:
			n.seenMachines[m] = true
			if m.problem() != nil {
				f.reach(leaseHeld)
			}
		case n.seenMachines[m]:
			f.violation("%s has withdrawn the running machine %s; it has the endpoint: %t, as %s", n, m.addr, has, health)
			delete(n.seenMachines, m)
		}
	}
}

// wrongMachine compares the machines that a replica serves after all faults with those that run.
func (f *simFederation) wrongMachine(n *simNode, members []*simRegion) error {
	for _, m := range f.machines {
		switch health, has := m.healthAt(n); {
		case !slices.Contains(members, m.region):
		case m.mustBeServed() && (!has || health != catalog.Healthy):
			return fmt.Errorf("it does not serve the running machine %s, whose client reports %v", m.addr, m.problem())
		case m.stop == nil && has && health == catalog.Healthy:
			return fmt.Errorf("it serves the stopped machine %s", m.addr)
		case m.withdrawn != nil && m.withdrawn.stillBinding() && has:
			return fmt.Errorf("it has the withdrawn machine %s as %s", m.addr, health)
		}
	}
	return nil
}
