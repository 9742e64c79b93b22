package gossip

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	// resolvedFor is how long a resolved host name is cached.
	resolvedFor    = 30 * time.Second
	resolveTimeout = 2 * time.Second
	// resolveAtOnce limits the number of concurrent lookups.
	resolveAtOnce = 16
)

func (t target) address() memberlist.Address {
	return memberlist.Address{Addr: t.UDP.String(), Name: t.NodeName.String()}
}

// joinAddress returns the address in the form that memberlist.Join requires: NAME/IP:PORT. NAME ends at the first slash, so the
// slash in REGION/NAME is replaced by a dot. [directory.dial] accepts both spellings.
func (t target) joinAddress() string {
	return t.Region + "." + t.Name + "/" + t.UDP.String()
}

// directory holds the addresses of all replicas. They come from the regions' records, or from
// memberlist for replicas that have no record yet.
type directory struct {
	self   NodeName
	lookup func(ctx context.Context, host string) (netip.Addr, error)

	mu       sync.RWMutex
	recorded map[NodeName]target
	members  map[NodeName]target // the replicas that memberlist considers alive
	resolved map[string]resolution
	sorted   []target // the cached result of all; nil after a change
}

type resolution struct {
	addr netip.Addr
	at   time.Time
}

func newDirectory(self NodeName) *directory {
	return &directory{
		self:     self,
		lookup:   lookupHost,
		recorded: map[NodeName]target{},
		members:  map[NodeName]target{},
		resolved: map[string]resolution{},
	}
}

// record replaces the addresses that come from the regions' records.
func (d *directory) record(targets []target) {
	recorded := make(map[NodeName]target, len(targets))
	for _, t := range targets {
		if t.NodeName != d.self {
			recorded[t.NodeName] = t
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !maps.Equal(d.recorded, recorded) {
		d.recorded, d.sorted = recorded, nil
	}
}

func (d *directory) setMember(t target) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if t.NodeName != d.self {
		d.members[t.NodeName], d.sorted = t, nil
	}
}

func (d *directory) dropMember(n NodeName) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.members, n)
	d.sorted = nil
}

func (d *directory) find(n NodeName) (target, bool) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if t, ok := d.recorded[n]; ok {
		return t, true
	}
	t, ok := d.members[n]
	return t, ok
}

// member reports whether memberlist sees the replica.
func (d *directory) member(n NodeName) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	_, ok := d.members[n]
	return ok
}

// isLocalReplica reports whether the address may belong to a replica of the local region: it has such a replica's IP address,
// with any port, and is not the exact address of another region's replica. An isolation drill drops all other packets.
func (d *directory) isLocalReplica(a netip.AddrPort) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	onLocalMachine := false
	for _, known := range []map[NodeName]target{d.members, d.recorded} {
		for _, t := range known {
			switch {
			case t.Region != d.self.Region && t.UDP == a:
				return false
			case t.Region == d.self.Region && t.UDP.Addr() == a.Addr():
				onLocalMachine = true
			}
		}
	}
	return onLocalMachine
}

// size is how many replicas memberlist sees, this one included.
func (d *directory) size() int {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return 1 + len(d.members)
}

// all returns every other replica in order of name. The caller must not change the list.
func (d *directory) all() []target {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.sorted == nil {
		merged := maps.Clone(d.members)
		maps.Copy(merged, d.recorded)
		d.sorted = slices.SortedFunc(maps.Values(merged), func(a, b target) int {
			return strings.Compare(a.NodeName.String(), b.NodeName.String())
		})
	}
	return d.sorted
}

// dial returns the TCP address to dial for a replica that memberlist addresses by name, or only by its UDP address.
func (d *directory) dial(a memberlist.Address) (string, error) {
	name, _ := parseNodeName(strings.Replace(a.Name, ".", "/", 1))
	for _, t := range d.all() {
		matchesAddress := a.Name == "" && t.UDP.String() == a.Addr
		if t.TCP != "" && (t.NodeName == name || matchesAddress) {
			return t.TCP, nil
		}
	}
	return "", fmt.Errorf("gossip stream to %s: no replica of that name has a known peer address", a.String())
}

// udpAddress returns where to send memberlist's packets for a replica. a holds the IP address that the replica announced at its
// start. Behind a load balancer that can be outdated, so a host name in the replica's record takes precedence.
func (d *directory) udpAddress(a memberlist.Address) string {
	name, err := parseNodeName(a.Name)
	if err != nil {
		return a.Addr
	}
	d.mu.RLock()
	defer d.mu.RUnlock()
	t := d.recorded[name]
	if resolvedFromHostName := t.Named && t.UDP.IsValid(); resolvedFromHostName || t.UDP == noUDP() { // noUDP means TCP only
		return t.UDP.String()
	}
	return a.Addr
}

// locate resolves host:port to an address. Lookups are cached, and an expired entry is still used if a new lookup fails.
func (d *directory) locate(ctx context.Context, now time.Time, hostport string) (netip.AddrPort, error) {
	if ap, err := netip.ParseAddrPort(hostport); err == nil {
		return ap, nil
	}
	host, portText, err := net.SplitHostPort(hostport)
	if err != nil {
		return netip.AddrPort{}, err
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("port %q: %w", portText, err)
	}
	d.mu.RLock()
	r, ok := d.resolved[host]
	d.mu.RUnlock()
	if !ok || now.Sub(r.at) > resolvedFor {
		ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
		defer cancel()
		addr, err := d.lookup(ctx, host)
		if err != nil && !ok {
			return netip.AddrPort{}, err
		}
		if err == nil {
			r = resolution{addr: addr, at: now}
			d.remember(host, r)
		}
	}
	return netip.AddrPortFrom(r.addr, uint16(port)), nil
}

func (d *directory) remember(host string, r resolution) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.resolved) > maxWanted { // any large limit will do; it keeps old host names from piling up
		clear(d.resolved)
	}
	d.resolved[host] = r
}

func lookupHost(ctx context.Context, host string) (netip.Addr, error) {
	addrs, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return netip.Addr{}, err
	}
	if len(addrs) == 0 {
		return netip.Addr{}, errors.New("no address for " + host)
	}
	// Prefer IPv4, as a replica does when it chooses its listen address.
	firstIPv4 := slices.IndexFunc(addrs, func(a netip.Addr) bool { return a.Unmap().Is4() })
	return addrs[max(firstIPv4, 0)].Unmap(), nil // without IPv4, the first address
}
