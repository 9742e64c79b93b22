package keeper

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/rescue"
)

const (
	// goneFor is how long an endpoint that has left the catalog stays a target. kube-proxy may still send connections to it for a
	// moment, and those that it has sent are in conntrack for two minutes.
	goneFor = 2 * time.Minute
	// expireEvery is how often those are removed.
	expireEvery = 10 * time.Second
)

// use is one port of an endpoint. Several share an address if their pods are in several services, or behind one lane of a gateway.
type use struct {
	service catalog.ServiceName
	// port is that of the service.
	port                  uint16
	region, cluster, zone string
	state                 rescue.State
	// pod is the address of the endpoint in its own network, if it is a pod.
	pod netip.Addr
	// gone is when the endpoint left the catalog, or zero.
	gone time.Time
}

// targets has the addresses at which the cluster's pods reach endpoints.
type targets struct {
	byAddress map[netip.AddrPort][]use
	byService map[catalog.ServiceName][]netip.AddrPort
	// expires has the services with endpoints that are gone, and when the first of those is due.
	expires map[catalog.ServiceName]time.Time
	// failedIn has the regions in which a pod has failed since they were last asked for dead nodes.
	failedIn map[string]bool
}

func newTargets() *targets {
	return &targets{
		byAddress: map[netip.AddrPort][]use{},
		byService: map[catalog.ServiceName][]netip.AddrPort{},
		expires:   map[catalog.ServiceName]time.Time{},
		failedIn:  map[string]bool{},
	}
}

// state returns the mildest of the address's uses, because a connection to it may belong to any of them.
func (t *targets) state(address netip.AddrPort) (mildest rescue.State) {
	for i, u := range t.byAddress[address] {
		if i == 0 || u.state < mildest {
			mildest = u.state
		}
	}
	return mildest
}

// update follows changes of the catalog, and returns the addresses whose state has changed.
func (t *targets) update(c *catalog.Catalog, changes catalog.Changes, now time.Time) (changed []netip.AddrPort) {
	names := map[catalog.ServiceName]bool{}
	if changes.All || changes.Conditions {
		changes.Services = slices.Collect(maps.Keys(t.byService))
		for _, s := range c.Services() {
			names[s.Name] = true
		}
	}
	for _, name := range changes.Services {
		names[name] = true
	}
	for name, due := range t.expires {
		if !now.Before(due) {
			names[name] = true
		}
	}
	cond := c.Conditions()
	for name := range names {
		changed = append(changed, t.replace(name, usesOf(c.Service(name), cond), now)...)
	}
	return changed
}

// replace takes the current uses of a service, and returns the addresses whose state has changed.
func (t *targets) replace(name catalog.ServiceName, next map[netip.AddrPort][]use, now time.Time) (changed []netip.AddrPort) {
	isOwn := func(u use) bool { return u.service == name }
	delete(t.expires, name)
	for _, address := range t.byService[name] {
		if next[address] != nil {
			continue
		}
		next[address] = nil
		for _, u := range t.byAddress[address] {
			if u.gone.IsZero() {
				u.gone = now
				u.state = max(u.state, rescue.Left)
			}
			if due := u.gone.Add(goneFor); isOwn(u) && now.Before(due) {
				next[address] = append(next[address], u)
				t.expires[name] = wait.Earliest(t.expires[name], due)
			}
		}
	}
	delete(t.byService, name)
	for address, uses := range next {
		before := t.state(address)
		for i, u := range uses {
			old, wasKnown := lists.Find(t.byAddress[address], func(old use) bool { return isOwn(old) && old.pod == u.pod && old.port == u.port })
			switch {
			case u.state != rescue.Left || !u.pod.IsValid() || !wasKnown:
			case old.state == rescue.Lost: // its node is still dead
				uses[i].state = rescue.Lost
			case old.state == rescue.Serving && u.gone.IsZero():
				t.failedIn[u.region] = true
			}
		}
		t.byAddress[address] = append(slices.DeleteFunc(t.byAddress[address], isOwn), uses...)
		if len(t.byAddress[address]) == 0 {
			delete(t.byAddress, address)
		}
		if len(uses) > 0 {
			t.byService[name] = append(t.byService[name], address)
		}
		if t.state(address) != before {
			changed = append(changed, address)
		}
	}
	return changed
}

// markDead marks the pods that are not ready because their node is dead, and returns their addresses.
func (t *targets) markDead(dead map[deadPod]bool) (changed []netip.AddrPort) {
	for address, uses := range t.byAddress {
		for i, u := range uses {
			if u.state == rescue.Left && dead[deadPod{u.cluster, u.pod}] {
				uses[i].state = rescue.Lost
				changed = append(changed, address)
			}
		}
	}
	return changed
}

// usesOf returns those of the TCP ports of a service, which may be nil.
func usesOf(s *catalog.Service, c *catalog.Conditions) map[netip.AddrPort][]use {
	uses := map[netip.AddrPort][]use{}
	if s == nil {
		return uses
	}
	for i := range s.Backends {
		b := &s.Backends[i]
		states := rescue.States(s, b, c)
		for e := range b.WithWithheld() {
			u := use{service: s.Name, region: b.Region, cluster: b.Set.Cluster, zone: e.Zone, state: rescue.Serving}
			if len(states) > 0 { // those in maintenance come last, and are left alone
				u.state = states[0]
				states = states[1:]
			}
			if cmp.Or(e.Origin, b.Set.Source) == "kube" {
				u.pod = e.Address
			}
			for _, p := range b.Set.Ports {
				u.port = p.Number
				for _, address := range addressesOf(b, e, p, c) {
					uses[address] = append(uses[address], u)
				}
			}
		}
	}
	return uses
}

// addressesOf returns where pods reach a port of an endpoint: at its own address, or on its lane of each local gateway.
func addressesOf(b *catalog.Backend, e *catalog.Endpoint, p catalog.Port, c *catalog.Conditions) (addresses []netip.AddrPort) {
	if p.Protocol != catalog.TCP {
		return nil
	}
	if !c.Topology.Remote(b.Region) {
		if number := e.PortNumber(p); number != 0 {
			return []netip.AddrPort{netip.AddrPortFrom(e.Address, number)}
		}
		return nil
	}
	lane := b.Lanes.Number(p.Number, e.Slot)
	if pool := c.Topology.PoolOf(c.Region); pool != nil && lane != 0 {
		for _, g := range pool.Gateways {
			addresses = append(addresses, netip.AddrPortFrom(g.Address, lane), netip.AddrPortFrom(g.Address, lane+1))
		}
	}
	return addresses
}
