package outside

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/outsidepb"
	"github.com/federator/federator/internal/scrape"
	"github.com/federator/federator/peering/exchange"
)

// askTimeout is how long the replicas of a region may take to list their polls.
const askTimeout = 2 * time.Second

// Polls says when the replicas of one region were last polled. A service that was never polled has no entry.
type Polls struct {
	// Last has the time of each service's last poll, and LastLeave that of the last one that was told to leave.
	Last, LastLeave map[catalog.ServiceName]time.Time
	// Complete is true if every running replica of the region has answered.
	Complete bool
}

// Service collects the polls of a region's replicas, and tells other replicas about those of its own.
type Service struct {
	outsidepb.UnimplementedPollsServer
	Server *Server
	*exchange.Exchange
}

// Feature returns the service that the other replicas call, and the state for check.
func (x *Service) Feature() feature.Feature {
	return feature.Feature{
		Register: func(r grpc.ServiceRegistrar) { outsidepb.RegisterPollsServer(r, x) },
		Snapshot: x.Server.snapshot,
	}
}

// ListPolls implements [outsidepb.PollsServer].
func (x *Service) ListPolls(context.Context, *outsidepb.ListPollsRequest) (*outsidepb.PollList, error) {
	return x.Server.list(), nil
}

// PollsOf asks the replicas of a region, unless no service has opted in.
func (x *Service) PollsOf(ctx context.Context, region string) Polls {
	if !anyOptedIn(x.Server.catalog.Conditions()) {
		return Polls{Complete: true}
	}
	polls := Polls{Last: map[catalog.ServiceName]time.Time{}, LastLeave: map[catalog.ServiceName]time.Time{}}
	self := x.Members.Self
	others := slices.DeleteFunc(exchange.Replicas(x.Members.Of(region)), func(s exchange.Source) bool {
		return region == self.Region && (s.Replica == self.Name || !x.Alive(s.Replica))
	})
	polls.Complete = region == self.Region || len(others) > 0
	if region == self.Region {
		polls.add(x.Server.list(), time.Now())
	}
	asked := time.Now() // an earlier time than that of the answers, so that no poll seems more recent than it is
	ask := func(ctx context.Context, conn *grpc.ClientConn, _ exchange.Source) (*outsidepb.PollList, error) {
		return outsidepb.NewPollsClient(conn).ListPolls(ctx, &outsidepb.ListPollsRequest{})
	}
	for _, reply := range exchange.Ask(ctx, x.Exchange, others, askTimeout, ask) {
		polls.Complete = polls.Complete && reply.Err == nil
		polls.add(reply.Answer, asked)
	}
	return polls
}

// PollsOfAll calls pollsOf for all regions at once.
func PollsOfAll(ctx context.Context, regions []string, pollsOf func(context.Context, string) Polls) map[string]Polls {
	answers := make([]Polls, len(regions))
	var asking sync.WaitGroup
	for i, region := range regions {
		asking.Go(func() { answers[i] = pollsOf(ctx, region) })
	}
	asking.Wait()
	polls := map[string]Polls{}
	for i, region := range regions {
		polls[region] = answers[i]
	}
	return polls
}

func anyOptedIn(c *catalog.Conditions) bool {
	for _, policy := range c.Policies.All() {
		if policy.OutsideTraffic != nil {
			return true
		}
	}
	return false
}

// add merges the list of one replica, which may be nil.
func (p *Polls) add(list *outsidepb.PollList, now time.Time) {
	for _, s := range list.GetServices() {
		name, err := catalog.ParseServiceName(s.GetService())
		if err != nil {
			continue
		}
		keepLatest := func(times map[catalog.ServiceName]time.Time, age *durationpb.Duration) {
			if at := now.Add(-max(0, age.AsDuration())); age != nil && at.After(times[name]) {
				times[name] = at
			}
		}
		keepLatest(p.Last, s.GetSincePoll())
		keepLatest(p.LastLeave, s.GetSinceLeave())
	}
}

func (s *Server) list() *outsidepb.PollList {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgetOptedOut()
	list := &outsidepb.PollList{}
	for name, p := range s.services {
		entry := &outsidepb.ServicePolls{Service: name.String(), SincePoll: durationpb.New(time.Since(p.lastPoll))}
		if !p.lastLeave.IsZero() {
			entry.SinceLeave = durationpb.New(time.Since(p.lastLeave))
		}
		list.Services = append(list.Services, entry)
	}
	return list
}

// Collector exports the number of polls.
func (s *Server) Collector() prometheus.Collector {
	var descs scrape.Descs
	polls := descs.NewDesc("federator_outside_polls_total",
		"Polls of a DNS provider or a CDN for a service with outsideTraffic, by the answer: serve, leave or unknown.",
		[]string{"service", "answer"})
	return descs.Collector(func(out chan<- prometheus.Metric) {
		var metrics []prometheus.Metric
		s.mu.Lock()
		s.forgetOptedOut()
		for name, p := range s.services {
			for _, a := range []answer{serve, leave, unknown} {
				metrics = append(metrics, prometheus.MustNewConstMetric(polls, prometheus.CounterValue, float64(p.counts[a]), name.String(), string(a)))
			}
		}
		s.mu.Unlock()
		for _, m := range metrics {
			out <- m
		}
	})
}
