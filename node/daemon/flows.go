package daemon

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/internal/api/nodespb"
	"github.com/federator/federator/machine/conntrack"
)

const (
	// A connection stays in conntrack for two minutes after its end, so a look every 90 s misses none. The pause between two looks
	// is a multiple of their cost, which limits that to 0.2 % of a core at rest, and to 10 % while a drill waits for them.
	minRest      = 10 * time.Second
	maxRest      = 90 * time.Second
	restFactor   = 500
	minUrgent    = time.Second
	maxUrgent    = 5 * time.Second
	urgentFactor = 10
	// flowsLast is how long a pod's calls to a target are reported after the last one.
	flowsLast = time.Hour
	// maxFlows limits the pairs of a pod and a target.
	maxFlows = 10_000
)

// flows follows the connections from the node's pods to targets. It does no I/O, and reads no clock.
type flows struct {
	all map[flowKey]*flow
	// known has the entries of the previous look, which was at looked, and whether each had been accepted.
	known  map[uint32]bool
	looked time.Time
	// isFull is true if the last look has left some out.
	isFull bool
}

// flowKey has no address for the node itself, and for the callers from outside that it translates.
type flowKey struct {
	from netip.Addr
	to   netip.AddrPort
}

type flow struct {
	pod                      pod
	open, unanswered, opened uint32
	perSecond                float64
	isSteady                 bool
	lastNew, lastAccepted    time.Time
}

// reportFlows runs until ctx ends.
func (d *daemon) reportFlows(ctx context.Context) {
	f := &flows{all: map[flowKey]*flow{}}
	if !cache.WaitForCacheSync(ctx.Done(), d.pods.informer.HasSynced) {
		return
	}
	for cost := time.Duration(0); d.targets.awaitLook(ctx, cost); {
		if isConnected, _ := d.targets.status(); isConnected {
			before := cpuTime()
			d.report(&nodespb.Report{Flows: d.look(f)})
			cost = cpuTime() - before
		}
	}
}

// cpuTime returns what the process has used. On a busy node a look takes much longer than it costs.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func (d *daemon) look(f *flows) *nodespb.Flows {
	pods := d.pods.all()
	own := nodeAddresses()
	now := time.Now()
	entries, err := conntrack.List(d.targets.has)
	if err != nil {
		return &nodespb.Flows{Problem: err.Error()}
	}
	f.note(entries, pods, own, now)
	out := f.report(now)
	if err := d.rescuer.Err(); err != nil {
		out.RescueProblem = err.Error()
	}
	for _, address := range own {
		out.NodeAddresses = append(out.NodeAddresses, address.String())
	}
	for address, p := range pods {
		if p.isGateway {
			out.GatewayAddresses = append(out.GatewayAddresses, address.String())
		} else if !p.hasSidecar { // its server then sees the sidecar's connections, which say what its reports do
			out.PodAddresses = append(out.PodAddresses, address.String())
		}
	}
	return out
}

// callerOf returns who has made a connection. isReported is false if another node or a sidecar reports it, or if it is a probe.
func callerOf(e conntrack.Entry, pods map[netip.Addr]pod, own []netip.Addr) (from netip.Addr, p pod, isReported bool) {
	if p, isPod := pods[e.Client.Addr()]; isPod && !p.hasHostNetwork {
		return e.Client.Addr(), p, !p.hasSidecar && !p.isGateway
	}
	_, isToOwnPod := pods[e.Server.Addr()]
	isTranslated := e.Dialed != e.Server
	return netip.Addr{}, pod{}, isTranslated || slices.Contains(own, e.Client.Addr()) && !isToOwnPod
}

// note takes the entries that lead to targets.
func (f *flows) note(entries []conntrack.Entry, pods map[netip.Addr]pod, own []netip.Addr, now time.Time) {
	for _, one := range f.all {
		one.open = 0
		one.unanswered = 0
		one.opened = 0
	}
	known := make(map[uint32]bool, len(entries))
	f.isFull = false
	for _, e := range entries {
		from, p, isReported := callerOf(e, pods, own)
		key := flowKey{from, e.Server}
		one := f.all[key]
		if one == nil && isReported && len(f.all) >= maxFlows {
			f.isFull = true
		}
		if !isReported || one == nil && f.isFull {
			continue
		}
		if one == nil || one.pod.uid != p.uid {
			one = &flow{}
			f.all[key] = one
		}
		one.pod = p
		wasAccepted, wasKnown := f.known[e.ID]
		known[e.ID] = e.IsAccepted
		switch {
		case !wasKnown:
			one.opened++
		case !e.IsAnswered:
			one.unanswered++
		}
		if e.IsAccepted && !wasAccepted {
			one.lastAccepted = now
		}
		if e.IsEstablished && p.ended.IsZero() {
			one.open++
		}
	}
	period := min(now.Sub(f.looked), 2*time.Minute) // the first look has what conntrack still remembers
	for _, one := range f.all {
		if one.opened > 0 {
			one.isSteady = one.lastNew.Equal(f.looked) && !f.looked.IsZero()
			one.perSecond = float64(one.opened) / period.Seconds()
			one.lastNew = now
		}
	}
	maps.DeleteFunc(f.all, func(_ flowKey, one *flow) bool {
		isGoneForGood := !one.pod.ended.IsZero() && !one.pod.hasOwner
		return one.open == 0 && now.Sub(one.lastNew) > flowsLast || isGoneForGood
	})
	for key, one := range f.all {
		if p := pods[key.from]; p.uid == one.pod.uid {
			one.pod = p
		} else if one.pod.ended.IsZero() { // another pod has its address
			one.pod.ended = now
		}
	}
	f.known = known
	f.looked = now
}

func (f *flows) report(now time.Time) *nodespb.Flows {
	out := &nodespb.Flows{}
	if f.isFull {
		out.Problem = "its pods call more endpoints than the daemon can follow"
	}
	for key, one := range f.all {
		next := &nodespb.Flow{
			Pod:          one.pod.name,
			Workload:     one.pod.workload,
			To:           key.to.String(),
			Open:         one.open,
			Unanswered:   one.unanswered,
			NewPerSecond: one.perSecond,
			IsSteady:     one.isSteady,
			SinceNew:     durationpb.New(now.Sub(one.lastNew)),
		}
		if key.from.IsValid() {
			next.From = key.from.String()
		}
		if !one.lastAccepted.IsZero() {
			next.SinceAccepted = durationpb.New(now.Sub(one.lastAccepted))
		}
		out.All = append(out.All, next)
	}
	return out
}
