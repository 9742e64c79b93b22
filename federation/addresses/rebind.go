package addresses

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/federator/federator/internal/wait"
)

// Rebind returns [ErrMoved], which restarts the replica, if the replica advertises a host name and its machine loses the IP
// address that it listens at. Peers would otherwise resolve the name to the machine's new address, where nothing listens.
func (w *Tracker) Rebind(ctx context.Context) error {
	self := w.Info.Replica
	advertisesName := isNamed(self.PeerAddress) || isNamed(self.GossipAddress)
	if !advertisesName || w.Fixed { // Fixed means that the listen addresses are configured, so a restart would not change them
		return nil
	}
	var bound binding
	for wait.Poll(ctx, addressPollInterval) {
		machine, err := w.machine()
		if err != nil {
			continue
		}
		old, missing := w.lostAddress(machine)
		lost := bound.lost(missing, time.Now())
		// Restart only if there is an address to move to. Choose returns loopback if there is none, which peers could not reach.
		if lost && (old.IsLoopback() || !machine.Choose(old).IsLoopback()) {
			return ErrMoved
		}
	}
	return nil
}

// isNamed reports whether an address has the name of a host, and not its IP address.
func isNamed(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	_, err := netip.ParseAddr(host)
	return err != nil
}

// binding reports a listen address as lost once the machine has had it, and then lacked it for awayFor. An address that the
// machine never had is not lost: it may be a floating IP that arrives later.
type binding struct {
	had   bool
	since time.Time // when the address disappeared
}

func (b *binding) lost(missing bool, now time.Time) bool {
	switch {
	case !missing:
		*b = binding{had: true}
	case b.had && b.since.IsZero():
		b.since = now
	}
	return missing && b.had && now.Sub(b.since) >= awayFor
}
