package external

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/source/hostnames"
	"github.com/federator/federator/source/hostnames/lookup"
)

const (
	// keepAddressesFor is how long an address still belongs to a host after it has left the answer. Programs cache
	// answers, and some servers return another part of their addresses each time.
	keepAddressesFor = 10 * time.Minute
	maxFormer        = 192
)

// recentAddresses are those that a program may dial for one host name.
type recentAddresses struct {
	current []netip.Addr
	// former are in the order in which they expire.
	former []formerAddress
}

type formerAddress struct {
	netip.Addr
	expires time.Time
}

// take applies the latest answer. A failure keeps the last good one.
func (r *recentAddresses) take(status lookup.Status, now time.Time) {
	next := status.Addresses
	if !status.IsComplete() {
		next = hostnames.Complete(next, r.current)
	}
	for _, address := range r.current {
		r.former = append(r.former, formerAddress{address, now.Add(keepAddressesFor)})
	}
	r.current = next
	r.former = slices.DeleteFunc(r.former, func(f formerAddress) bool { return !now.Before(f.expires) || slices.Contains(next, f.Addr) })
	r.former = r.former[max(0, len(r.former)-maxFormer):]
}

// trackHosts resolves the hosts of the services that need their addresses.
func (d *Directory) trackHosts() {
	next := map[string]*recentAddresses{}
	for _, n := range d.namespaces {
		for _, s := range n.services {
			for _, host := range s.resolvedHosts() {
				next[host] = d.addresses[host]
				if next[host] == nil {
					next[host] = &recentAddresses{}
				}
			}
		}
	}
	d.addresses = next
	d.names.Set(slices.Sorted(maps.Keys(next)))
}

// readAddresses takes the latest answers. The channel is nil unless an address will expire.
func (d *Directory) readAddresses() (again <-chan time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	expiring := false
	for host, recent := range d.addresses {
		recent.take(d.names.Status(host), now)
		expiring = expiring || len(recent.former) > 0
	}
	d.attachAddresses()
	if expiring {
		return time.After(time.Minute)
	}
	return nil
}

func (d *Directory) addressesOf(s *Service) (all []netip.Prefix) {
	for _, host := range s.resolvedHosts() {
		for _, address := range d.addresses[host].current {
			all = append(all, netip.PrefixFrom(address, address.BitLen()))
		}
		for _, address := range d.addresses[host].former {
			all = append(all, netip.PrefixFrom(address.Addr, address.BitLen()))
		}
	}
	slices.SortFunc(all, netip.Prefix.Compare)
	return slices.Compact(all)
}

// Unresolved is a host whose addresses the replica needs, and cannot find.
type Unresolved struct {
	Service traffic.Origin
	Host    string
	lookup.Status
}

// Unresolved returns those of the namespaces whose sidecars this replica has served. Private names of other regions
// need not resolve here.
func (d *Directory) Unresolved() (all []Unresolved) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(d.namespaces)) {
		for _, s := range d.namespaces[name].services {
			if !d.namespaces[name].served || !s.needsAddresses() || s.Refusal != "" {
				continue
			}
			for _, host := range s.Hosts {
				if status := d.names.Status(host); status.Known && len(status.Addresses) == 0 {
					all = append(all, Unresolved{s.Origin, host, status})
				}
			}
		}
	}
	return all
}
