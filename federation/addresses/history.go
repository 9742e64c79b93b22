package addresses

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/internal/host/interfaces"
)

const (
	// otherInterfaceAfter is how long an address must be gone before the replica moves to another
	// network on another interface. Such an interface usually has a different purpose, and the
	// right one is only down or not configured yet.
	otherInterfaceAfter = 5 * time.Minute
	// maxFormer limits the addresses that a replica remembers in order to return to them.
	maxFormer = 8
	// historiesFile stores an [addressHistory] for each host. Releases up to 0.2 read only homes.json, which lists the hosts, and
	// ignore this file.
	historiesFile = "interfaces.json"
)

// addressHistory is stored for each address that the machine has, or had. The [Tracker] uses it to choose a replacement when the
// address disappears, and to move back when an earlier address returns.
type addressHistory struct {
	// Interface is where the address was seen last; "" if that is unknown.
	Interface string `json:"interface,omitempty"`
	// Former lists the addresses from which the replica has moved automatically, oldest first.
	Former []netip.Addr `json:"former,omitempty"`
}

// addressHistories holds the history of each of the replica's addresses, by host.
type addressHistories map[string]addressHistory

// addressesOf returns the HOST:PORT fields of a replica.
func addressesOf(r *catalog.Replica) []*string {
	return []*string{&r.PeerAddress, &r.GossipAddress, &r.DNSAddress}
}

// relocated returns the replica's record with its current addresses, and the host that the machine has lost, or "" if it has lost
// none. If anyInterface is true, a replacement may be on any interface.
func relocated(self catalog.Replica, known addressHistories, m interfaces.Machine, anyInterface bool) (now catalog.Replica, gone string) {
	for _, address := range addressesOf(&self) {
		host, port, err := net.SplitHostPort(*address)
		old, parseErr := netip.ParseAddr(host)
		history, wasLocal := known[host]
		// Nothing is lost if this is a host name, if the machine still has the address, or if it never had it, as behind a NAT.
		if err != nil || parseErr != nil || m.Has(old) || !wasLocal {
			continue
		}
		gone = host
		if next, ok := successor(old, history, m, anyInterface); ok {
			*address = net.JoinHostPort(next.String(), port)
		}
	}
	return self, gone
}

// successor returns the address that replaces a lost one. It prefers the same interface, then the same network.
func successor(old netip.Addr, history addressHistory, m interfaces.Machine, anyInterface bool) (netip.Addr, bool) {
	for _, fits := range []func(interfaces.Address) bool{
		func(a interfaces.Address) bool {
			return a.Link == history.Interface && a.Addr().Is4() == old.Unmap().Is4()
		},
		// The same network on another interface fits only if the old interface no longer exists, as after a rename.
		func(a interfaces.Address) bool {
			return a.Contains(old.Unmap()) && !slices.Contains(m.Links, history.Interface)
		},
		func(interfaces.Address) bool { return anyInterface },
	} {
		candidates := m
		candidates.Addresses = slices.DeleteFunc(slices.Clone(m.Addresses), func(a interfaces.Address) bool { return !fits(a) })
		// Choose falls back to the loopback address, which may replace only another loopback address.
		if next := candidates.Choose(old).Addr; candidates.Has(next) && (!next.IsLoopback() || old.IsLoopback()) {
			return next, true
		}
	}
	return netip.Addr{}, false
}

// withRegainedAddresses returns the replica with the former addresses that the machine has again.
func withRegainedAddresses(self catalog.Replica, known addressHistories, m interfaces.Machine) catalog.Replica {
	for _, address := range addressesOf(&self) {
		host, port, _ := net.SplitHostPort(*address)
		if i := slices.IndexFunc(known[host].Former, m.Has); i >= 0 {
			*address = net.JoinHostPort(known[host].Former[i].String(), port)
		}
	}
	return self
}

// afterMove returns the histories with the new addresses of a replica that moves automatically.
func (h addressHistories) afterMove(from, to catalog.Replica, m interfaces.Machine) addressHistories {
	next := addressHistories{}
	maps.Copy(next, h)
	targets := addressesOf(&to)
	for i, address := range addressesOf(&from) {
		oldAddr, oldErr := netip.ParseAddrPort(*address)
		newAddr, newErr := netip.ParseAddrPort(*targets[i])
		if oldErr != nil || newErr != nil || oldAddr == newAddr {
			continue
		}
		host, _, _ := net.SplitHostPort(*address)
		former := append(slices.Clone(h[host].Former), oldAddr.Addr())
		if at := slices.Index(former, newAddr.Addr()); at >= 0 {
			former = former[:at] // the replica returns to a former address, so forget that one and all later ones
		}
		next[newAddr.Addr().String()] = addressHistory{Interface: m.LinkOf(newAddr.Addr()), Former: former[max(0, len(former)-maxFormer):]}
	}
	return next
}

// updateHistories records on which interfaces the replica's addresses are. The result is valid even
// with an error: what is known stays in memory while the data directory cannot be used.
func (w *Tracker) updateHistories(m interfaces.Machine) (addressHistories, error) {
	var readErr error
	if w.stored == nil {
		w.stored, readErr = readHistories(w.Dir.Path(historiesFile))
	}
	listed, listErr := w.Dir.Homes(w.Info.Replica, m)
	next := addressHistories{}
	for _, address := range addressesOf(&w.Info.Replica) {
		host, _, _ := net.SplitHostPort(*address)
		h, known := w.histories[host]
		if !known {
			h, known = w.stored[host]
		}
		if ip, err := netip.ParseAddr(host); err == nil && m.Has(ip) {
			h.Interface, known = m.LinkOf(ip), true
		}
		if known || slices.Contains(listed, host) { // homes.json also lists hosts that an older release saw on this machine
			next[host] = h
		}
	}
	if readErr != nil {
		return next, readErr // do not overwrite or hide a file that can be read later
	}
	w.histories = next
	return next, errors.Join(listErr, w.storeHistories(next))
}

func (w *Tracker) storeHistories(h addressHistories) error {
	if reflect.DeepEqual(h, w.stored) {
		return nil
	}
	if err := datadir.WriteJSON(w.Dir.Path(historiesFile), h); err != nil {
		return err
	}
	w.stored = h
	return nil
}

func readHistories(path string) (addressHistories, error) {
	data, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var h addressHistories
	if json.Unmarshal(data, &h) != nil || h == nil { // a damaged file is written again
		return addressHistories{}, nil
	}
	return h, nil
}
