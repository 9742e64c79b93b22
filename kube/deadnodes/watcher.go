package deadnodes

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/source/probe"
)

// roundTime is the interval of the rounds, and the timeout of their probes.
const roundTime = 400 * time.Millisecond

// Watcher probes the nodes of a cluster. It is safe for concurrent use.
type Watcher struct {
	networks []netip.Prefix
	once     func(context.Context, probe.Target) error
	log      *slog.Logger

	mu        sync.Mutex
	detector  detector
	withdrawn Snapshot
}

// New returns a watcher that calls once for each probe, and only for addresses in networks.
func New(networks []netip.Prefix, once func(context.Context, probe.Target) error, log *slog.Logger) *Watcher {
	return &Watcher{networks: networks, once: once, log: log, detector: newDetector(), withdrawn: Snapshot{}}
}

// Pod is a ready endpoint of a service.
type Pod struct {
	Endpoint *catalog.Endpoint
	Port     uint16 // any number will do, because a refusal is an answer
	Node     Node
}

// Withdraw replaces the known pods of a service, and changes the health of those on dead nodes. set is nil if the service is gone.
//
// A withdrawal never empties a service. If it takes the cluster's last healthy pods, they become draining instead of unhealthy, so
// that they still serve the clients that have no other endpoint. A headless service has no such last resort, and keeps them.
func (w *Watcher) Withdraw(service catalog.ServiceName, set *catalog.EndpointSet, pods []Pod) {
	w.mu.Lock()
	defer w.mu.Unlock()
	location := Location{}
	for i := range pods {
		pod := &pods[i]
		if !w.mayProbe(pod.Node.Kubelet.Addr()) {
			pod.Node.Kubelet = netip.AddrPort{}
		}
		if _, found := location[pod.Node]; !found && w.mayProbe(pod.Endpoint.Address) {
			location[pod.Node] = netip.AddrPortFrom(pod.Endpoint.Address, pod.Port)
		}
	}
	w.detector.locate(service, location)
	delete(w.withdrawn, service)
	lost := slices.DeleteFunc(pods, func(p Pod) bool {
		_, isWatched := location[p.Node]
		return !isWatched || !w.detector.nodes[p.Node].isDead()
	})
	if len(lost) == 0 {
		return
	}
	mark := func(health catalog.Health) {
		for _, pod := range lost {
			pod.Endpoint.Health = health
		}
	}
	mark(catalog.Unhealthy)
	switch {
	case slices.ContainsFunc(set.Endpoints, func(e catalog.Endpoint) bool { return e.Health == catalog.Healthy }):
	case set.Headless:
		mark(catalog.Healthy)
		return
	default:
		mark(catalog.Draining)
	}
	w.withdrawn[service] = lost
}

func (w *Watcher) mayProbe(a netip.Addr) bool {
	return slices.ContainsFunc(w.networks, func(network netip.Prefix) bool { return network.Contains(a) })
}

// Run probes until ctx ends. It calls changed for each service for which [Watcher.Withdraw] must be called again.
func (w *Watcher) Run(ctx context.Context, changed func(catalog.ServiceName)) {
	for ctx.Err() == nil {
		began := time.Now()
		w.mu.Lock()
		sample, suspects := w.detector.plan()
		w.mu.Unlock()
		addresses := lists.FlatMap(slices.Concat(sample, suspects), func(v visit) []netip.AddrPort { return v.addresses })
		results := probe.Round(ctx, roundTime, addresses, w.connect)
		if ctx.Err() == nil && !slices.ContainsFunc(slices.Collect(maps.Values(results)), probe.IsInconclusive) {
			answers := func(a netip.AddrPort) bool { return results[a] == nil || errors.Is(results[a], syscall.ECONNREFUSED) }
			w.record(sample, suspects, answers, changed)
		}
		wait.For(ctx, roundTime-time.Since(began))
	}
}

func (w *Watcher) connect(ctx context.Context, address netip.AddrPort) error {
	return w.once(ctx, probe.Target{Address: address.String(), Check: catalog.Check{Kind: catalog.CheckTCP, Timeout: roundTime}})
}

func (w *Watcher) record(sample, suspects []visit, answers func(netip.AddrPort) bool, changed func(catalog.ServiceName)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range w.detector.record(sample, suspects, answers) {
		if n.isDead() {
			w.log.Warn("a node does not answer; withdrawing its endpoints", "node", n.Name)
		} else {
			w.log.Info("a node answers again", "node", n.Name)
		}
		for service := range n.pods {
			changed(service)
		}
	}
}

// Withdraws reports whether a service has pods on dead nodes. w may be nil.
func (w *Watcher) Withdraws(service catalog.ServiceName) bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.withdrawn[service]) > 0
}
