//go:build e2e && !race

package ui

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/replica/ui"
)

// realRegions is the number of regions that run. Forty agents would starve a small machine, so the other regions are
// copies, which are added to the streams between the agent and the page's server. Problems, traffic, drills, rollouts
// and keys stay those of the real regions.
const realRegions = 10

// original returns the index of the real region that the nth region copies, and how many copies of it come before.
// The home region has no copies.
func original(n int) (index, generation int) {
	if n == 0 {
		return 0, 0
	}
	return 1 + (n-1)%(realRegions-1), (n - 1) / (realRegions - 1)
}

// withCopies returns the items, and a copy of each for every copy of its region. move gives a copy its region.
func withCopies[T proto.Message](items []T, regionOf func(T) string, move func(item T, from, to string)) []T {
	all := slices.Clone(items)
	for n := realRegions; n < len(regionNames); n++ {
		index, _ := original(n)
		for _, item := range items {
			if regionOf(item) == regionNames[index] {
				copied := proto.CloneOf(item)
				move(copied, regionNames[index], regionNames[n])
				all = append(all, copied)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b T) int { return cmp.Compare(regionOf(a), regionOf(b)) })
	return all
}

// copyFlows sends the clients of a copy to the copies of its own generation, where those exist.
func copyFlows(flows []*livepb.Flow) []*livepb.Flow {
	return withCopies(flows, (*livepb.Flow).GetFrom, func(f *livepb.Flow, _, to string) {
		_, generation := original(slices.Index(regionNames, to))
		target := slices.Index(regionNames, f.To)
		if n := target + generation*(realRegions-1); target > 0 && n < len(regionNames) {
			f.To = regionNames[n]
		}
		f.From = to
	})
}

func copyRow(row *livepb.ServiceRow) {
	row.Regions = withCopies(row.Regions, (*livepb.RegionCount).GetRegion, func(c *livepb.RegionCount, _, to string) {
		c.Region = to
		row.Healthy += c.Healthy
		row.Endpoints += c.Endpoints
	})
}

func copyOverview(o *livepb.Overview) {
	status := o.GetStatus()
	status.Regions = withCopies(status.Regions, (*pb.RegionStatus).GetName, func(r *pb.RegionStatus, from, to string) {
		r.Name = to
		o.RegionHealth[to] = o.RegionHealth[from]
		status.Endpoints += r.Endpoints
	})
	status.Clusters = withCopies(status.Clusters, (*pb.ClusterStatus).GetRegion, func(c *pb.ClusterStatus, from, to string) {
		name := strings.Replace(c.Name, from, to, 1)
		o.ClusterHealth[name] = o.ClusterHealth[c.Name]
		o.HealthyEndpoints[name] = o.HealthyEndpoints[c.Name]
		c.Name, c.Region = name, to
	})
	o.Flows = copyFlows(o.Flows)
	for n := realRegions; n < len(regionNames); n++ {
		for other := range n { // invented, with up to three digits
			rtt := durationpb.New(time.Duration(n-other) * 7 * time.Millisecond)
			o.Links = append(o.Links, &livepb.Link{From: regionNames[other], To: regionNames[n], Rtt: rtt})
		}
	}
}

// copyingStream adds the copies to what it receives.
type copyingStream struct{ grpc.ClientStream }

func (s copyingStream) RecvMsg(message any) error {
	if err := s.ClientStream.RecvMsg(message); err != nil {
		return err
	}
	switch m := message.(type) {
	case *livepb.Overview:
		copyOverview(m)
	case *livepb.ServiceList:
		for _, row := range m.Services {
			copyRow(row)
		}
	case *livepb.Service:
		copyRow(m.Summary)
		m.Flows = copyFlows(m.Flows)
		m.Endpoints = withCopies(m.Endpoints, (*pb.EndpointInfo).GetRegion, func(e *pb.EndpointInfo, from, to string) {
			e.Region, e.Cluster = to, strings.Replace(e.Cluster, from, to, 1)
		})
	case *livepb.Coverage:
		m.Clusters = withCopies(m.Clusters, (*livepb.ClusterCoverage).GetRegion, func(c *livepb.ClusterCoverage, from, to string) {
			c.Region, c.Cluster = to, strings.Replace(c.Cluster, from, to, 1)
		})
	}
	return nil
}

// serveWithCopies serves a page that shows all of regionNames, and returns its URL.
func (s *fixture) serveWithCopies() string {
	intercept := func(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer,
		options ...grpc.CallOption) (grpc.ClientStream, error) {
		stream, err := open(ctx, desc, conn, method, options...)
		return copyingStream{stream}, err
	}
	server, err := ui.Listen(ui.Config{Dial: func(context.Context) (ui.Conn, error) {
		return grpc.NewClient("unix:"+s.home.Sock, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithStreamInterceptor(intercept))
	}})
	if err != nil {
		s.Fatal(err)
	}
	var serving sync.WaitGroup
	s.Cleanup(serving.Wait)
	serving.Go(func() {
		if err := server.Run(s.Context()); err != nil {
			s.Error(err)
		}
	})
	return server.URL()
}
