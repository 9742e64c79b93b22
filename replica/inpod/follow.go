package inpod

import (
	"cmp"
	"context"
	"net"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube/pod"
	"github.com/federator/federator/replica"
)

// follow watches the addresses of the pod's load balancers, and passes changes to the replica. The replica
// may have started before they had an address, and a recreated load balancer gets a new one.
func (r *runner) follow(ctx context.Context, moved chan<- replica.Advertise) error {
	advertised := r.Config.Advertise // an address is "" while it is unknown
	var previous replica.Advertise
	for wait.For(ctx, 10*r.pollInterval()) { // 20 s by default
		changed := r.changedAddresses(ctx, advertised)
		if changed == (replica.Advertise{}) || changed != previous { // two polls in a row must see the same change
			previous = changed
			continue
		}
		if r.Expose == pod.BySharedLoadBalancer && !r.awaitTurn(ctx) { // all replicas move then, and must not restart together
			break
		}
		select {
		case moved <- changed:
			advertised.Peer = cmp.Or(changed.Peer, advertised.Peer)
			advertised.Gossip = cmp.Or(changed.Gossip, advertised.Gossip)
		case <-ctx.Done():
		}
	}
	return nil
}

// changedAddresses returns those addresses of the pod's load balancers that differ from the advertised ones.
func (r *runner) changedAddresses(ctx context.Context, advertised replica.Advertise) (changed replica.Advertise) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if r.Expose == pod.BySharedLoadBalancer {
		return r.changedSharedAddresses(ctx, advertised)
	}
	peer, _, _ := net.SplitHostPort(advertised.Peer)
	gossip, _, _ := net.SplitHostPort(advertised.Gossip)
	peer, gossip = r.Pod.Moved(ctx, peer, gossip) // "" for an address that has not changed
	if peer != "" {
		changed.Peer = pod.HostPort(peer, r.Ports.Peer)
	}
	if gossip != "" {
		changed.Gossip = pod.HostPort(gossip, r.Ports.Gossip)
	}
	return changed
}
