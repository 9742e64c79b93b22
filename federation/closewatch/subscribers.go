package closewatch

import (
	"context"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/locality/follow"
)

// subscribed has the services that send the traffic of this region's clients to each other region.
type subscribed map[string]map[catalog.ServiceName]bool

// followSubscribers keeps the regions in use that kube-proxy and xDS clients are sent to. Unlike DNS clients, those do not ask.
func (w *Watcher) followSubscribers(ctx context.Context) {
	for wait.Poll(ctx, sampleEvery) {
		if w.HasSubscribers() {
			w.useSubscribed(ctx)
		}
	}
}

// useSubscribed returns when there are no subscribers any more.
func (w *Watcher) useSubscribed(ctx context.Context) {
	changes := w.Catalog.Watch()
	defer changes.Close()
	var using subscribed
	follower := follow.New(w.Catalog, locality.Equivalent)
	for {
		changed, all := follower.Take(changes.Take())
		latest := w.Catalog.Conditions()
		if all {
			using, changed = subscribed{}, nil
			for _, s := range w.Catalog.Services() {
				using.add(s, latest)
			}
		}
		for _, name := range changed {
			for _, services := range using {
				delete(services, name)
			}
			if s := w.Catalog.Service(name); s != nil {
				using.add(s, latest)
			}
		}
		for region, services := range using {
			used := 0
			for name := range services { // any few
				w.Region(region).Use(name)
				if used++; used == samples {
					break
				}
			}
		}
		if !wait.Poll(ctx, sampleEvery) || !w.HasSubscribers() {
			return
		}
	}
}

func (using subscribed) add(s *catalog.Service, c *catalog.Conditions) {
	if len(s.Versions) == 0 && (len(s.Backends) == 0 || s.Backends[0].Region == s.Backends[len(s.Backends)-1].Region) {
		return // it runs in one region, so it cannot take a detour
	}
	res := locality.Resolve(locality.Input{Service: s, Conditions: c})
	for _, region := range res.RemoteRegions() {
		if using[region] == nil {
			using[region] = map[catalog.ServiceName]bool{}
		}
		using[region][s.Name] = true
	}
}
