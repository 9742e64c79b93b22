// Package addresses chooses the addresses that a replica listens on and advertises. It follows changes of the
// machine's address, and tests whether the replicas of a region can reach each other.
package addresses

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/port"
)

// A machine can get a new address, for example by DHCP, while its region still has the old one on record.
// This is detected when an address belonged to the machine and no longer does. The address of a load balancer
// or NAT never belonged to it, and is left alone. The replica then reports that its state may be stale, and
// announces the new address. It adopts that address once another replica has reached it there, and returns to
// the old address if the machine gets that back.

const (
	addressPollInterval = time.Second
	// awayFor is how long an address must be gone before the replica moves. An interface may come up late, or go down briefly.
	awayFor = 5 * time.Second
)

// ErrMoved stops a replica so that it restarts at another address.
var ErrMoved = errors.New("this machine has another address now")

// Tracker tracks the replica's addresses, and the results of other replicas' connection tests.
type Tracker struct {
	Info       *datadir.ReplicaInfo
	Dir        datadir.Dir
	Members    *membership.Members
	Peers      *membership.Peers
	Gossip     *gossip.Gossip
	Log        *slog.Logger
	Configured bool // the configuration or the pod's runner sets the advertised addresses
	Fixed      bool // the configuration sets the listen addresses for other replicas
	Trials     Trials

	Look  func() (interfaces.Machine, error) // lists the machine's addresses; nil uses the real interfaces
	Bound []net.Addr                         // the addresses at which the replica listens for other replicas

	// These fields are used during startup, and afterwards only by FollowAddress.
	histories, stored addressHistories    // the copy in memory, and the one in the data directory
	recordedOn        *interfaces.Machine // the machine for which both are up to date, or nil
	dnsOpenedAt       string              // the address that DNSAddress used; "" if the DNS address is configured
	slowHosts         map[string]bool     // names whose lookup timed out during the start

	mu         sync.Mutex
	lastSeen   interfaces.Machine // the last list of addresses that could be read
	lastSeenAt time.Time
	At         catalog.Replica        // the replica's record, with the machine's current addresses
	gone       string                 // the address that the machine has lost, or ""
	since      time.Time              // when the loss was noticed
	duplicate  bool                   // another machine answers as this replica at the recorded address
	found      map[string]trialResult // the latest test of this replica's addresses, by the replica that made it
}

// trialResult is another replica's result of testing this replica's addresses.
type trialResult struct {
	*pb.AddressTrial
	received time.Time
}

// hasDuplicate reports whether another machine answers as this replica at the recorded address. A cloned virtual
// machine has the same data directory at a different address. Treating that as a move would let two machines
// vote as one replica.
func (w *Tracker) hasDuplicate(ctx context.Context) bool {
	self := w.Info.Replica
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	conn, err := w.Peers.Dialer.Dial(ctx, port.GRPC, self.PeerAddress, identity.AllowID(identity.ReplicaID(w.Info.TrustDomain, self.Region, self.Name)))
	if err != nil {
		return false
	}
	defer conn.Close()
	from, _, _ := net.SplitHostPort(conn.LocalAddr().String())
	to, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	return from != to // equal addresses mean that the replica has connected to itself
}

func (w *Tracker) noteDuplicate(duplicate bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.duplicate = duplicate
}

func (w *Tracker) isDuplicate() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.duplicate
}

// Now returns the replica's current addresses, and the address that it has lost, or "" if it has lost none.
func (w *Tracker) Now() (at catalog.Replica, gone string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.At, w.gone
}

// Away reports whether the machine has lacked the recorded address for at least duration.
func (w *Tracker) Away(duration time.Duration, now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.gone != "" && now.Sub(w.since) >= duration
}

// lostAddress returns an address that the replica listens at and the machine does not have; false if there is none.
func (w *Tracker) lostAddress(m interfaces.Machine) (netip.Addr, bool) {
	for _, a := range w.Bound {
		at, err := netip.ParseAddrPort(a.String())
		if err == nil && !at.Addr().IsUnspecified() && !m.Has(at.Addr()) {
			return at.Addr().Unmap(), true
		}
	}
	return netip.Addr{}, false
}

// Note stores the result of another replica's test. found is nil if that replica answered without a result.
func (w *Tracker) Note(sibling string, found *pb.AddressTrial, now time.Time) {
	if found == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.found == nil {
		w.found = map[string]trialResult{}
	}
	w.found[sibling] = trialResult{found, now}
}

// Findings returns the recent test results for the replica's current addresses, by the name of the testing replica.
func (w *Tracker) Findings(now time.Time) map[string]trialResult {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := map[string]trialResult{}
	for sibling, f := range w.found {
		if f.GetPeerAddress() == w.At.PeerAddress && f.GetGossipAddress() == w.At.GossipAddress && now.Sub(f.received) < trialValid {
			out[sibling] = f
		}
	}
	return out
}

// reached reports whether another replica in the region has connected to where the replica is now.
func (w *Tracker) reached(now time.Time) bool {
	for _, f := range w.Findings(now) {
		if f.GetPeerError() == "" {
			return true
		}
	}
	return false
}

// WithoutUDP describes the local replicas that reach this one over TCP but not over UDP. It returns "" if there are none.
func (w *Tracker) WithoutUDP(now time.Time) string {
	var names []string
	at := ""
	for sibling, f := range w.Findings(now) {
		if f.GetPeerError() == "" && f.GetGossipError() != "" {
			names, at = append(names, sibling), f.GetGossipAddress()
		}
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return fmt.Sprintf("UDP between %s and this replica (%s) does not pass, while TCP does: open it in the firewalls, both ways", strings.Join(names, ", "), at)
}

// Displaced says what the replica is waiting for after its machine has lost the recorded address, as a phrase that follows
// "waiting for". It returns "" if no address is lost.
func (w *Tracker) Displaced() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.gone == "":
		return ""
	case w.duplicate:
		return fmt.Sprintf("its duplicate to stop: another machine runs the same replica at %s, the address that its region has on record. One of the two has a copy of the other's data directory, as a cloned machine does: stop that one, and join it with an empty data directory if you want it as an additional replica", w.gone)
	case slices.ContainsFunc(addressesOf(&w.At), func(a *string) bool { return strings.HasPrefix(*a, net.JoinHostPort(w.gone, "")) }):
		return fmt.Sprintf("its address: %s was this machine's and no longer is, and its interface has no other; if the replica has moved, start it with --peer-address, --gossip-address and --dns-address", w.gone)
	}
	return fmt.Sprintf("another replica to reach it at %s: its region looks for it at %s, which is no longer this machine's", w.At.PeerAddress, w.gone)
}
