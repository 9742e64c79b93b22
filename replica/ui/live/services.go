package live

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/signals/health"
)

const (
	defaultRows, maxRows = 50, 200
	maxSearchBytes       = 200
	shownEndpoints       = 300
	shownReasons         = 50
)

// WatchServices implements [livepb.LiveServer].
func (s *Server) WatchServices(r *livepb.ServicesRequest, stream grpc.ServerStreamingServer[livepb.ServiceList]) error {
	if len(r.GetSearch()) > maxSearchBytes || r.GetLimit() > maxRows {
		return status.Errorf(codes.InvalidArgument, "expected a search of at most %d bytes and a limit of at most %d", maxSearchBytes, maxRows)
	}
	if measures[cmp.Or(r.GetSort(), "health")] == nil {
		return status.Errorf(codes.InvalidArgument, "expected health, name, requests, errors, p50, p95 or p99 to sort by, found %.50q", r.GetSort())
	}
	return follow(s, stream, func(latest *snapshot) *livepb.ServiceList {
		return search(latest, s.Health.Current(stream.Context()), r)
	})
}

func search(latest *snapshot, result *health.Result, r *livepb.ServicesRequest) *livepb.ServiceList {
	words := strings.Fields(strings.ToLower(r.GetSearch()))
	var found []*entry
	for _, e := range latest.entries {
		lacks := func(word string) bool { return !strings.Contains(e.name, word) }
		if !slices.ContainsFunc(words, lacks) && (!r.GetUnhealthy() || result.Service(e.Name).Level != health.Healthy) {
			found = append(found, e)
		}
	}
	sortEntries(found, result, r.GetSort(), r.GetReverse())
	out := &livepb.ServiceList{Total: uint32(len(latest.entries)), Matching: uint32(len(found))}
	for _, e := range first(found[min(r.GetOffset(), out.Matching):], int(cmp.Or(r.GetLimit(), defaultRows))) {
		out.Services = append(out.Services, row(e, latest.cond, result))
	}
	return out
}

func row(e *entry, cond *catalog.Conditions, result *health.Result) *livepb.ServiceRow {
	out := &livepb.ServiceRow{
		Name: e.name, Healthy: e.healthy, Endpoints: e.endpoints, Headless: e.Headless, Mtls: serverport.MTLSOf(cond, e.Service) != nil,
		Routed: e.Traffic != nil && len(e.Traffic.Rules)+len(e.Traffic.Splits) > 0,
		Health: healthProto(result.Service(e.Name)), Traffic: trafficProto(result, health.Destination{Name: e.Name}),
	}
	for _, p := range e.Ports {
		out.Ports = append(out.Ports, &pb.ServicePort{Name: p.Name, Protocol: string(p.Protocol), Number: uint32(p.Number), AppProtocol: p.AppProtocol})
	}
	var count *livepb.RegionCount
	for i := range e.Backends {
		b := &e.Backends[i]
		if count.GetRegion() != b.Region { // backends are ordered by region
			count = &livepb.RegionCount{Region: b.Region}
			out.Regions = append(out.Regions, count)
		}
		count.Healthy += healthyIn(b, cond)
		count.Endpoints += uint32(len(b.Health))
		out.InMaintenance += uint32(len(b.Withheld))
	}
	return out
}

// WatchService implements [livepb.LiveServer].
func (s *Server) WatchService(r *livepb.ServiceRequest, stream grpc.ServerStreamingServer[livepb.Service]) error {
	name, err := catalog.ParseServiceName(r.GetResolve().GetService())
	if err != nil {
		return status.Errorf(codes.InvalidArgument, "%.300s", err)
	}
	return follow(s, stream, func(latest *snapshot) *livepb.Service {
		if e := latest.find(name); e != nil {
			return s.service(stream.Context(), latest, e, r.GetResolve())
		}
		return &livepb.Service{}
	})
}

func (s *Server) service(ctx context.Context, latest *snapshot, e *entry, request *pb.ResolveRequest) *livepb.Service {
	out := &livepb.Service{
		Summary: row(e, latest.cond, s.Health.Current(ctx)), Changes: latest.history.recent(e.name, shownChanges),
		Flows: flowsOf(resolvedRoutes(e.Service, latest.cond, s.Ramp(e.Name)), latest.cond),
		Rules: rules(e.Traffic), Settings: settings(e.Service, latest.cond), DnsNames: dnsNames(e.Service, s.Zone),
	}
	s.addStatuses(out, latest, e.Service)
	// This fails only if the service has just been removed, and Resolve then says so.
	endpoints, _ := s.Operator.Endpoints(ctx, &pb.EndpointsRequest{Service: e.name, Page: &pb.Page{Size: shownEndpoints}})
	out.Endpoints = endpoints.GetEndpoints()
	resolution, err := s.Operator.Resolve(ctx, request)
	if err != nil {
		out.ResolveError = status.Convert(err).Message()
		return out
	}
	for _, p := range resolution.GetPriorities() {
		for _, l := range p.GetLocalities() {
			l.Endpoints = nil
		}
	}
	resolution.Omissions, resolution.Explanation = first(resolution.Omissions, shownReasons), first(resolution.Explanation, shownReasons)
	out.Resolution = resolution
	return out
}

// dnsNames lists the names of a service, without those of single endpoints.
func dnsNames(s *catalog.Service, zone string) (names []*livepb.DNSName) {
	zone = strings.TrimSuffix(zone, ".")
	base := s.Name.Name + "." + s.Name.Namespace + ".svc."
	add := func(name, meaning string) { names = append(names, &livepb.DNSName{Name: name, Meaning: meaning}) }
	add(base+zone, "the nearest healthy endpoints")
	for _, p := range s.Ports {
		if p.Name != "" {
			add("_"+p.Name+"._"+strings.ToLower(string(p.Protocol))+"."+base+zone, "SRV records for port "+p.Name)
		}
	}
	add(base+"active."+zone, "all endpoints that should get traffic now, for load balancers")
	for i := range s.Backends {
		if region := s.Backends[i].Region; i == 0 || region != s.Backends[i-1].Region {
			add(base+region+".region."+zone, "only the endpoints in "+region)
		}
	}
	return names
}

func first[T any](list []T, n int) []T { return list[:min(len(list), n)] }
