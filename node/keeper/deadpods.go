package keeper

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	"google.golang.org/grpc"

	"github.com/federator/federator/internal/api/nodespb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/exchange"
)

// deadPod is one on a dead node.
type deadPod struct {
	cluster string
	address netip.Addr
}

// ListDeadPods implements [nodespb.KeepersServer].
func (k *Keeper) ListDeadPods(ctx context.Context, r *nodespb.ListDeadPodsRequest) (*nodespb.DeadPods, error) {
	if r.WholeRegion {
		return k.askDeadPods(ctx, nil), nil
	}
	return k.ownDeadPods(), nil
}

func (k *Keeper) ownDeadPods() *nodespb.DeadPods {
	list := &nodespb.DeadPods{}
	if k.Cluster != nil {
		for _, address := range k.DeadPods() {
			list.All = append(list.All, &nodespb.DeadPod{Cluster: k.Self.Cluster, Address: address.String()})
		}
	}
	return list
}

// askDeadPods asks this region and the listed ones. The catalog says only that a pod is not ready, and just its own cluster knows why.
func (k *Keeper) askDeadPods(ctx context.Context, regions []string) *nodespb.DeadPods {
	list := k.ownDeadPods()
	ask := func(ctx context.Context, conn *grpc.ClientConn, to exchange.Source) (*nodespb.DeadPods, error) {
		return nodespb.NewKeepersClient(conn).ListDeadPods(ctx, &nodespb.ListDeadPodsRequest{WholeRegion: to.IsRegion()})
	}
	clusters := k.Catalog.Conditions().ClusterRegion
	for _, reply := range exchange.Collect(ctx, k.Exchange, regions, ask) {
		for _, pod := range reply.Answer.GetAll() {
			if clusters[pod.Cluster] == reply.Region { // a region speaks only for its own
				list.All = append(list.All, pod)
			}
		}
	}
	return list
}

// findDeadPods runs until ctx ends. It asks the regions in which a pod has just failed whether its node is dead.
func (k *Keeper) findDeadPods(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-k.hasFailedPods:
		}
		k.mu.Lock()
		var regions []string
		if k.targets != nil {
			regions = slices.Collect(maps.Keys(k.targets.failedIn))
			clear(k.targets.failedIn)
		}
		k.mu.Unlock()
		// The own cluster's answer does not wait for another replica on the dead node.
		k.markDead(k.ownDeadPods())
		k.markDead(k.askDeadPods(ctx, regions))
		wait.For(ctx, serversEvery)
	}
}

func (k *Keeper) markDead(pods *nodespb.DeadPods) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.targets == nil || len(pods.All) == 0 {
		return
	}
	dead := map[deadPod]bool{}
	for _, pod := range pods.All {
		address, _ := netip.ParseAddr(pod.Address) // an invalid one matches no endpoint
		dead[deadPod{pod.Cluster, address}] = true
	}
	k.tellTargets(k.targets.markDead(dead))
}
