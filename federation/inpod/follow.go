package inpod

import (
	"cmp"
	"context"
	"net"

	"github.com/federator/federator/federation"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube/pod"
)

// follow watches the addresses of the pod's load balancers, and passes changes to the replica. The replica
// may have started before they had an address, and a recreated load balancer gets a new one.
func (r *runner) follow(ctx context.Context, moved chan<- federation.Advertise) error {
	at := r.Config.Advertise // an address is "" while it is unknown
	var seen federation.Advertise
	for wait.For(ctx, 10*r.pollInterval()) {
		now := r.changedAddresses(ctx, at)
		if last := seen; now == (federation.Advertise{}) || now != last { // act only on a change that two consecutive polls have seen
			seen = now
			continue
		}
		if r.Expose == pod.BySharedLoadBalancer && !r.awaitTurn(ctx) {
			break
		}
		select {
		case moved <- now:
			at.Peer, at.Gossip = cmp.Or(now.Peer, at.Peer), cmp.Or(now.Gossip, at.Gossip)
		case <-ctx.Done():
		}
	}
	return nil
}

// changedAddresses returns those addresses of the pod's load balancers that differ from at.
func (r *runner) changedAddresses(ctx context.Context, at federation.Advertise) (changed federation.Advertise) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if r.Expose == pod.BySharedLoadBalancer {
		return r.lookShared(ctx, at)
	}
	peer, _, _ := net.SplitHostPort(at.Peer)
	gossip, _, _ := net.SplitHostPort(at.Gossip)
	peer, gossip = r.Pod.Moved(ctx, peer, gossip)
	if peer != "" {
		changed.Peer = pod.HostPort(peer, r.Ports.Peer)
	}
	if gossip != "" {
		changed.Gossip = pod.HostPort(gossip, r.Ports.Gossip)
	}
	return changed
}
