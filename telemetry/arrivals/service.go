package arrivals

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"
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
	"github.com/federator/federator/telemetry/endpointhistory"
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
	// Clients returns what the clients of the whole region have reported, and whether that is complete.
	Clients func(window time.Duration, withHistory bool) (clients []*arrivalspb.Client, isComplete bool)
	// Nodes returns what the daemons of Kubernetes nodes have reported to this replica.
	Nodes func(selects func(service string) bool, window time.Duration, withHistory bool) *arrivalspb.ArrivalList
	// Unexported returns those of this replica's Kubernetes cluster. It may be nil.
	Unexported func() []*arrivalspb.Unexported
	// Departed returns the endpoints that have left the catalog in the last hours.
	Departed func() []endpointhistory.Departure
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
	list.Unexported = nil
	list.Nodes = nil
	for _, c := range CallsOf(list.Endpoints...) {
		if c.To.Withdrawn != nil && c.IsActive() {
			c.Stays = c.Stay(c.To.Withdrawn.AsDuration()).How()
		}
	}
	return list, nil
}

// Read asks the selected regions, and names the callers that are registered services.
func (x *Service) Read(ctx context.Context, s *arrivalspb.Selection) *arrivalspb.ArrivalList {
	list, _ := x.read(ctx, s)
	return list
}

// Look is like [Service.Read], and indexes the result.
func (x *Service) Look(ctx context.Context, s *arrivalspb.Selection) View {
	list, residents := x.read(ctx, s)
	return NewView(list, s.GetClientWindow().AsDuration(), residents)
}

func (x *Service) read(ctx context.Context, s *arrivalspb.Selection) (list *arrivalspb.ArrivalList, residents Residents) {
	regions := x.Members.Regions()
	if s.GetRegion() != "" {
		regions = []string{s.GetRegion()}
	}
	list = x.collect(ctx, s, regions)
	slices.SortFunc(list.Endpoints, func(a, b *arrivalspb.Endpoint) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Region, b.Region), cmp.Compare(a.Id, b.Id))
	})
	if len(list.Endpoints)+len(list.Pods) > 0 {
		residents = ResidentsOf(x.Catalog.Services(), x.Catalog.Conditions(), x.Departed())
		residents.name(list)
	}
	return list, residents
}

// Collect implements [arrivalspb.ArrivalsServer]. Only a trusted region may learn who calls.
func (x *Service) Collect(ctx context.Context, r *arrivalspb.CollectRequest) (*arrivalspb.ArrivalList, error) {
	s := r.GetSelection()
	peer, _ := rpc.PeerID(ctx)
	isTrusted := x.Catalog.Trusts(peer.Region)
	if !isTrusted && !s.GetOnlyLoads() && s.GetClientWindow() == nil {
		return nil, status.Errorf(codes.PermissionDenied, "it does not trust region %s", peer.Region)
	}
	var list *arrivalspb.ArrivalList
	if r.GetWholeRegion() {
		list = x.collect(ctx, s, nil)
	} else {
		list = x.own(s)
	}
	if !isTrusted {
		list.Endpoints = nil
		list.Unexported = nil
		list.Pods = nil
		list.Nodes = nil
		for _, c := range list.Clients {
			c.Caller = ""
		}
	}
	return list, nil
}

// selects reports whether a selection has a service.
func selects(s *arrivalspb.Selection, service string) bool {
	namespace, _, _ := strings.Cut(service, "/")
	return slices.Contains([]string{"", service, namespace + "/*"}, s.GetService())
}

func (x *Service) own(s *arrivalspb.Selection) *arrivalspb.ArrivalList {
	list := &arrivalspb.ArrivalList{}
	if s.GetRegion() != "" && s.GetRegion() != x.Members.Self.Region {
		return list
	}
	list.Loads = slices.DeleteFunc(x.Loads(), func(l *arrivalspb.Load) bool { return !selects(s, l.Service) })
	if !s.GetOnlyLoads() {
		list.Endpoints = x.Machines(func(name catalog.ServiceName) bool { return selects(s, name.String()) })
		window := cmp.Or(s.GetClientWindow().AsDuration(), time.Minute) // without one, the calls of the last hour are wanted
		nodes := x.Nodes(func(service string) bool { return selects(s, service) }, window, s.GetWithHistory() || s.GetClientWindow() == nil)
		list.Endpoints = append(list.Endpoints, nodes.Endpoints...)
		list.Pods = nodes.Pods
		list.Nodes = nodes.Nodes
	}
	if !s.GetOnlyLoads() && !s.GetOnlyWithdrawn() && s.GetService() == "" && x.Unexported != nil {
		list.Unexported = x.Unexported()
	}
	list.Endpoints = slices.DeleteFunc(list.Endpoints, func(e *arrivalspb.Endpoint) bool { return s.GetOnlyWithdrawn() && e.Withdrawn == nil })
	clean(list)
	return list
}

// collect returns the arrivals of this region and of the listed ones.
func (x *Service) collect(ctx context.Context, s *arrivalspb.Selection, regions []string) *arrivalspb.ArrivalList {
	list := x.own(s)
	if window := min(s.GetClientWindow().AsDuration(), time.Minute); window > 0 {
		clients, isComplete := x.Clients(window, s.GetWithHistory())
		clients = slices.DeleteFunc(clients, func(c *arrivalspb.Client) bool { return !selects(s, c.Service) })
		addClients(list, clients, x.Members.Self.Region, isComplete)
	}
	ask := func(ctx context.Context, conn *grpc.ClientConn, to exchange.Source) (*arrivalspb.ArrivalList, error) {
		return arrivalspb.NewArrivalsClient(conn).Collect(ctx, &arrivalspb.CollectRequest{Selection: s, WholeRegion: to.IsRegion()})
	}
	for _, reply := range exchange.Collect(ctx, x.Exchange, regions, ask) {
		switch {
		case status.Code(reply.Err) == codes.PermissionDenied && reply.IsRegion():
			list.Gaps = append(list.Gaps, reply.Source.String()+" does not trust this region")
		case reply.Err != nil:
			list.Gaps = append(list.Gaps, noAnswerFrom(reply.Source))
		}
		for _, e := range reply.Answer.GetEndpoints() {
			e.Region = reply.Region
			list.Endpoints = append(list.Endpoints, e)
		}
		for _, l := range reply.Answer.GetLoads() {
			l.Region = reply.Region
			list.Loads = append(list.Loads, l)
		}
		for _, u := range reply.Answer.GetUnexported() {
			u.Region = reply.Region
			list.Unexported = append(list.Unexported, u)
		}
		for _, c := range reply.Answer.GetPods() {
			c.ClientRegion = reply.Region
			list.Pods = append(list.Pods, c)
		}
		for _, n := range reply.Answer.GetNodes() {
			n.Region = reply.Region
			list.Nodes = append(list.Nodes, n)
		}
		addClients(list, reply.Answer.GetClients(), reply.Region, len(reply.Answer.GetClientRegions()) > 0)
		list.Gaps = append(list.Gaps, reply.Answer.GetGaps()...)
	}
	clean(list)
	return list
}

func noAnswerFrom(source exchange.Source) string { return source.String() + " does not answer" }

// addClients adds those of one region to a list.
func addClients(list *arrivalspb.ArrivalList, clients []*arrivalspb.Client, region string, isComplete bool) {
	for _, c := range clients[:min(len(clients), maxCallers)] {
		c.ClientRegion = region
		list.Clients = append(list.Clients, c)
	}
	if isComplete && len(clients) <= maxCallers {
		list.ClientRegions = append(list.ClientRegions, region)
	}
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
	hasInvalidRate := func(c *arrivalspb.Client) bool { return !isRate(c.Requests) || !isRate(c.Open) }
	list.Clients = slices.DeleteFunc(list.Clients, hasInvalidRate)
	list.Pods = slices.DeleteFunc(list.Pods, hasInvalidRate)
	for _, c := range slices.Concat(list.Clients, list.Pods) {
		c.Caller = printable(c.Caller)
		c.Pod = printable(c.Pod)
	}
	for _, n := range list.Nodes {
		n.Cluster = printable(n.Cluster)
		n.Name = printable(n.Name)
	}
	if len(list.Pods) > maxCallers { // without their ages, no node counts as watched
		list.Pods = list.Pods[:maxCallers]
		for _, n := range list.Nodes {
			n.Age = nil
		}
	}
	list.Unexported = slices.DeleteFunc(list.Unexported, func(u *arrivalspb.Unexported) bool {
		_, err := catalog.ParseServiceName(u.Service)
		return err != nil
	})
	list.Gaps = brief.Most(list.Gaps, 20)
	for i, gap := range list.Gaps {
		list.Gaps[i] = printable(gap)
	}
}
