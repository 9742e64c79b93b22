package addresses

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/federator/federator/internal/wait"
)

// Rebind restarts a replica that is known by a host name when its machine loses the
// address that it listens at. Others follow the name to the machine's new address, where
// nothing listens yet.
func (w *Tracker) Rebind(ctx context.Context) error {
	self := w.Info.Replica
	if !isNamed(self.PeerAddress) && !isNamed(self.GossipAddress) || w.Fixed {
		return nil
	}
	var bound binding
	for wait.Poll(ctx, addressPollInterval) {
		m, err := w.machine()
		if err != nil {
			continue
		}
		old, missing := w.lostAddress(m)
		// Restart only when the machine has another usable address.
		if lost := bound.lost(missing, time.Now()); lost && (old.IsLoopback() || !m.Choose(old).IsLoopback()) {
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

// binding detects that the machine has lost the replica's listen address for a while. An address that the
// machine never had may be a floating address that arrives later.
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
