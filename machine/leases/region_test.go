package leases

import (
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/source"
	"github.com/federator/federator/source/probe"
	"github.com/federator/federator/source/setmerge"
)

var checkout = catalog.ServiceName{Namespace: "shop", Name: "checkout"}

// region drives a table on a virtual clock. It publishes the table's updates as the publisher would.
type region struct {
	*testing.T
	now   time.Time
	table *table
	// declared are the sets of another source, and sets are what is published.
	declared, sets map[catalog.ServiceName]*catalog.EndpointSet
	last           source.Update
	noLeader       bool
	paused         time.Duration // until the next sweep
	machines       []*machine
	probing        map[probe.Key]bool
	// dead are the addresses whose probes fail.
	dead map[netip.Addr]bool
}

// machine is a client that renews its leases unless it is silent.
type machine struct {
	*client
	silent bool
	last   lease.Report
}

func newRegion(t *testing.T) *region {
	r := &region{
		T:        t,
		now:      time.Unix(1e9, 0),
		declared: map[catalog.ServiceName]*catalog.EndpointSet{},
		sets:     map[catalog.ServiceName]*catalog.EndpointSet{},
		dead:     map[netip.Addr]bool{},
	}
	r.changeOwner()
	return r
}

// changeOwner starts a new table from what is published. No machine is connected to it.
func (r *region) changeOwner() {
	r.table = newTable("c", r.published, slog.New(slog.DiscardHandler), &counts{ended: map[string]uint64{}})
	r.machines, r.probing, r.last = nil, map[probe.Key]bool{}, source.Update{}
	for name := range r.sets {
		r.table.service(name, r.now)
	}
	r.table.complete = true
	r.settle()
}

func (r *region) published(name catalog.ServiceName) (catalog.Backend, bool) {
	set := r.sets[name]
	if set == nil {
		return catalog.Backend{}, false
	}
	b := catalog.Backend{Set: set}
	for _, e := range set.Endpoints {
		b.Health = append(b.Health, e.Health)
	}
	return b, true
}

// settle passes on everything that is waiting.
func (r *region) settle() {
	for range 3 {
		if len(r.table.changedServices) > 0 {
			updates, _ := r.table.updates(r.now)
			r.last = updates[len(updates)-1]
		}
		r.publish()
		for _, s := range r.table.services {
			r.table.observe(s, r.now)
		}
	}
	stop, start, _ := r.table.probes()
	for _, key := range stop {
		delete(r.probing, key)
	}
	for _, target := range start {
		r.probing[target.Key] = true
	}
	r.table.report()
}

func (r *region) publish() {
	parts := map[catalog.ServiceName]setmerge.Parts{}
	for name, set := range r.declared {
		parts[name] = setmerge.Parts{setmerge.File: set}
	}
	for _, set := range r.last.Sets {
		parts[set.Service] = setmerge.Parts{setmerge.File: r.declared[set.Service], setmerge.Machine: set}
	}
	clear(r.sets)
	for name := range parts {
		r.sets[name], _ = setmerge.Merge(parts[name], nil)
	}
}

// pass lets time pass, with the sweeps, renewals and probes that are due.
func (r *region) pass(d time.Duration) {
	for end := r.now.Add(d); r.now.Before(end); {
		r.now = r.now.Add(sweepEvery)
		for i, m := range r.machines {
			if !m.silent && (r.now.UnixNano()/int64(sweepEvery)+int64(i))%int64(lease.RenewEvery/sweepEvery) == 0 {
				m.renew(r.now)
			}
		}
		r.table.sweep(r.now, r.paused, !r.noLeader, nil)
		r.paused = 0
		for key := range r.probing {
			endpoint := netip.MustParseAddrPort(key.Endpoint)
			var err error
			if r.dead[endpoint.Addr()] {
				err = syscall.ECONNREFUSED
			}
			r.table.probed(lease.Key{Service: key.Set.Service, Endpoint: endpoint}, err, r.now)
		}
		r.settle()
	}
}

func address(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)}) }

func grantOf(n int) machinetoken.Grant {
	scope := machinetoken.Scope{Services: []string{"shop/*"}, Cluster: "c", CIDRs: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/16")}}
	return machinetoken.Grant{TokenID: "t", Key: identity.KeyID{byte(n >> 8), byte(n)}, Workload: "shop/web", Machines: 100_000, Scope: scope}
}

func tcp(name string, number uint16) catalog.Port {
	return catalog.Port{Name: name, Protocol: catalog.TCP, Number: number}
}

// registration is a healthy endpoint of checkout at the address of machine n.
func registration(n int, ports ...catalog.Port) lease.Registration {
	if len(ports) == 0 {
		ports = []catalog.Port{tcp("http", 80)}
	}
	return lease.Registration{Service: checkout, Address: address(n), Ports: ports, Health: catalog.Healthy}
}

// connect starts a new process on machine n.
func (r *region) connect(n int, registrations ...lease.Registration) *machine {
	r.Helper()
	return r.connectAs(grantOf(n), uint64(len(r.machines)+1), address(n), registrations...)
}

func (r *region) connectAs(g machinetoken.Grant, instance uint64, from netip.Addr, registrations ...lease.Registration) *machine {
	r.Helper()
	m := &machine{}
	m.client = newClient(g, instance, from, func(report lease.Report) {
		if report.Seq != 0 || report.Refusal != nil {
			m.last = report
		}
	}, r.now)
	if err := r.table.admit(m.client); err != nil {
		r.Fatal(err)
	}
	r.machines = append(r.machines, m)
	r.set(m, registrations...)
	return m
}

func (r *region) set(m *machine, registrations ...lease.Registration) {
	r.table.apply(m.client, lease.Update{Seq: m.update.Seq + 1, Registrations: registrations}, r.now)
	r.settle()
}

// fleet registers the machines 1 to n for checkout.
func (r *region) fleet(n int) (all []*machine) {
	for i := 1; i <= n; i++ {
		all = append(all, r.connect(i, registration(i)))
	}
	r.pass(3 * time.Second)
	return all
}

func (r *region) kill(m *machine) {
	m.silent = true
	r.table.disconnect(m.client, r.now)
}

// expect compares the endpoints of checkout, such as "1 2! 3": the number of each address, and a mark unless it is healthy.
func (r *region) expect(want string) {
	r.Helper()
	var found []string
	if set := r.sets[checkout]; set != nil {
		for _, e := range set.Endpoints {
			text := fmt.Sprint(e.Address.As4()[3])
			if e.Health != catalog.Healthy {
				text += "!"
			}
			found = append(found, text)
		}
	}
	if got := strings.Join(found, " "); got != want {
		r.Fatalf("the endpoints are %q; want %q", got, want)
	}
}

func (r *region) expectPorts(want ...catalog.Port) {
	r.Helper()
	if got := r.sets[checkout].Ports; !slices.Equal(got, want) {
		r.Fatalf("the ports are %v; want %v", got, want)
	}
}

func (r *region) expectAccepted(m *machine) {
	r.Helper()
	if !m.last.Published || len(m.last.Refused) > 0 || m.last.Seq != m.update.Seq {
		r.Fatalf("expected that everything is published, found %+v", m.last)
	}
}

func (r *region) expectRefused(m *machine, words string, permanent bool) {
	r.Helper()
	if len(m.last.Refused) != 1 || !strings.Contains(m.last.Refused[0].Reason, words) || m.last.Refused[0].Permanent != permanent {
		r.Fatalf("expected a refusal with %q (permanent: %v), found %+v", words, permanent, m.last)
	}
}

// expectEmpty checks that the table has kept nothing.
func (r *region) expectEmpty() {
	r.Helper()
	t := r.table
	if t.size+len(t.clients)+len(t.processes)+len(t.services)+len(t.tokens)+len(t.machines)+len(t.sets)+len(r.probing) != 0 {
		r.Fatalf("the table is not empty: %+v, probes %v", t, r.probing)
	}
}

// declare gives checkout a set in the services file, with endpoints at the addresses of these machines.
func (r *region) declare(change func(*catalog.EndpointSet), machines ...int) {
	set := &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: "c", Service: checkout}, Source: setmerge.File, Ports: []catalog.Port{tcp("http", 80)}}
	for _, n := range machines {
		set.Endpoints = append(set.Endpoints, catalog.Endpoint{ID: address(n).String(), Address: address(n), Weight: 1, Health: catalog.Healthy})
	}
	if change != nil {
		change(set)
	}
	r.declared[checkout] = set
	r.settle()
}
