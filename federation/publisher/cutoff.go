package publisher

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"syscall"

	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/source/probe"
)

// unlessCutOff makes the probes of a replica that has lost its own network prove nothing.
//
// Such a replica finds its owner and its leader gone, takes the cluster over, and sees every probe time out. Its tenure is the highest,
// so on its return those results would withdraw the whole cluster everywhere. The last replica of a region looks the same to
// itself, but reaches some endpoint. So a replica that has taken over and hears no other believes a missing answer only after a
// probe of its tenure was answered.
func (p *Publisher) unlessCutOff(once func(context.Context, probe.Target) error) func(context.Context, probe.Target) error {
	var answeredIn atomic.Uint64 // a tenure
	return func(ctx context.Context, t probe.Target) error {
		owned, _ := p.ownership()
		if owned.tenure%tenureStep == 0 {
			return once(ctx, t)
		}
		wasAlone := p.HearsNoReplica()
		err := once(ctx, t)
		switch {
		case probe.HasConnected(err) || errors.Is(err, syscall.ECONNREFUSED):
			if !p.isOwnHost(t.Address) {
				answeredIn.Store(owned.tenure)
			}
		case answeredIn.Load() != owned.tenure && (wasAlone || p.HearsNoReplica()):
			return fmt.Errorf("%w: nothing answers this replica: %w", interfaces.ErrOffline, err)
		}
		return err
	}
}

// isOwnHost reports whether a host:port is on this replica's machine, which it reaches without a network.
func (p *Publisher) isOwnHost(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	own, _, _ := net.SplitHostPort(p.Self.PeerAddress)
	return host == own
}
