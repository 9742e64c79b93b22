package leases

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/source/setmerge"
)

// The limits of leases.
const (
	maxClusterLeases = 100_000
	maxMachineLeases = 256
	// maxServiceBytes keeps a set below the 2 MiB of a replicated record.
	maxServiceBytes = 1700 << 10
	// declaredBytes is the assumed size of an endpoint of another source.
	declaredBytes = 128
)

// claim creates or updates the lease of one registration, or says why it cannot.
func (t *table) claim(c *client, r lease.Registration, now time.Time) *lease.Refusal {
	r.Weight = max(r.Weight, 1)
	key := r.Key()
	if err := t.authorise(c, r); err != nil {
		return &lease.Refusal{Key: key, Reason: err.Error(), Permanent: true}
	}
	s := t.service(r.Service, now)
	next := &entry{
		Registration: r,
		service:      s,
		endpoint:     key.Endpoint,
		origin:       c.origin,
		workload:     c.grant.Workload,
		instance:     c.instance,
		client:       c,
	}
	old := s.entries[key.Endpoint]
	if old != nil && old.ended {
		old = nil
	}
	if old != nil && old.client == c && isSame(old.Registration, r) {
		return nil
	}
	if err := t.checkClaim(c, next, old, now); err != nil {
		t.forgetEmpty(s)
		return &lease.Refusal{Key: key, Reason: err.Error()}
	}
	if r.Health.Available() {
		next.provingSince = now
	}
	t.put(next, now)
	c.entries = append(c.leases(), next)
	return nil
}

func isSame(a, b lease.Registration) bool {
	return a.Zone == b.Zone && a.Weight == b.Weight && a.Sidecar == b.Sidecar && a.Health == b.Health && slices.Equal(a.Ports, b.Ports)
}

// authorise checks a registration against the machine's token.
func (t *table) authorise(c *client, r lease.Registration) error {
	if err := c.grant.Allows(t.cluster, r.Service, r.Address); err != nil {
		return err
	}
	if account := r.Service.Namespace + "/" + r.Sidecar; r.Sidecar != "" && account != c.grant.Workload {
		return fmt.Errorf("its sidecar needs the identity %s, but the machine's token is for %s; "+
			"create a token for an account in the namespace of the service", account, c.grant.Workload)
	}
	return nil
}

// checkClaim checks a lease against the other endpoints and the limits. old is the lease that it would replace, or nil.
func (t *table) checkClaim(c *client, next, old *entry, now time.Time) error {
	s := next.service
	isSuccessor := old != nil && old.isDraining() && !next.isDraining() && (old.origin == c.origin || c.from == old.Address)
	if old != nil && !isSuccessor && !t.rivalry(c, old, now).mayReplace() {
		if old.origin == c.origin {
			return errors.New("another process on this machine has registered it; stop that one, or use another port")
		}
		return fmt.Errorf("another machine has registered it (%s); check this machine's address", old.origin)
	}
	others := s.size
	bytes := s.bytes + next.bytes() + s.declared.endpoints*declaredBytes
	if old != nil {
		others--
		bytes -= old.bytes()
	}
	if s.declared.exists || others > 0 {
		if err := s.checkFit(next); err != nil {
			return err
		}
	}
	use := t.token(c.grant.TokenID)
	freesMachine := old != nil && use.working[old.origin] == 1 && old.isWorking()
	switch {
	case bytes > maxServiceBytes || others+s.declared.endpoints >= setmerge.MaxEndpoints:
		return fmt.Errorf("the service has as many endpoints as one cluster can publish, at most %d; divide the machines among clusters",
			setmerge.MaxEndpoints)
	case use.working[c.origin] == 0 && len(use.working) >= c.grant.Machines && !freesMachine:
		return tooManyMachines(c.grant)
	case use.leases[c.origin] >= maxMachineLeases && (old == nil || old.origin != c.origin):
		return fmt.Errorf("this machine has %d endpoints already, which is the limit", maxMachineLeases)
	case old != nil:
		return nil
	case t.size >= maxClusterLeases:
		return fmt.Errorf("cluster %s has %d registered endpoints, which is the limit; divide the machines among clusters", t.cluster, maxClusterLeases)
	}
	return t.mayGrow(s.seen == nil)
}

func (t *table) rivalry(c *client, e *entry, now time.Time) rivalry {
	return rivalry{
		sameMachine:   e.origin == c.origin,
		sameProcess:   !e.isAdopted() && e.instance == c.instance,
		holderIsHeard: e.client != nil && !e.client.contact(now).isOverdue(),
		isHeld:        e.isHeld(),
		held:          now.Sub(e.heldSince),
		isFailing:     e.isFailing(),
		fromAddress:   c.from == e.Address,
	}
}

// checkFit checks a lease against the service's ports, and against what another source declares.
func (s *service) checkFit(e *entry) error {
	if s.declared.exists && !setmerge.CanShare(s.seen.Source) {
		return fmt.Errorf("the service belongs to source %q, which machines cannot add to; "+
			"move it to the services file, or delete it with: federator delete staticservice %s", s.seen.Source, s.name)
	}
	matched, err := setmerge.MatchPorts(s.ports, e.Ports)
	if err != nil {
		return fmt.Errorf("%w; register the same ports as the other endpoints", err)
	}
	if !s.declared.exists {
		return nil
	}
	endpoint := e.toEndpoint(s.ports, matched)
	switch {
	case s.seen.Unexported:
		return setmerge.ErrUnexported
	case s.declared.occupied.Has(&endpoint, s.ports):
		return errors.New("the services file or Kubernetes has this endpoint already; remove it there, and this registration takes its place")
	case len(s.seen.Identities) > 0 && e.Sidecar == "" && !e.isAdopted() && !hasWorkload(s.seen.Identities, e.workload):
		return fmt.Errorf("clients expect the identity %s of this service, but the machine's token is for %s; add that identity to the service",
			brief.List(s.seen.Identities, 3), e.workload)
	}
	return nil
}

// hasWorkload reports whether NAMESPACE/ACCOUNT is among the identities, in its short or its long form.
func hasWorkload(identities []string, workload string) bool {
	path := "/ns/" + strings.Replace(workload, "/", "/sa/", 1)
	return slices.ContainsFunc(identities, func(id string) bool { return id == workload || strings.HasSuffix(id, path) })
}

// put stores a lease, in the place of any other of its endpoint.
func (t *table) put(e *entry, now time.Time) {
	s := e.service
	if old := s.entries[e.endpoint]; old != nil {
		if !old.ended {
			t.count(old, -1)
		}
		old.ended = true
		old.published = true
		t.tell(old.client)
	}
	if s.size == 0 && !s.declared.exists {
		s.ports = e.Ports
	}
	s.entries[e.endpoint] = e
	t.reprobe(e)
	delete(t.losses, s.name)
	t.count(e, 1)
	t.touch(e, now)
}

// toEndpoint returns the endpoint in a set with these ports. matched has the lease's port for each of them.
func (e *entry) toEndpoint(ports, matched []catalog.Port) catalog.Endpoint {
	return catalog.Endpoint{
		ID:      e.endpoint.String(),
		Address: e.Address,
		Zone:    e.Zone,
		Weight:  e.Weight,
		Ports:   setmerge.Overrides(ports, func(i int) uint16 { return matched[i].Number }),
		Health:  e.health(),
		Sidecar: e.Sidecar,
		Origin:  e.origin,
	}
}
