package keeper

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/nodespb"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/peering/exchange"
	"github.com/federator/federator/peering/rpc"
)

const (
	// tryWithin is how long a replica waits for its daemons, and askTimeout how long for another replica.
	tryWithin  = 2 * time.Second
	askTimeout = 2500 * time.Millisecond
	// maxTrials limits the callers that one replica lets try, and standbysTried the standbys that each tries in a region.
	maxTrials     = 200
	standbysTried = 2
)

// TryStandbys lets pods that call a scope connect to where they would be sent without it, and returns those that cannot. It asks this
// region, and the listed ones.
func (k *Keeper) TryStandbys(ctx context.Context, scope catalog.Scope, regions []string) []*nodespb.Failure {
	var own []*nodespb.Failure
	var trying sync.WaitGroup
	trying.Go(func() { own = k.try(ctx, scope) })
	ask := func(ctx context.Context, conn *grpc.ClientConn, to exchange.Source) (*nodespb.TryResponse, error) {
		r := &nodespb.TryRequest{Region: scope.Region, Zone: scope.Zone, Cluster: scope.Cluster, WholeRegion: to.IsRegion()}
		if scope.Service != (catalog.ServiceName{}) {
			r.Service = scope.Service.String()
		}
		return nodespb.NewKeepersClient(conn).Try(ctx, r)
	}
	sources := slices.Concat(exchange.Replicas(k.Exchange.Members.Siblings()), k.Exchange.Regions(regions))
	var failures []*nodespb.Failure
	for _, reply := range exchange.Ask(ctx, k.Exchange, sources, askTimeout, ask) {
		failures = append(failures, reply.Answer.GetFailures()...) // without an answer, the ledger still follows the callers
	}
	trying.Wait()
	return append(own, failures...)
}

// Try implements [nodespb.KeepersServer]. Only a trusted region may learn who calls.
func (k *Keeper) Try(ctx context.Context, r *nodespb.TryRequest) (*nodespb.TryResponse, error) {
	if peer, _ := rpc.PeerID(ctx); !k.Catalog.Trusts(peer.Region) {
		return nil, status.Errorf(codes.PermissionDenied, "it does not trust region %s", peer.Region)
	}
	scope := catalog.Scope{Region: r.Region, Zone: r.Zone, Cluster: r.Cluster}
	scope.Service, _ = catalog.ParseServiceName(r.Service) // it is empty for all services
	if r.WholeRegion {
		return &nodespb.TryResponse{Failures: k.TryStandbys(ctx, scope, nil)}, nil
	}
	return &nodespb.TryResponse{Failures: k.try(ctx, scope)}, nil
}

// trial is one workload on one node, which tries the standbys of one port in one region. It fails if it reaches none.
type trial struct {
	node, workload string
	service        catalog.ServiceName
	port           uint16
	region         string
}

// try asks this replica's daemons.
func (k *Keeper) try(ctx context.Context, scope catalog.Scope) (failures []*nodespb.Failure) {
	results := make(chan *nodespb.Attempt, maxTrials*standbysTried)
	trials, pods := k.startTrials(scope, results)
	defer func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		maps.DeleteFunc(k.attempts, func(id uint64, _ chan<- *nodespb.Attempt) bool { return trials[id].node != "" })
	}()
	ctx, cancel := context.WithTimeout(ctx, tryWithin)
	defer cancel()
	failed := map[trial]*nodespb.Attempt{}
	connected := map[trial]bool{}
	for pending := len(trials); pending > 0 && ctx.Err() == nil; pending-- {
		select {
		case <-ctx.Done():
		case a := <-results:
			switch a.Result {
			case nodespb.AttemptResult_ATTEMPT_RESULT_CONNECTED:
				connected[trials[a.Id]] = true
			case nodespb.AttemptResult_ATTEMPT_RESULT_TIMED_OUT, nodespb.AttemptResult_ATTEMPT_RESULT_REJECTED:
				failed[trials[a.Id]] = a
			}
		}
	}
	for t, a := range failed {
		if !connected[t] {
			failures = append(failures, &nodespb.Failure{Service: t.service.String(), Pod: pods[t], To: a.To, Region: t.region, Result: a.Result})
		}
	}
	slices.SortFunc(failures, func(a, b *nodespb.Failure) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Pod, b.Pod))
	})
	return failures
}

// startTrials returns the trial of each attempt, and the pod of each trial.
func (k *Keeper) startTrials(scope catalog.Scope, results chan<- *nodespb.Attempt) (trials map[uint64]trial, pods map[trial]string) {
	trials = map[uint64]trial{}
	pods = map[trial]string{}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.targets == nil {
		return nil, nil
	}
	standbys := map[trial]map[string][]netip.AddrPort{} // by service and port, and then by region
	for name, n := range k.nodes {
		for _, f := range n.flows.GetAll() {
			to, _ := netip.ParseAddrPort(f.To)
			from, _ := netip.ParseAddr(f.From)
			for _, u := range k.targets.byAddress[to] {
				if !scope.Concerns(u.Service) || !scope.Contains(u.Region, u.Cluster, u.Zone) || k.Cluster.NodeOf(from) != name {
					continue
				}
				port := trial{service: u.Service, port: u.Port}
				if standbys[port] == nil {
					standbys[port] = k.standbysOf(u, scope)
				}
				for region, addresses := range standbys[port] {
					t := trial{name, f.Workload, u.Service, u.Port, region}
					if pods[t] != "" || len(pods) >= maxTrials {
						continue
					}
					pods[t] = f.Pod
					ofFamily := slices.DeleteFunc(slices.Clone(addresses), func(a netip.AddrPort) bool { return a.Addr().Is4() != from.Is4() })
					for _, address := range ofFamily[:min(len(ofFamily), standbysTried)] {
						k.lastAttempt++
						k.attempts[k.lastAttempt] = results
						trials[k.lastAttempt] = t
						next := n.tell()
						next.Attempts = append(next.Attempts, &nodespb.Attempt{Id: k.lastAttempt, From: f.From, To: address.String()})
					}
				}
			}
		}
	}
	return trials, pods
}

// standbysOf returns the addresses to which the cluster's pods would be sent for a port without a scope, by region.
func (k *Keeper) standbysOf(u use, scope catalog.Scope) map[string][]netip.AddrPort {
	byRegion := map[string][]netip.AddrPort{}
	s := k.Catalog.Service(u.Service)
	if s == nil {
		return byRegion
	}
	without := *k.Catalog.Conditions()
	without.Drills = []catalog.DrillInForce{{Scope: scope, Share: locality.Unit, Forced: true}}
	for _, p := range locality.Resolve(locality.Input{Service: s, Conditions: &without, Port: u.Port}).Priorities {
		for _, l := range p.Localities {
			for i := range l.Endpoints {
				if e := &l.Endpoints[i]; l.Weight > 0 && e.Weight > 0 && !scope.Contains(l.Region, e.Cluster, l.Zone) {
					byRegion[l.Region] = e.AppendTargets(byRegion[l.Region], 1)
				}
			}
		}
	}
	return byRegion
}
