package arrivals

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"unicode"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/peering/exchange"
	"github.com/federator/federator/peering/rpc"
)

// maxCallers limits those in one list. Each endpoint keeps its most recent one, so that no traffic seems to have left.
const maxCallers = 10_000

// Service collects what the replicas know.
type Service struct {
	arrivalspb.UnimplementedArrivalsServer
	Catalog *catalog.Catalog
	*exchange.Exchange
	// Machines returns the reports of this replica's machines, and Loads the results of its queries.
	Machines func(selects func(catalog.ServiceName) bool) []*arrivalspb.Endpoint
	Loads    func() []*arrivalspb.Load
}

// Feature returns the service, and the finding.
func (x *Service) Feature() feature.Feature {
	return feature.Feature{
		Register: func(r grpc.ServiceRegistrar) { arrivalspb.RegisterArrivalsServer(r, x) },
		Snapshot: func() feature.Snapshot { return &Snapshot{service: x} },
	}
}

// List implements [arrivalspb.ArrivalsServer].
func (x *Service) List(ctx context.Context, s *arrivalspb.Selection) (*arrivalspb.ArrivalList, error) {
	if written := s.GetService(); written != "" {
		if _, err := catalog.ParseServiceName(strings.Replace(written, "/*", "/any", 1)); err != nil {
			return nil, apierror.Invalid("%.300s", err)
		}
	}
	if name, err := catalog.ParseServiceName(s.GetService()); err == nil && x.Catalog.Service(name) == nil {
		return nil, status.Errorf(codes.NotFound, "service %s does not exist; list them with: federator services", name)
	}
	if regions := x.Members.Regions(); s.GetRegion() != "" && !slices.Contains(regions, s.GetRegion()) {
		return nil, apierror.Missing("region", s.GetRegion(), regions)
	}
	list := x.Read(ctx, s)
	for _, c := range CallsOf(list.Endpoints...) {
		if c.To.Withdrawn != nil && c.IsActive() {
			c.Stays = c.How(c.To.Withdrawn.AsDuration())
		}
	}
	return list, nil
}

// Read asks the selected regions, and names the callers that are registered services.
func (x *Service) Read(ctx context.Context, s *arrivalspb.Selection) *arrivalspb.ArrivalList {
	regions := x.Members.Regions()
	if s.GetRegion() != "" {
		regions = []string{s.GetRegion()}
	}
	list := x.collect(ctx, s, regions)
	slices.SortFunc(list.Endpoints, func(a, b *arrivalspb.Endpoint) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Region, b.Region), cmp.Compare(a.Id, b.Id))
	})
	if len(list.Endpoints) > 0 {
		nameCallers(list, x.Catalog.Services(), x.Catalog.Conditions())
	}
	return list
}

// Collect implements [arrivalspb.ArrivalsServer]. Only a trusted region may learn who calls.
func (x *Service) Collect(ctx context.Context, r *arrivalspb.CollectRequest) (*arrivalspb.ArrivalList, error) {
	if peer, _ := rpc.PeerID(ctx); !x.Catalog.Trusts(peer.Region) && !r.GetSelection().GetOnlyLoads() {
		return nil, status.Errorf(codes.PermissionDenied, "it does not trust region %s", peer.Region)
	}
	if r.GetWholeRegion() {
		return x.collect(ctx, r.GetSelection(), nil), nil
	}
	return x.own(r.GetSelection()), nil
}

func (x *Service) own(s *arrivalspb.Selection) *arrivalspb.ArrivalList {
	list := &arrivalspb.ArrivalList{}
	if s.GetRegion() != "" && s.GetRegion() != x.Members.Self.Region {
		return list
	}
	selects := func(service string) bool {
		namespace, _, _ := strings.Cut(service, "/")
		return slices.Contains([]string{"", service, namespace + "/*"}, s.GetService())
	}
	list.Loads = slices.DeleteFunc(x.Loads(), func(l *arrivalspb.Load) bool { return !selects(l.Service) })
	if !s.GetOnlyLoads() {
		list.Endpoints = x.Machines(func(name catalog.ServiceName) bool { return selects(name.String()) })
	}
	list.Endpoints = slices.DeleteFunc(list.Endpoints, func(e *arrivalspb.Endpoint) bool { return s.GetOnlyWithdrawn() && e.Withdrawn == nil })
	clean(list)
	return list
}

// collect returns the arrivals of this region and of the listed ones.
func (x *Service) collect(ctx context.Context, s *arrivalspb.Selection, regions []string) *arrivalspb.ArrivalList {
	list := x.own(s)
	ask := func(ctx context.Context, conn *grpc.ClientConn, to exchange.Source) (*arrivalspb.ArrivalList, error) {
		return arrivalspb.NewArrivalsClient(conn).Collect(ctx, &arrivalspb.CollectRequest{Selection: s, WholeRegion: to.IsRegion()})
	}
	for _, reply := range exchange.Collect(ctx, x.Exchange, regions, ask) {
		switch {
		case status.Code(reply.Err) == codes.PermissionDenied && reply.IsRegion():
			list.Gaps = append(list.Gaps, reply.Source.String()+" does not trust this region")
		case reply.Err != nil:
			list.Gaps = append(list.Gaps, reply.Source.String()+" does not answer")
		}
		for _, e := range reply.Answer.GetEndpoints() {
			e.Region = reply.Region
			list.Endpoints = append(list.Endpoints, e)
		}
		for _, l := range reply.Answer.GetLoads() {
			l.Region = reply.Region
			list.Loads = append(list.Loads, l)
		}
		list.Gaps = append(list.Gaps, reply.Answer.GetGaps()...)
	}
	clean(list)
	return list
}

// clean limits what machines and other replicas have sent.
func clean(list *arrivalspb.ArrivalList) {
	printable := func(text string) string {
		return strings.Join(strings.FieldsFunc(brief.Clip(text, 300, "..."), func(r rune) bool { return !unicode.IsPrint(r) }), " ")
	}
	isRate := func(rate float64) bool { return rate >= 0 && rate < 1e15 }
	isInvalid := func(c *arrivalspb.Caller) bool {
		address, err := netip.ParseAddr(c.Address)
		return err != nil || address.Zone() != "" || !isRate(c.BytesPerSecond) || !isRate(c.ConnectionsPerSecond)
	}
	total := 0
	for _, e := range list.Endpoints {
		total += len(e.Callers)
	}
	for _, e := range list.Endpoints {
		e.Callers = slices.DeleteFunc(e.Callers, isInvalid)
		if most := max(1, maxCallers/len(list.Endpoints)); total > maxCallers && len(e.Callers) > most {
			e.OmittedCallers += uint32(len(e.Callers) - most)
			e.Callers = e.Callers[:most]
		}
		for _, c := range e.Callers {
			c.Service = ""
			c.Stays = ""
		}
		e.Blind = printable(e.Blind)
		e.CannotClose = printable(e.CannotClose)
	}
	list.Loads = slices.DeleteFunc(list.Loads, func(l *arrivalspb.Load) bool { return !isRate(l.RequestsPerSecond) })
	list.Gaps = brief.Most(list.Gaps, 20)
	for i, gap := range list.Gaps {
		list.Gaps[i] = printable(gap)
	}
}
