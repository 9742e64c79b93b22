package addresses

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"syscall"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/membership"
)

// machine lists the addresses that the machine has now, and remembers them.
func (w *Tracker) machine() (interfaces.Machine, error) {
	look := w.Look
	if look == nil {
		look = interfaces.Look
	}
	m, err := look()
	w.mu.Lock()
	defer w.mu.Unlock()
	if err == nil {
		w.lastSeen, w.lastSeenAt = m, time.Now()
	}
	return w.lastSeen, err
}

// Resume carries over how long the address has been gone from the previous run in this process.
func (w *Tracker) Resume(previous *Tracker) { w.gone, w.since = previous.gone, previous.since }

// LocateSelf compares the replica's recorded addresses with the machine's, and updates the result of [Tracker.Now].
func (w *Tracker) LocateSelf() (interfaces.Machine, error) {
	m, err := w.machine()
	if err != nil {
		return m, err
	}
	known := w.histories
	if w.recordedOn == nil || !reflect.DeepEqual(*w.recordedOn, m) {
		w.recordedOn = nil
		known, err = w.updateHistories(m)
		if err == nil {
			w.recordedOn = &m
		} else if w.Log != nil {
			w.Log.Debug("could not record the interfaces of this replica's addresses", "error", err)
		}
	}
	w.move(w.Info.Replica, known, m, time.Now())
	return m, nil
}

// move sets w.At, the replica's current addresses, and w.gone, the recorded IP that the machine has lost. w.since is when that IP
// disappeared. A replacement on an unrelated interface is accepted only after otherInterfaceAfter.
func (w *Tracker) move(recorded catalog.Replica, known addressHistories, m interfaces.Machine, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, gone := relocated(recorded, known, m, false); gone != w.gone { // this call only finds the lost IP
		w.since, w.duplicate = now, false
	}
	anyInterface := now.Sub(w.since) >= otherInterfaceAfter
	w.At, w.gone = relocated(recorded, known, m, anyInterface)
}

// FollowAddress keeps the replica at an address that its machine has. It returns [ErrMoved] when that requires a restart.
func (w *Tracker) FollowAddress(ctx context.Context) error {
	f := follower{Tracker: w}
	for !w.Configured && wait.Poll(ctx, addressPollInterval) { // explicitly configured addresses are never changed
		if f.step(ctx, time.Now()) {
			return ErrMoved
		}
	}
	return nil
}

// follower is the state that [Tracker.FollowAddress] keeps between polls.
type follower struct {
	*Tracker
	logged           string    // the last reason that was logged
	duplicateChecked time.Time // when it last checked for a duplicate
	formerAbsent     time.Time // the last time at which the machine had none of the replica's former addresses
}

// step checks the machine's addresses once, and reports whether the replica must restart.
func (f *follower) step(ctx context.Context, now time.Time) (restart bool) {
	m, err := f.LocateSelf()
	if err != nil {
		f.Log.Debug("could not list the addresses of this machine", "error", err)
		return false
	}
	f.logDisplacement(now)
	recorded := f.Info.Replica
	// Return to a former address once the machine has had it again for awayFor.
	back := withRegainedAddresses(recorded, f.histories, m)
	if membership.SameRecord(back, recorded) || f.formerAbsent.IsZero() {
		f.formerAbsent = now
	}
	if now.Sub(f.formerAbsent) >= awayFor && f.commit(back, m) {
		return true
	}
	// Otherwise move to a new address, once the old one has been gone for awayFor and no clone of this replica answers there.
	at, gone := f.Now()                                                   // the current addresses, and the lost IP or ""
	dnsMisplaced := f.dnsOpenedAt != "" && f.dnsOpenedAt != at.DNSAddress // only a restart moves the DNS listener
	switch {
	case membership.SameRecord(at, recorded):
		return dnsMisplaced
	case gone != "" && !f.Away(awayFor, now):
		return false
	}
	if now.Sub(f.duplicateChecked) > trialRetry && at.PeerAddress != recorded.PeerAddress {
		f.duplicateChecked = now
		f.noteDuplicate(f.hasDuplicate(ctx))
	}
	if f.isDuplicate() {
		return false
	}
	confirmed := len(f.Members.Siblings()) == 0 || f.reached(now) // a lone replica has no peer that could test the address
	if confirmed && f.commit(at, m) {
		return true
	}
	// The move is not confirmed or not stored yet. Restart anyway if the DNS address has changed, or if a listener is bound to the lost
	// address, where no replica can test it. A restart would not move listeners that the configuration has Fixed.
	_, listenerLost := f.lostAddress(m)
	return listenerLost && !f.Fixed || dnsMisplaced
}

func (f *follower) logDisplacement(now time.Time) {
	displaced := f.Displaced()
	if displaced != f.logged && displaced != "" {
		f.Log.Warn("this replica is not at the address that its region has on record", "waiting", displaced)
	}
	f.logged = displaced
}

// commit stores new addresses in the data directory, and reports whether that succeeded.
func (f *follower) commit(to catalog.Replica, m interfaces.Machine) bool {
	info := *f.Info
	info.Replica = to
	err := f.storeHistories(f.histories.afterMove(f.Info.Replica, to, m))
	if err == nil {
		err = datadir.WriteJSON(f.Dir.ReplicaFile(), info)
	}
	if err != nil {
		f.Log.Error("could not store the new address of this replica", "error", err)
		return false
	}
	f.Log.Warn("this replica moves to another address of its machine", "from", f.Info.Replica.PeerAddress, "to", to.PeerAddress, "dns", to.DNSAddress)
	return true
}

// addressCacheTTL is how long [Tracker.offline] relies on a list of the machine's addresses.
const addressCacheTTL = 20 * time.Millisecond

// MarkOffline wraps the dial function of health checks. While the machine lacks the replica's own
// address, a missing route says nothing about an endpoint, so the error becomes
// [interfaces.ErrOffline].
func (w *Tracker) MarkOffline(dial func(context.Context, string, string) (net.Conn, error)) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if errors.Is(err, syscall.ENETUNREACH) && w.offline() {
			return nil, fmt.Errorf("%w: %w", interfaces.ErrOffline, err)
		}
		return conn, err
	}
}

// AddressLost reports whether the replica's address was missing when the machine was last examined.
func (w *Tracker) AddressLost() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.gone != ""
}

func (w *Tracker) offline() bool {
	w.mu.Lock()
	m, age, gone := w.lastSeen, time.Since(w.lastSeenAt), w.gone
	w.mu.Unlock()
	if gone != "" {
		return true
	}
	if age > addressCacheTTL {
		m, _ = w.machine()
	}
	_, lost := w.lostAddress(m)
	return lost
}
