package inpod

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube/pod"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/replica"
)

// With [pod.BySharedLoadBalancer], one load balancer serves all replicas of a cluster, each at its own TCP port.

// behindSharedBalancer returns the addresses of a replica at a port of the shared load balancer.
func behindSharedBalancer(host, port string) replica.Advertise {
	return replica.Advertise{Peer: pod.HostPort(host, port), Gossip: pod.HostPort(host, gossip.TCPOnlyPort)}
}

// findSharedAddresses determines the addresses that are not configured. lookup may end before ctx: an
// existing member then keeps its previous addresses.
func (r *runner) findSharedAddresses(ctx, lookup context.Context) error {
	a := &r.Config.Advertise
	host, port, _ := net.SplitHostPort(a.Peer)
	if a.Peer == "" {
		var err error
		if host, port, err = r.Pod.SharedAddress(lookup, r.setWaitingFor); err != nil {
			if ctx.Err() == nil {
				r.Log.Warn("could not determine the address of this pod; other clusters keep using its previous address", "waitingFor", r.waitingFor())
			}
			return ctx.Err() // nil if only the lookup has failed
		}
	}
	found := behindSharedBalancer(host, port)
	setIfEmpty(&a.Peer, found.Peer)
	setIfEmpty(&a.Gossip, found.Gossip)
	return nil
}

// changedSharedAddresses returns the pod's addresses at the shared load balancer, or none if they are unchanged or unknown.
func (r *runner) changedSharedAddresses(ctx context.Context, advertised replica.Advertise) replica.Advertise {
	current, _, _ := net.SplitHostPort(advertised.Peer)
	host, port, missing := r.Pod.LookUpSharedAddress(ctx, current)
	if found := behindSharedBalancer(host, port); missing == "" && found.Peer != advertised.Peer {
		return found
	}
	return replica.Advertise{}
}

// awaitTurn delays a change of address in proportion to the pod's ordinal. All replicas see the new address of the shared load
// balancer at once, and the region would lose its quorum if they restarted together.
func (r *runner) awaitTurn(ctx context.Context) bool {
	_, ordinal, _ := r.Pod.Self.Ordinal() // serve has checked the name
	return wait.For(ctx, time.Duration(ordinal)*3*r.pollInterval())
}

func (r *runner) pollInterval() time.Duration { return cmp.Or(r.Pod.Every, 2*time.Second) }

// keepEndpoint maintains the pod's EndpointSlice of the shared load balancer until ctx ends.
func (r *runner) keepEndpoint(ctx context.Context) error {
	_, listen, _ := net.SplitHostPort(r.Config.Listen.Peer)
	port, err := strconv.ParseUint(cmp.Or(listen, r.Ports.Peer), 10, 16)
	if err != nil {
		return err
	}
	publish := func() error {
		short, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		return r.Pod.PublishEndpoint(short, int32(port))
	}
	for {
		const action = "update the load balancer's endpoint, so other clusters may not reach this replica"
		_ = wait.Retry(ctx, r.Log, action, wait.AnyError, publish) // it fails only when ctx ends
		if !wait.For(ctx, 10*r.pollInterval()) {
			return nil
		}
	}
}

// inClusterAddress returns where the other pods of the cluster reach this one, if they must not depend on its
// advertised address. Otherwise it returns "".
func (r *runner) inClusterAddress() string {
	if r.Expose != pod.BySharedLoadBalancer {
		return ""
	}
	// Advertise.Siblings is the pattern of all pods' addresses, in which SiblingName stands for a pod's name.
	return strings.ReplaceAll(r.Config.Advertise.Siblings, membership.SiblingName, r.Pod.Self.Name)
}

// withFirstAddress returns a join token that leads to the given address before its own. Many load
// balancers cannot be reached from the cluster that is behind them.
func withFirstAddress(text, address string) (string, error) {
	if address == "" {
		return text, nil
	}
	t, err := token.Parse(text)
	if err != nil {
		return "", err
	}
	t.Addresses = slices.Insert(t.Addresses, 0, address)
	t.Addresses = t.Addresses[:min(len(t.Addresses), token.MaxAddresses)]
	return t.Encode()
}
