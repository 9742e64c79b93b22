package leases

import (
	"slices"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/lease"
)

const (
	// sweepEvery is how often the clients are looked at. A pause of maxPause between two sweeps is a sign of a fault.
	sweepEvery = 250 * time.Millisecond
	maxPause   = time.Second - wait.IdleStep
	// reviewEvery is how often refused registrations, held leases and unpublished changes are looked at.
	reviewEvery = time.Second
	// dismissAfter is how long a client that sends nothing keeps its connection, if its leases have not ended.
	dismissAfter = time.Minute
)

// sweep applies the passing of time. paused is how long the process has not run since the last sweep, and replicas are the current
// addresses of the region.
//
// Silence must end the lease of a dead machine within seconds, but a fault near the replica must not empty a service. Three
// signs point to such a fault: this process was paused and could not read renewals, it has no Raft leader and may be cut
// off, or many machines stopped renewing together. Overdue leases are then held and probed. All clients are counted before any
// is judged, because the first machines of a partition would otherwise expire as single failures. The suspicion outlasts
// its last sign by faultLasts, so that the machines have time to reconnect.
func (t *table) sweep(now time.Time, paused time.Duration, hasLeader bool, replicas []string) {
	t.hasLeader = hasLeader
	review := now.Sub(t.reviewed) >= reviewEvery
	var overdue []*client
	for c := range t.clients {
		if c.contact(now).isOverdue() {
			overdue = append(overdue, c)
		} else {
			t.attend(c, review, replicas, now)
		}
	}
	hearsMachines := len(overdue) < len(t.clients)
	if many := t.noteOverdue(overdue, now); many || paused >= maxPause || !hasLeader {
		t.faultUntil = now.Add(faultLasts)
	}
	for _, c := range overdue {
		t.judgeOverdue(c, now)
	}
	if review {
		t.reviewed = now
		for _, s := range t.services {
			if !s.waitingSince.IsZero() {
				t.observe(s, now)
			}
			t.reviewHeld(s, hearsMachines, now)
		}
	}
}

// attend does what is due for a client that renews its leases.
func (t *table) attend(c *client, review bool, replicas []string, now time.Time) {
	if c.wasOverdue {
		c.wasOverdue = false
		for _, e := range c.leases() {
			t.resume(e, now)
		}
	}
	if review && len(c.leases()) < len(c.update.Registrations) {
		t.register(c, now)
	}
	if review && slices.ContainsFunc(c.leases(), (*entry).isDraining) { // its clients may have lost their last alternative
		t.tell(c)
	}
	if changed := !slices.Equal(c.replicas, replicas); changed || now.Sub(c.greeted) >= lease.ReportEvery {
		c.greeted = now
		var report lease.Report
		if changed {
			c.replicas = replicas
			report.Replicas = replicas
		}
		c.send(report)
	}
}

// noteOverdue marks the services of which many machines are newly overdue, and reports whether that is true of the cluster.
// Held leases do not count, so that an earlier fault does not delay the end of a later lease.
func (t *table) noteOverdue(overdue []*client, now time.Time) bool {
	if len(overdue) == 0 {
		return false
	}
	machines := map[string]bool{}
	byService := map[*service]map[string]bool{}
	for _, c := range overdue {
		for _, e := range c.leases() {
			if e.isHeld() {
				continue
			}
			if byService[e.service] == nil {
				byService[e.service] = map[string]bool{}
			}
			byService[e.service][c.origin] = true
			machines[c.origin] = true
		}
	}
	for s, late := range byService {
		if isMany(len(late), s.machines()) {
			s.faultUntil = now.Add(faultLasts)
		}
	}
	return isMany(len(machines), len(t.machines))
}

// machines counts the machines that have an endpoint of the service.
func (s *service) machines() int {
	origins := map[string]bool{}
	for _, e := range s.entries {
		if !e.ended {
			origins[e.origin] = true
		}
	}
	return len(origins)
}

func (t *table) judgeOverdue(c *client, now time.Time) {
	t.doubt(c)
	known := c.contact(now)
	undecided := false
	for _, e := range c.leases() {
		if e.isHeld() {
			continue
		}
		isFault := now.Before(t.faultUntil) || now.Before(e.service.faultUntil)
		switch judge(known, isFault && !e.isDraining()) {
		case keep:
			undecided = true
		case hold:
			t.hold(e, now)
		case end:
			if e.isDraining() { // it was killed during a clean stop, which is no loss
				t.end(e, withdrawn, now)
				continue
			}
			t.end(e, expired, now)
			t.noteLoss(Loss{Service: e.Service, At: now, Machine: e.Address})
		}
	}
	if known.isClosed && !undecided || known.sinceFrame >= dismissAfter {
		t.dismiss(c, goodbye("the machine did not renew its leases"), now)
	}
}

// reviewHeld ends the held leases of a service that no machine will come back for, and the proofs that have had their time.
func (t *table) reviewHeld(s *service, hearsMachines bool, now time.Time) {
	known := heldLease{othersServe: s.declared.serves, othersAreSure: s.declared.serves, hearsMachines: hearsMachines, hasLeader: t.hasLeader}
	var held []*entry
	for _, e := range s.entries {
		if e.ended {
			continue
		}
		if !e.provingSince.IsZero() && now.Sub(e.provingSince) >= proveWithin {
			t.endProof(e)
		}
		if e.health().Available() {
			known.othersServe = true
			known.othersAreSure = known.othersAreSure || !e.isHeld()
		}
		if e.isHeld() {
			held = append(held, e)
		}
	}
	for _, e := range held {
		known.held = now.Sub(e.heldSince)
		known.failing = now.Sub(e.failingSince)
		known.isFailing = e.isFailing()
		known.canProbe = e.hasTCPPort()
		if known.isAbandoned() {
			t.end(e, abandoned, now)
		}
	}
}
