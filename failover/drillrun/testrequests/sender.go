// Package testrequests sends the harmless requests that policies name, so that a drill has calls to judge where no client reports any.
//
// A request goes where that of a plain client would: to the clusterset IP in a Kubernetes cluster, and elsewhere to an endpoint
// of the resolution. The author of a policy chooses only the port of its own service, and the path. No redirect is followed, and
// no part of a response is kept, except for its status.
package testrequests

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/internal/wait"
)

const (
	// Rate is how many requests a second a region sends to one service, unless that would exceed maxRate for all together.
	Rate     = 4
	maxRate  = 200
	interval = time.Second / Rate
	// MaxServices is how many services get requests at one time.
	MaxServices = 200
	// keptFor is how long a result waits to be read.
	keptFor = 30 * time.Second
)

// Sender sends the requests of one region. It runs on the leader.
type Sender struct {
	catalog *catalog.Catalog
	// clustersetIPs returns the addresses of a service in the replica's Kubernetes cluster, if it has one.
	clustersetIPs func(catalog.ServiceName) []netip.Addr
	changed       chan struct{}

	mu       sync.Mutex
	services []catalog.ServiceName
	results  []result // in the order in which they have ended
}

type result struct {
	ended  time.Time
	sample calljudge.Sample
}

// NewSender returns a sender, which does nothing until it runs and has services.
func NewSender(c *catalog.Catalog, clustersetIPs func(catalog.ServiceName) []netip.Addr) *Sender {
	return &Sender{catalog: c, clustersetIPs: clustersetIPs, changed: make(chan struct{}, 1)}
}

// SendTo replaces the services that get requests.
func (s *Sender) SendTo(services []catalog.ServiceName) {
	services = slices.Compact(slices.SortedFunc(slices.Values(services), catalog.ServiceName.Compare))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.services = services[:min(len(services), MaxServices)]
	if len(services) == 0 {
		s.results = nil
		return
	}
	wait.Wake(s.changed)
}

// Run sends requests until ctx ends. It never waits for a response before it sends the next request.
func (s *Sender) Run(ctx context.Context) {
	var sending sync.WaitGroup
	defer sending.Wait()
	defer s.SendTo(nil)
	for turn := 0; ctx.Err() == nil; turn++ {
		s.mu.Lock()
		services := s.services
		s.mu.Unlock()
		if len(services) == 0 {
			select {
			case <-s.changed:
			case <-ctx.Done():
			}
			continue
		}
		name := services[turn%len(services)]
		sending.Go(func() {
			if sample, counts := s.call(ctx, name); counts && ctx.Err() == nil {
				s.record(sample)
			}
		})
		wait.For(ctx, max(interval/time.Duration(len(services)), time.Second/maxRate))
	}
}

func (s *Sender) record(sample calljudge.Sample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for len(s.results) > 0 && now.Sub(s.results[0].ended) > keptFor {
		s.results = s.results[1:]
	}
	s.results = append(s.results, result{now, sample})
}

// Samples returns one for each request that has ended in a period.
func (s *Sender) Samples(since, until time.Time) (samples []calljudge.Sample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.results {
		if !r.ended.Before(since) && r.ended.Before(until) {
			samples = append(samples, r.sample)
		}
	}
	return samples
}
