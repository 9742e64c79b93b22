package keeper

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/locality/follow"
	"github.com/federator/federator/machine/rescue"
)

const (
	// goneFor is how long an endpoint that has left the catalog stays a target. kube-proxy may still send connections to it for a
	// moment, and those that it has sent are in conntrack for two minutes.
	goneFor = 2 * time.Minute
	// expireEvery is how often those are removed.
	expireEvery = 10 * time.Second
)

// use is one of an address.
type use struct {
	rescue.Use
	// gone is when the endpoint left the catalog, or zero.
	gone time.Time
}

// targets has the addresses at which the cluster's pods reach endpoints.
type targets struct {
	conditions *catalog.Conditions // those of the last update
	byAddress  map[netip.AddrPort][]use
	byService  map[catalog.ServiceName][]netip.AddrPort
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
		if i == 0 || u.State < mildest {
			mildest = u.State
		}
	}
	return mildest
}

// update follows changes of the catalog, and returns the addresses whose state has changed.
func (t *targets) update(c *catalog.Catalog, changes catalog.Changes, now time.Time) (changed []netip.AddrPort) {
	names := map[catalog.ServiceName]bool{}
	cond := c.Conditions()
	affected, all := follow.Affected(t.conditions, cond, giveSameUses)
	t.conditions = cond
	if all || changes.All {
		changes.Services = slices.Collect(maps.Keys(t.byService))
		for _, s := range c.Services() {
			names[s.Name] = true
		}
	}
	for _, name := range append(affected, changes.Services...) {
		names[name] = true
	}
	for name, due := range t.expires {
		if !now.Before(due) {
			names[name] = true
		}
	}
	for name := range names {
		changed = append(changed, t.replace(name, rescue.UsesOf(c.Service(name), cond), now)...)
	}
	return changed
}

// giveSameUses also compares the addresses of the local gateways, on which no resolution depends.
func giveSameUses(a, b *catalog.Conditions) bool {
	return locality.Equivalent(a, b) && reflect.DeepEqual(a.Topology, b.Topology)
}

// replace takes the current uses of a service, and returns the addresses whose state has changed.
func (t *targets) replace(name catalog.ServiceName, current map[netip.AddrPort][]rescue.Use, now time.Time) (changed []netip.AddrPort) {
	next := map[netip.AddrPort][]use{}
	for address, uses := range current {
		for _, u := range uses {
			next[address] = append(next[address], use{Use: u})
		}
	}
	isOwn := func(u use) bool { return u.Service == name }
	delete(t.expires, name)
	for _, address := range t.byService[name] {
		if next[address] != nil {
			continue
		}
		next[address] = nil
		for _, u := range t.byAddress[address] {
			if u.gone.IsZero() {
				u.gone = now
				u.State = max(u.State, rescue.Left)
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
			old, wasKnown := lists.Find(t.byAddress[address], func(old use) bool { return isOwn(old) && old.Pod == u.Pod && old.Port == u.Port })
			switch {
			case u.State != rescue.Left || !u.Pod.IsValid() || !wasKnown:
			case old.State == rescue.Lost: // its node is still dead
				uses[i].State = rescue.Lost
			case old.State == rescue.Serving && u.gone.IsZero():
				t.failedIn[u.Region] = true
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
			if u.State == rescue.Left && dead[deadPod{u.Cluster, u.Pod}] {
				uses[i].State = rescue.Lost
				changed = append(changed, address)
			}
		}
	}
	return changed
}
