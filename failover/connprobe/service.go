package connprobe

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/connprobepb"
	"github.com/federator/federator/peering/membership"
)

// replicaTimeout covers all attempts of one replica at its rate, and the last one's test request.
const replicaTimeout = (maxTargets+maxQueries)*time.Second/perSecond + attemptTimeout + 10*time.Second

type service struct {
	connprobepb.UnimplementedConnectionsServer
	members *membership.Members
	peers   *membership.Peers
	zone    string
	trier   *trier
}

// Feature returns the service that probes on request. zone is the DNS zone.
func Feature(members *membership.Members, peers *membership.Peers, zone string) feature.Feature {
	s := &service{members: members, peers: peers, zone: zone, trier: newTrier()}
	return feature.Feature{Register: func(r grpc.ServiceRegistrar) { connprobepb.RegisterConnectionsServer(r, s) }}
}

func (s *service) services(written string) ([]*catalog.Service, error) {
	if written == "" {
		return s.members.Catalog.Services(), nil
	}
	only, err := apierror.FindService(s.members.Catalog, written)
	return []*catalog.Service{only}, err
}

// Try implements [connprobepb.ConnectionsServer].
func (s *service) Try(ctx context.Context, r *connprobepb.TryRequest) (*connprobepb.Report, error) {
	services, err := s.services(r.GetService())
	if err != nil {
		return nil, err
	}
	if r.GetOnlyOwnDns() {
		services = nil
	}
	v := vantage{s.members.Self, s.members.Catalog.Conditions()}
	return s.trier.try(ctx, v, s.zone, v.nameServers(membership.Distinct(s.members.All()), r.GetOnlyOwnDns()), v.targets(services))
}

// Probe implements [connprobepb.ConnectionsServer].
func (s *service) Probe(ctx context.Context, r *connprobepb.ProbeRequest) (*connprobepb.Report, error) {
	if _, err := s.services(r.GetService()); err != nil {
		return nil, err
	}
	regions := s.members.Regions()
	reports := make([][]*connprobepb.Report, len(regions))
	var asking sync.WaitGroup
	for i, region := range regions {
		asking.Go(func() { reports[i] = s.askRegion(ctx, region, r.GetService()) })
	}
	asking.Wait()
	all := &connprobepb.Report{Zone: s.zone}
	for _, report := range slices.Concat(reports...) {
		all.Paths = append(all.Paths, report.GetPaths()...)
		all.Queries = append(all.Queries, report.GetQueries()...)
		all.Gaps = append(all.Gaps, report.GetGaps()...)
	}
	return all, nil
}

// askRegion lets one replica try everything. A replica's query to itself passes no firewall, so a second one queries the region's
// DNS addresses too.
func (s *service) askRegion(ctx context.Context, region, only string) (reports []*connprobepb.Report) {
	var replicas []catalog.Replica
	if s.members.Catalog.Conditions().Reach[region] == catalog.Reachable {
		replicas = membership.Distinct(s.members.Of(region))
	}
	for _, replica := range replicas {
		report, err := s.ask(ctx, replica, &connprobepb.TryRequest{Service: only, OnlyOwnDns: len(reports) > 0})
		if err == nil {
			reports = append(reports, report)
		}
		if len(reports) == 2 {
			break
		}
	}
	if len(reports) == 0 {
		return []*connprobepb.Report{{Gaps: []string{fmt.Sprintf("%s from %s, because its replicas do not answer", nothingTried, region)}}}
	}
	return reports
}

func (s *service) ask(ctx context.Context, replica catalog.Replica, r *connprobepb.TryRequest) (*connprobepb.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	if replica.Region == s.members.Self.Region && replica.Name == s.members.Self.Name {
		return s.Try(ctx, r)
	}
	conn, err := s.peers.Client(replica)
	if err != nil {
		return nil, err
	}
	return connprobepb.NewConnectionsClient(conn).Try(ctx, r)
}
