package endpointload

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/peering/exchange"
	"github.com/federator/federator/telemetry/endpointload/outlier"
)

const (
	// maxServices limits the services of one request, and maxRows the rows of one answer.
	maxServices, maxRows = 50, 5000
	// maxText limits each text that another replica sends.
	maxText = 300
)

// Service adds up the counts of replicas.
type Service struct {
	loadpb.UnimplementedEndpointLoadServer
	Counter *Counter
	*exchange.Exchange
}

// Feature returns the service, and the finding about outliers.
func (x *Service) Feature() feature.Feature {
	return feature.Feature{
		Register: func(r grpc.ServiceRegistrar) { loadpb.RegisterEndpointLoadServer(r, x) },
		Snapshot: func() feature.Snapshot { return investigator{x} },
	}
}

// List implements [loadpb.EndpointLoadServer].
func (x *Service) List(ctx context.Context, r *loadpb.EndpointsRequest) (*loadpb.EndpointsResponse, error) {
	name, err := catalog.ParseServiceName(r.GetService())
	if err != nil {
		return nil, apierror.Invalid("%.300s", err)
	}
	return x.ofRegions(ctx, []catalog.ServiceName{name}, x.Members.Regions()).proto(), nil
}

// Collect implements [loadpb.EndpointLoadServer]. Like the summaries of load reports, the answer names no callers.
func (x *Service) Collect(ctx context.Context, r *loadpb.CollectRequest) (*loadpb.EndpointsResponse, error) {
	if len(r.GetServices()) > maxServices {
		return nil, apierror.Invalid("expected at most %d services, found %d", maxServices, len(r.GetServices()))
	}
	var names []catalog.ServiceName
	for _, written := range r.GetServices() {
		name, err := catalog.ParseServiceName(written)
		if err != nil {
			return nil, apierror.Invalid("%.300s", err)
		}
		names = append(names, name)
	}
	if r.GetWholeRegion() {
		return x.ofRegions(ctx, names, nil).proto(), nil
	}
	return x.ofReplica(names).proto(), nil
}

// sum is the counts of some replicas.
type sum struct {
	rows    map[rowKey]outlier.Row
	covered time.Duration
	gaps    []string
}

type rowKey struct {
	service catalog.ServiceName
	outlier.Endpoint
}

func (s *sum) add(r outlier.Row) {
	key := rowKey{r.Service, r.Endpoint}
	known := s.rows[key]
	r.Requests += known.Requests
	r.Errors += known.Errors
	r.Unanswered += known.Unanswered
	r.Available = r.Available || known.Available
	s.rows[key] = r
}

func (x *Service) ofReplica(names []catalog.ServiceName) *sum {
	s := &sum{rows: map[rowKey]outlier.Row{}, covered: Window}
	for _, name := range names {
		rows, covered, ok := x.Counter.Read(name, time.Now())
		if !ok {
			s.gaps = []string{fmt.Sprintf("replica %s already counts the endpoints of %d services", x.Members.Self.Name, maxWatched)}
		}
		s.covered = min(s.covered, covered)
		for _, r := range rows {
			s.add(r)
		}
	}
	return s
}

// ofRegions returns the counts of this region and of the listed ones.
func (x *Service) ofRegions(ctx context.Context, names []catalog.ServiceName, regions []string) *sum {
	s := x.ofReplica(names)
	services := lists.Strings(names)
	collect := func(ctx context.Context, conn *grpc.ClientConn, to exchange.Source) (*loadpb.EndpointsResponse, error) {
		return loadpb.NewEndpointLoadClient(conn).Collect(ctx, &loadpb.CollectRequest{WholeRegion: to.IsRegion(), Services: services})
	}
	for _, reply := range exchange.Collect(ctx, x.Exchange, regions, collect) {
		if reply.Err != nil {
			s.gaps = append(s.gaps, "the clients of "+reply.Source.String()+" are missing, because it does not answer")
		} else {
			s.addAnswer(reply.Answer)
		}
	}
	slices.Sort(s.gaps)
	return s
}

// addAnswer leaves out the invalid rows of another replica.
func (s *sum) addAnswer(answer *loadpb.EndpointsResponse) {
	s.covered = max(0, min(s.covered, answer.GetCovered().AsDuration()))
	for _, gap := range answer.GetGaps()[:min(len(answer.GetGaps()), feature.MaxListed)] {
		s.gaps = append(s.gaps, fmt.Sprintf("%.*s", maxText, gap))
	}
	for _, r := range answer.GetEndpoints()[:min(len(answer.GetEndpoints()), maxRows)] {
		service, serviceErr := catalog.ParseServiceName(r.GetService())
		version, versionErr := catalog.ParseServiceName(r.GetVersion())
		possible := r.GetErrors() <= r.GetRequests() && r.GetUnanswered() <= r.GetRequests()-r.GetErrors() && r.GetRequests() < 1<<48
		if serviceErr != nil || versionErr != nil || !possible || len(r.GetRegion()+r.GetCluster()+r.GetAddress()) > 2*maxText {
			continue
		}
		e := outlier.Endpoint{Version: version, Port: uint16(r.GetPort()), Region: r.GetRegion(), Cluster: r.GetCluster(), Address: r.GetAddress()}
		s.add(outlier.Row{
			Service:    service,
			Endpoint:   e,
			Requests:   r.GetRequests(),
			Errors:     r.GetErrors(),
			Unanswered: r.GetUnanswered(),
			Available:  r.GetAvailable(),
		})
	}
}

// sorted returns the rows with the highest share of errors and unanswered requests first.
func (s *sum) sorted() (rows []outlier.Row) {
	for _, r := range s.rows {
		rows = append(rows, r)
	}
	share := func(r outlier.Row) float64 { return float64(r.Errors+r.Unanswered) / float64(max(1, r.Requests)) }
	slices.SortFunc(rows, func(a, b outlier.Row) int {
		return cmp.Or(cmp.Compare(share(b), share(a)), strings.Compare(a.Cluster, b.Cluster), strings.Compare(a.Address, b.Address))
	})
	return rows
}

func (s *sum) proto() *loadpb.EndpointsResponse {
	out := &loadpb.EndpointsResponse{Covered: durationpb.New(s.covered), Gaps: s.gaps}
	rows := s.sorted()
	if len(rows) > maxRows {
		out.Gaps = append(out.Gaps, fmt.Sprintf("the %d endpoints with the fewest errors are left out", len(rows)-maxRows))
	}
	for _, r := range rows[:min(len(rows), maxRows)] {
		out.Endpoints = append(out.Endpoints, &loadpb.EndpointRow{
			Service:    r.Service.String(),
			Port:       uint32(r.Port),
			Version:    r.Version.String(),
			Region:     r.Region,
			Cluster:    r.Cluster,
			Address:    r.Address,
			Requests:   r.Requests,
			Errors:     r.Errors,
			Unanswered: r.Unanswered,
			Available:  r.Available,
		})
	}
	return out
}
