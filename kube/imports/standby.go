package imports

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
)

// The Lease is without a working holder for a few seconds after a replica stops, and for 15 after a crash. A pod that is
// deleted meanwhile would stay in its import. So the other replicas stand by: shortly after a change of the cluster's own
// pods they look at the import, and write its slices if it is broken. That is as safe as a write of a former holder, and
// the next holder corrects the shares.
const (
	// standbyDelay is the holder's head start.
	standbyDelay = 300 * time.Millisecond
	// repairsPerSecond limits the writes of a replica that stands by.
	repairsPerSecond = 20
)

// standby holds the services whose local pods have changed.
type standby struct {
	wake chan struct{}

	mu      sync.Mutex
	changed map[catalog.ServiceName]struct{}
}

func (s *standby) add(name catalog.ServiceName) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed[name] = struct{}{}
	wait.Wake(s.wake)
}

func (s *standby) take() map[catalog.ServiceName]struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed := s.changed
	s.changed = map[catalog.ServiceName]struct{}{}
	return changed
}

// standBy repairs broken imports while this replica does not hold the Lease, until ctx ends.
func (w *Writer) standBy(ctx context.Context) {
	limit := rate.NewLimiter(repairsPerSecond, 1)
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.standby.wake:
		}
		changed := w.standby.take()
		if !wait.For(ctx, standbyDelay) {
			return
		}
		for name := range changed {
			if w.Leading() || !w.cfg.May() {
				break
			}
			if err := w.repair(ctx, name, limit); apierrors.IsConflict(err) || isUnavailable(err) {
				w.standby.add(name)
			}
		}
	}
}

// repair makes the writes to the slices of a broken import or kept name, and those to its derived Service that they depend on.
func (w *Writer) repair(ctx context.Context, name catalog.ServiceName, limit *rate.Limiter) error {
	in, _ := w.input(newLeadership(w.own), name, knowledgeAge)
	hasClients := in.Facts.Import != nil && len(in.Facts.Import.Spec.IPs) > 0
	needsRepair := hasClients && in.isBroken() || in.isKeptNameBroken()
	if !needsRepair {
		return nil
	}
	for _, write := range Make(in).Writes {
		kind := kindOfObject(write.Object)
		if kind == kindKeptService {
			continue // only the holder of the Lease takes a name over or gives it back
		}
		if kind != kindSlice && (kind != kindService || write.Verb != Update) {
			break
		}
		if err := limit.Wait(ctx); err != nil {
			return err
		}
		if err := w.send(ctx, name, &write); err != nil {
			return err
		}
	}
	return nil
}

// isBroken reports whether the slices list no ready endpoint, or list as ready a local one that is gone or must not serve.
// Neither depends on shares or ramps, on which replicas may disagree. It is false unless the local endpoints are pods, because
// this replica's data of any others may be old.
func (in *Input) isBroken() bool {
	if in.Service == nil || !in.knowsOwnPods {
		return false
	}
	own := slices.DeleteFunc(slices.Clone(locality.AllBackends(in.Service)), func(b catalog.Backend) bool { return b.Set.Cluster != in.Cluster })
	if len(own) == 0 || slices.ContainsFunc(own, func(b catalog.Backend) bool { return b.Set.Source != kubenames.Origin }) {
		return false
	}
	open := map[netip.Addr]bool{}
	for _, b := range own {
		for i, e := range b.Set.Endpoints {
			open[e.Address] = open[e.Address] || !b.Closed(i)
		}
	}
	isClosed := func(e discoveryv1.Endpoint) bool { return value(e.Conditions.Ready) && !open[addressOf(&e)] }
	listsClosed := func(s *discoveryv1.EndpointSlice) bool {
		return s.Labels[mcsv1beta1.LabelSourceCluster] == labelValue(in.Cluster) && slices.ContainsFunc(s.Endpoints, isClosed)
	}
	return !slices.ContainsFunc(in.Facts.Slices, listsReady) || slices.ContainsFunc(in.Facts.Slices, listsClosed)
}

func listsReady(s *discoveryv1.EndpointSlice) bool {
	return slices.ContainsFunc(s.Endpoints, func(e discoveryv1.Endpoint) bool { return value(e.Conditions.Ready) })
}
