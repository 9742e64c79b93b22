package leases

import (
	"log/slog"
	"net/netip"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/source/probe"
	"github.com/federator/federator/source/setmerge"
)

// table has the leases of one tenure of a health owner. It is not safe for concurrent use.
type table struct {
	cluster string
	// published returns the cluster's set of a service, and its health.
	published func(catalog.ServiceName) (catalog.Backend, bool)
	// mayGrow returns an error if the federation has no room for a further endpoint.
	mayGrow func(isNewService bool) error
	// hasAlternative reports whether the clients of a service have an available endpoint in any region.
	hasAlternative func(catalog.ServiceName) bool
	// allKnowDoubts and crashed are those of [Config].
	allKnowDoubts func() bool
	crashed       func(catalog.SetKey, string, netip.Addr)
	turnedAway    map[netip.Addr]TurnedAway
	log           *slog.Logger
	counts        *counts

	clients   map[*client]struct{}
	processes map[process]*client
	services  map[catalog.ServiceName]*service
	tokens    map[string]*tokenUse
	losses    map[catalog.ServiceName]Loss
	// machines counts the clients by origin, and size the leases that have not ended.
	machines map[string]int
	size     int

	// complete is true once the table has adopted everything that Raft had at the start of the tenure.
	complete  bool
	hasLeader bool
	// reviewed is the time of the last sweep that looked at held leases.
	reviewed   time.Time
	faultUntil time.Time

	// sets is what the publisher was last told, ordered by service.
	sets []*catalog.EndpointSet
	// These are waiting to be passed on: to the publisher, to the prober, and to the clients.
	changedServices map[*service]struct{}
	changedProbes   map[lease.Key]struct{}
	changedClients  map[*client]struct{}
}

func newTable(cluster string, published func(catalog.ServiceName) (catalog.Backend, bool), log *slog.Logger, c *counts) *table {
	return &table{
		cluster:         cluster,
		published:       published,
		mayGrow:         func(bool) error { return nil },
		hasAlternative:  func(catalog.ServiceName) bool { return true },
		log:             log,
		counts:          c,
		clients:         map[*client]struct{}{},
		processes:       map[process]*client{},
		services:        map[catalog.ServiceName]*service{},
		tokens:          map[string]*tokenUse{},
		losses:          map[catalog.ServiceName]Loss{},
		turnedAway:      map[netip.Addr]TurnedAway{},
		machines:        map[string]int{},
		hasLeader:       true,
		changedServices: map[*service]struct{}{},
		changedProbes:   map[lease.Key]struct{}{},
		changedClients:  map[*client]struct{}{},
	}
}

// service has the leases of one service.
type service struct {
	name catalog.ServiceName
	// entries include the ended ones that are still published.
	entries map[netip.AddrPort]*entry
	// ports are those that every endpoint needs.
	ports []catalog.Port
	// size and bytes count the leases that have not ended.
	size, bytes int
	faultUntil  time.Time

	// seen is the published set, or nil. declared is the part of it that is not from machines.
	seen     *catalog.EndpointSet
	declared declared
	// waitingSince is when a change was made that is not published yet, or zero.
	waitingSince time.Time
}

// declared is what the file, Kubernetes or an operator says about a service. It is zero if only machines have the service.
type declared struct {
	exists    bool
	occupied  setmerge.Occupied
	endpoints int
	// serves is true if one of its endpoints is available.
	serves bool
}

// entry is the lease of one endpoint.
type entry struct {
	lease.Registration
	service  *service
	endpoint netip.AddrPort
	origin   string
	// workload and instance are those of its last client. They are zero if the lease was adopted from Raft.
	workload string
	instance uint64
	// client is nil if the lease was adopted, or has outlasted its client.
	client *client
	// heldSince and failingSince are zero unless the lease is held, and its probes fail.
	heldSince, failingSince time.Time
	// provingSince is zero unless the endpoint is new, and is probed.
	provingSince time.Time
	proof        probe.Proof
	// isDoubted is true if it is proven, and its client is overdue.
	isDoubted bool
	ended     bool
	// published is true if the catalog has the endpoint as it is here. For an ended lease, clients no longer get it.
	published bool
}

func (e *entry) isHeld() bool     { return !e.heldSince.IsZero() }
func (e *entry) isFailing() bool  { return !e.failingSince.IsZero() }
func (e *entry) isAdopted() bool  { return e.workload == "" }
func (e *entry) isDraining() bool { return e.Health == catalog.Draining }
func (e *entry) isWorking() bool  { return !e.isFailing() && !e.isDraining() }

// health is what the machine last reported, unless the probes know better.
func (e *entry) health() catalog.Health {
	if e.isFailing() && e.Health.Available() {
		return catalog.Unhealthy
	}
	return e.Health
}

// bytes is an upper bound of the endpoint's size in a replicated record.
func (e *entry) bytes() int {
	n := 56 + e.Address.BitLen()/3 + len(e.Zone) + len(e.origin) + len(e.Sidecar)
	for _, p := range e.Ports {
		n += 10 + len(p.Name)
	}
	return n
}

// tokenUse is what the machines of one token have.
type tokenUse struct {
	// connected counts the machines with a client. leases counts all leases by origin, and working
	// those that neither drain nor fail their probes. Only the latter count against the token's number of machines.
	connected       int
	leases, working map[string]int
}

func (t *table) token(id string) *tokenUse {
	if t.tokens[id] == nil {
		t.tokens[id] = &tokenUse{leases: map[string]int{}, working: map[string]int{}}
	}
	return t.tokens[id]
}

func (t *table) forgetUnused(tokenID string) {
	if use := t.tokens[tokenID]; use != nil && use.connected == 0 && len(use.leases) == 0 {
		delete(t.tokens, tokenID)
	}
}

func addTo(counts map[string]int, key string, n int) {
	counts[key] += n
	if counts[key] == 0 {
		delete(counts, key)
	}
}

// count adds a lease to the totals, or takes it out for n = -1.
func (t *table) count(e *entry, n int) {
	t.size += n
	e.service.size += n
	e.service.bytes += n * e.bytes()
	id := setmerge.TokenOf(e.origin)
	use := t.token(id)
	addTo(use.leases, e.origin, n)
	if e.isWorking() {
		addTo(use.working, e.origin, n)
	}
	t.forgetUnused(id)
}

// touch notes that a lease must be published again.
func (t *table) touch(e *entry, now time.Time) {
	e.published = false
	t.changedServices[e.service] = struct{}{}
	if e.service.waitingSince.IsZero() {
		e.service.waitingSince = now
	}
	t.tell(e.client)
}

// tell notes that the result of a client's update may have changed. c may be nil.
func (t *table) tell(c *client) {
	if c != nil {
		t.changedClients[c] = struct{}{}
	}
}

// The reasons why a lease ends.
const (
	withdrawn  = "withdrawn"
	expired    = "expired"
	abandoned  = "abandoned"
	revoked    = "revoked"
	conflicted = "conflict"
)

// end ends a lease. Its entry stays until the endpoint is no longer published.
func (t *table) end(e *entry, reason string, now time.Time) {
	if e.ended {
		return
	}
	t.count(e, -1)
	e.ended = true
	t.reprobe(e)
	t.touch(e, now)
	t.counts.ended[reason]++
	if t.crashed != nil && (reason == expired || reason == withdrawn && e.client.hasCrashed(e.Service)) {
		t.crashed(catalog.SetKey{Cluster: t.cluster, Service: e.Service}, e.endpoint.String(), e.Address)
	}
	if reason != withdrawn {
		t.log.Info("the lease of an endpoint ended", "service", e.Service, "endpoint", e.endpoint, "origin", e.origin, "reason", reason)
	}
}

func (t *table) hold(e *entry, now time.Time) {
	if !e.isHeld() {
		e.heldSince = now
		t.reprobe(e)
	}
}

// resume makes a held or doubted lease an ordinary one again.
func (t *table) resume(e *entry, now time.Time) {
	if e.isHeld() || e.isDoubted {
		e.isDoubted = false
		t.setFailing(e, false, now)
		e.heldSince = time.Time{}
		t.reprobe(e)
	}
}

func (t *table) setFailing(e *entry, failing bool, now time.Time) {
	if failing == e.isFailing() {
		return
	}
	t.count(e, -1)
	e.failingSince = time.Time{}
	if failing {
		e.failingSince = now
	}
	t.count(e, 1)
	t.touch(e, now)
}

// find returns the entry of a key, or nil.
func (t *table) find(k lease.Key) *entry {
	if s := t.services[k.Service]; s != nil {
		return s.entries[k.Endpoint]
	}
	return nil
}

// revoke ends the leases and the clients of a token.
func (t *table) revoke(tokenID, reason string, now time.Time) {
	t.revokeIf(func(origin string) bool { return setmerge.TokenOf(origin) == tokenID }, reason, now)
}

// revokeMachines is like revoke for some machines of a token, which are given by their short keys.
func (t *table) revokeMachines(tokenID string, keys []string, now time.Time) {
	present := map[string]bool{}
	for _, key := range keys {
		origin := setmerge.Machine + "/" + tokenID + "/" + key
		if use := t.tokens[tokenID]; use != nil && use.leases[origin]+t.machines[origin] > 0 {
			present[origin] = true
		}
	}
	if len(present) > 0 {
		t.revokeIf(func(origin string) bool { return present[origin] }, "this machine was revoked", now)
	}
}

func (t *table) revokeIf(isRevoked func(origin string) bool, reason string, now time.Time) {
	for _, s := range t.services {
		for _, e := range s.entries {
			if isRevoked(e.origin) {
				t.end(e, revoked, now)
			}
		}
	}
	for c := range t.clients {
		if isRevoked(c.origin) {
			t.dismiss(c, lease.Report{Refusal: &lease.Refusal{Reason: reason, Permanent: true}}, now)
		}
	}
}
