// Package exchange asks the region's other replicas, and other regions, for what they keep only in memory: load reports, demand,
// lookups, calls, polls and the errors of health checks. Each feature has its own gRPC service, and merges the answers itself.
//
// [Ask] and [Collect] ask once, when a user or a check wants to know. [Poll] and [Pollers] are for a feature that keeps asking.
package exchange

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/peering/membership"
)

// Source is a replica, or a whole region if Replica is empty. Any replica of a region answers for it.
type Source struct{ Region, Replica string }

// IsRegion reports whether the source is a whole region.
func (s Source) IsRegion() bool { return s.Replica == "" }

// String names the source in a message.
func (s Source) String() string {
	if s.IsRegion() {
		return "region " + s.Region
	}
	return "replica " + s.Replica
}

// Among returns those of a region's replicas that answer for the source. One replica may be known at several addresses.
func (s Source) Among(replicas []catalog.Replica) []catalog.Replica {
	return slices.DeleteFunc(replicas, func(r catalog.Replica) bool { return !s.IsRegion() && r.Name != s.Replica })
}

// Replicas returns a source for each of some replicas, ordered by name.
func Replicas(replicas []catalog.Replica) (sources []Source) {
	for _, r := range membership.Distinct(replicas) {
		sources = append(sources, Source{Region: r.Region, Replica: r.Name})
	}
	return sources
}

// Exchange is the way from one replica to all others.
type Exchange struct {
	Members *membership.Members
	Peers   *membership.Peers
	// Alive reports whether a replica of this region answers heartbeats.
	Alive func(name string) bool
}

// Regions returns a source for each of some regions, except for this one.
func (x *Exchange) Regions(regions []string) (sources []Source) {
	for _, region := range regions {
		if region != x.Members.Self.Region {
			sources = append(sources, Source{Region: region})
		}
	}
	return sources
}

// ErrUnreachable means that a source was not asked, because it does not answer heartbeats.
var ErrUnreachable = errors.New("it is unreachable")

// Call makes one request to a replica of a source.
type Call[T any] func(ctx context.Context, conn *grpc.ClientConn, to Source) (T, error)

// Reply is the answer of a source, or why there is none.
type Reply[T any] struct {
	Source
	Answer T
	Err    error
}

// Ask calls all sources at once, and returns their replies in the same order. Each call has the timeout. A source has time for
// two calls, so that a second replica can answer for a region.
func Ask[T any](ctx context.Context, x *Exchange, sources []Source, timeout time.Duration, call Call[T]) []Reply[T] {
	ctx, cancel := context.WithTimeout(ctx, 2*timeout)
	defer cancel()
	replies := make([]Reply[T], len(sources))
	var asking sync.WaitGroup
	for i, source := range sources {
		reply := &replies[i]
		reply.Source = source
		if !x.isReachable(source) {
			reply.Err = ErrUnreachable
			continue
		}
		try := func(ctx context.Context, conn *grpc.ClientConn) (T, error) { return call(ctx, conn, source) }
		asking.Go(func() {
			reply.Answer, reply.Err = membership.Ask(ctx, x.Peers, source.Among(x.Members.Of(source.Region)), timeout, try)
		})
	}
	asking.Wait()
	return replies
}

func (x *Exchange) isReachable(s Source) bool {
	if s.Region == x.Members.Self.Region {
		return s.IsRegion() || x.Alive(s.Replica)
	}
	return x.Members.Catalog.Conditions().Reach[s.Region] == catalog.Reachable
}

// A replica that collects for its whole region needs more time than one of those that it asks.
const replicaTimeout, regionTimeout = time.Second, 2 * time.Second

// Collect asks the other replicas of this region, and the other ones among some regions. It is for data of which each replica has
// only its own part. A replica that is asked for its region calls Collect in turn, without regions.
func Collect[T any](ctx context.Context, x *Exchange, regions []string, call Call[T]) []Reply[T] {
	var ofRegions []Reply[T]
	var asking sync.WaitGroup
	asking.Go(func() { ofRegions = Ask(ctx, x, x.Regions(regions), regionTimeout, call) })
	ofReplicas := Ask(ctx, x, Replicas(x.Members.Siblings()), replicaTimeout, call)
	asking.Wait()
	return append(ofReplicas, ofRegions...)
}
