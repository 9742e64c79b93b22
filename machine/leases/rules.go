package leases

import (
	"time"

	"github.com/federator/federator/machine/lease"
)

const (
	// overdueAfter is the silence that proves a missed renewal. expireAfter is more than a renewal longer, so all
	// machines that were cut off together are overdue before the first of them expires.
	overdueAfter = lease.RenewEvery + 750*time.Millisecond
	expireAfter  = 4 * time.Second
	// reconnectWithin is how long a lease outlasts its connection.
	reconnectWithin = 2 * time.Second
	// faultLasts is how long leases are held, and not ended, after the last sign of a fault.
	faultLasts = 2 * expireAfter
	// claimAfter is how long a held endpoint waits for its machine before any other may have it.
	claimAfter = time.Minute
)

// contact is what the replica knows of a client.
type contact struct {
	// sinceFrame is the time since its last frame, and closed that since its connection ended.
	sinceFrame, closed time.Duration
	isClosed           bool
}

func (c contact) isOverdue() bool { return c.isClosed || c.sinceFrame >= overdueAfter }

// verdict is what happens to a lease.
type verdict int

const (
	keep verdict = iota
	hold
	end
)

// judge decides about the lease of a client. fault is true if its silence may be the replicas' fault.
func judge(c contact, fault bool) verdict {
	switch {
	case !c.isOverdue():
		return keep
	case fault:
		return hold
	case c.sinceFrame >= expireAfter, c.isClosed && c.closed >= reconnectWithin:
		return end
	}
	return keep
}

// isMany reports whether so many of the machines of a cluster, or of a service, are overdue at once that a common
// cause is more likely than their own failures. One machine is never many.
func isMany(overdue, all int) bool {
	return overdue >= 20 || overdue >= 3 && overdue*5 > all || overdue >= 2 && overdue >= all
}

// heldLease is what the replica knows of a held lease.
type heldLease struct {
	held time.Duration
	// failing is for how long its probes have failed, if isFailing.
	failing   time.Duration
	isFailing bool
	// canProbe is false if the endpoint has no TCP port.
	canProbe bool
	// othersServe is true if the service has an available endpoint in this cluster. othersAreSure is true if such an
	// endpoint is not held either.
	othersServe, othersAreSure bool
	// hearsMachines is true if any machine of the cluster renews its leases.
	hearsMachines bool
	hasLeader     bool
}

// isAbandoned reports whether a held lease ends. The last endpoints of a service stay far longer than
// the others, because clients may still reach what this replica cannot.
func (h heldLease) isAbandoned() bool {
	switch {
	case !h.hasLeader:
		return false
	case h.isFailing && h.othersServe:
		return h.failing >= 30*time.Second
	case h.isFailing && h.hearsMachines:
		return h.failing >= time.Hour
	case h.isFailing:
		return h.failing >= 24*time.Hour
	case !h.canProbe && h.othersAreSure:
		return h.held >= 5*time.Minute
	case !h.canProbe:
		return h.held >= 24*time.Hour
	}
	return h.othersAreSure && h.held >= time.Hour
}

// rivalry describes a client that registers an endpoint which already has a lease.
type rivalry struct {
	sameMachine, sameProcess bool
	// holderIsHeard is true if the client that has the lease is not overdue.
	holderIsHeard bool
	isHeld        bool
	held          time.Duration
	isFailing     bool
	// fromAddress is true if the client connects from the endpoint's address.
	fromAddress bool
}

// mayReplace reports whether the client gets the lease. A new machine that reuses the address and port
// of a dead one answers its probes, so failed probes cannot be the only way.
func (r rivalry) mayReplace() bool {
	switch {
	case r.sameMachine && r.sameProcess:
		return true
	case r.holderIsHeard:
		return false
	case r.sameMachine:
		return true
	}
	return r.isHeld && (r.fromAddress || r.isFailing || r.held >= claimAfter)
}
