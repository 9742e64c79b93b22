package leases

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/source/setmerge"
)

// maxProcesses limits the clients of one machine.
const maxProcesses = 128

// client is one connection of an authenticated machine.
type client struct {
	grant    machinetoken.Grant
	origin   string
	instance uint64
	from     netip.Addr
	// send must not block. A report with a refusal also ends the connection.
	send func(lease.Report)

	opened time.Time
	// renewed is the time of the last frame, counted from opened. A renewal writes only this, and takes no lock.
	renewed atomic.Int64
	closed  time.Time

	update lease.Update
	// entries are the leases of its registrations, and leaving those whose end it waits for.
	entries, leaving []*entry
	refused          []lease.Refusal
	waiting          []Waiting
	// wasOverdue is true if its leases may be doubted or held.
	wasOverdue bool
	// result is the last report about its update. greeted is when it last got the time of its next
	// renewal, and replicas are the addresses that it knows.
	result   lease.Report
	greeted  time.Time
	replicas []string

	// arrivals is its last list of callers, and arrived the time of that. orders are those that it was last sent.
	arrivals []byte
	arrived  time.Time
	orders   []lease.Order
}

func newClient(grant machinetoken.Grant, instance uint64, from netip.Addr, send func(lease.Report), now time.Time) *client {
	return &client{
		grant:    grant,
		origin:   setmerge.MachineOrigin(grant.TokenID, grant.Key),
		instance: instance,
		from:     from,
		send:     send,
		opened:   now,
		greeted:  now,
	}
}

// renew records a frame. It is safe for concurrent use.
func (c *client) renew(now time.Time) { c.renewed.Store(int64(now.Sub(c.opened))) }

func (c *client) contact(now time.Time) contact {
	known := contact{sinceFrame: now.Sub(c.opened) - time.Duration(c.renewed.Load())}
	if !c.closed.IsZero() {
		known.isClosed = true
		known.closed = now.Sub(c.closed)
	}
	return known
}

// leases returns the leases that the client still has.
func (c *client) leases() []*entry {
	c.entries = slices.DeleteFunc(c.entries, func(e *entry) bool { return e.client != c || e.ended })
	return c.entries
}

// admit adds a client, unless its machine or its token has too many. A token may have twice its number of machines
// connected, so that a replacement can start before its predecessor has stopped.
func (t *table) admit(c *client) error {
	use := t.token(c.grant.TokenID)
	switch processes := t.machines[c.origin]; {
	case processes >= maxProcesses:
		return fmt.Errorf("this machine has %d connections already; register several services with one federator register", maxProcesses)
	case processes == 0 && use.connected >= 2*c.grant.Machines:
		return tooManyMachines(c.grant)
	case processes == 0:
		use.connected++
	}
	t.machines[c.origin]++
	t.clients[c] = struct{}{}
	if earlier := t.processes[c.process()]; earlier != nil {
		t.succeed(earlier, c)
	}
	t.processes[c.process()] = c
	return nil
}

// process identifies a client across its connections.
type process struct {
	origin   string
	instance uint64
}

func (c *client) process() process { return process{c.origin, c.instance} }

// succeed moves the leases of a process to its new connection. The earlier one must not act on its outdated update again.
func (t *table) succeed(earlier, c *client) {
	c.entries = slices.Clone(earlier.leases())
	c.wasOverdue = earlier.wasOverdue
	for _, e := range c.entries {
		e.client = c
	}
	t.dismiss(earlier, goodbye("the process has connected again"), c.opened)
}

func tooManyMachines(g machinetoken.Grant) error {
	return fmt.Errorf("token %s is in use by the %d machines that it allows; stop one of them, or create a token for more", g.TokenID, g.Machines)
}

// dismiss sends a last report, and removes a client. Leases that it still has are held.
func (t *table) dismiss(c *client, last lease.Report, now time.Time) {
	if _, known := t.clients[c]; !known {
		return
	}
	for _, e := range c.leases() {
		t.hold(e, now)
		e.client = nil
	}
	c.send(last)
	delete(t.clients, c)
	delete(t.processes, c.process())
	addTo(t.machines, c.origin, -1)
	if t.machines[c.origin] == 0 {
		t.token(c.grant.TokenID).connected--
		t.forgetUnused(c.grant.TokenID)
	}
}

// disconnect notes the end of a client's connection. Its leases last a little longer.
func (t *table) disconnect(c *client, now time.Time) {
	c.closed = now
	t.doubt(c)
	if len(c.leases()) == 0 {
		t.dismiss(c, goodbye("the connection ended"), now)
	}
}

func goodbye(reason string) lease.Report {
	return lease.Report{Refusal: &lease.Refusal{Reason: reason}}
}

// apply makes a valid update the client's desired state.
func (t *table) apply(c *client, u lease.Update, now time.Time) {
	if _, known := t.clients[c]; !known {
		return
	}
	// A set with a check would show a draining endpoint as one that has failed, so it is withdrawn instead.
	u.Registrations = slices.DeleteFunc(slices.Clone(u.Registrations), func(r lease.Registration) bool {
		s := t.services[r.Service]
		return r.Health == catalog.Draining && s != nil && s.seen != nil && s.seen.Check != nil
	})
	c.update = u
	wanted := make(map[lease.Key]bool, len(u.Registrations))
	for _, r := range u.Registrations {
		wanted[r.Key()] = true
	}
	leaving := slices.DeleteFunc(slices.Clone(c.leases()), func(e *entry) bool { return wanted[e.Key()] })
	for _, k := range u.Withdrawn {
		if e := t.find(k); e != nil && !wanted[k] && e.origin == c.origin && (e.ended || t.rivalry(c, e, now).mayReplace()) {
			leaving = append(leaving, e)
		}
	}
	c.leaving = slices.DeleteFunc(c.leaving, func(e *entry) bool { return e.published })
	for _, e := range leaving {
		e.client = c
		t.end(e, withdrawn, now)
		c.leaving = lists.AppendNew(c.leaving, e)
	}
	t.register(c, now)
	t.noteFailures(c, u.Failures, now)
	t.noteGivingUp(c, now)
}

// hasCrashed reports whether the client says that the program of a service has failed. c may be nil.
func (c *client) hasCrashed(name catalog.ServiceName) bool {
	return c != nil && slices.ContainsFunc(c.update.Failures, func(f lease.Failure) bool { return f.Crashed && f.Service == name })
}

// register gives a client the leases that it may have now. It is repeated while any is refused.
func (t *table) register(c *client, now time.Time) {
	before := c.refused
	c.refused = nil
	for _, r := range c.update.Registrations {
		refuses := func(f lease.Failure) bool { return f.Refused && f.Service == r.Service }
		if r.Health == catalog.Unhealthy && slices.ContainsFunc(c.update.Failures, refuses) && t.allKnowDoubts != nil && t.allKnowDoubts() {
			r.Health = catalog.Unknown // see [catalog.Backend.IsUnreached]
		}
		refusal := t.claim(c, r, now)
		if refusal == nil {
			continue
		}
		c.refused = append(c.refused, *refusal)
		if e := t.find(refusal.Key); e != nil && e.client == c {
			t.end(e, conflicted, now) // what it registered before is no longer true
		}
		if !slices.Contains(before, *refusal) {
			t.counts.refused++
		}
	}
	t.tell(c)
}

// report tells the clients what has become of their updates.
func (t *table) report() {
	for c := range t.changedClients {
		if _, known := t.clients[c]; !known || c.update.Seq == 0 {
			continue
		}
		isPending := func(e *entry) bool { return !e.published }
		leases := c.leases()
		isSettled := len(leases)+len(c.refused) >= len(c.update.Registrations)
		published := isSettled && !slices.ContainsFunc(leases, isPending) && !slices.ContainsFunc(c.leaving, isPending)
		result := lease.Report{Seq: c.update.Seq, Published: published, Refused: c.refused}
		for _, e := range leases {
			if e.isDraining() && e.published && !t.hasAlternative(e.Service) {
				result.Last = append(result.Last, e.Key())
			}
		}
		if !reflect.DeepEqual(result, c.result) {
			c.result = result
			c.send(c.result)
		}
	}
	if len(t.changedClients) > 0 {
		t.changedClients = map[*client]struct{}{} // a cleared map would keep the size of the largest burst
	}
}
