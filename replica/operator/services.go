package operator

import (
	"context"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dns"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/locality"
)

// Services lists the services of all regions, or some of them.
func (s *Server) Services(_ context.Context, r *pb.ServicesRequest) (*pb.ServicesResponse, error) {
	if known := s.Known.Regions(); r.GetRegion() != "" && !slices.Contains(known, r.GetRegion()) {
		return nil, apierror.Missing("region", r.GetRegion(), known)
	}
	cond := s.Catalog.Conditions()
	var matching []*catalog.Service
	for _, service := range s.Catalog.Services() {
		inRegion := func(b catalog.Backend) bool { return b.Region == r.GetRegion() }
		namespaceMatches := r.GetNamespace() == "" || service.Name.Namespace == r.GetNamespace()
		regionMatches := r.GetRegion() == "" || slices.ContainsFunc(service.Backends, inRegion)
		if namespaceMatches && regionMatches {
			matching = append(matching, service)
		}
	}
	part, next, err := objectapi.Page(r.GetPage(), matching, func(s *catalog.Service) string { return s.Name.String() },
		func(service *catalog.Service) *pb.ServiceSummary {
			out := summary(service, cond, s.Zone)
			out.ActiveBackend = s.activeBackend(service)
			return out
		})
	return &pb.ServicesResponse{Services: part, NextPage: next}, err
}

// activeBackend returns the service to which a finished rollout sends this service's traffic, such as shop/cart-v2 for shop/cart. It
// returns "" if there is none, or if that service is not exported.
func (s *Server) activeBackend(service *catalog.Service) string {
	if len(service.Backends) == 0 {
		return ""
	}
	answering := service.Backends[0].Set.Service // after a rollout, the backends are those of the new version
	if answering == service.Name || answering != catalog.ServiceName(s.Catalog.RolloutsOf(service.Name).Active.Backend) {
		return ""
	}
	return answering.String()
}

func summary(s *catalog.Service, cond *catalog.Conditions, zone string) *pb.ServiceSummary {
	inDNS := *s // DNS names are listed only for the backends in this replica's network
	inDNS.Backends = locality.InOwnNetwork(s.Backends, cond.Topology)
	out := &pb.ServiceSummary{Name: s.Name.String(), Headless: s.Headless, DnsNames: dns.Names(&inDNS, zone)}
	_, out.Policy = cond.Policy(s.Name)
	for _, c := range s.Conflicts {
		out.Conflicts = append(out.Conflicts, c.Message)
	}
	for _, p := range s.Ports {
		out.Ports = append(out.Ports, &pb.ServicePort{Name: p.Name, Protocol: string(p.Protocol), Number: uint32(p.Number), AppProtocol: p.AppProtocol})
	}
	for _, b := range s.Backends {
		part := &pb.BackendSummary{Region: b.Region, Cluster: b.Set.Cluster, Source: b.Set.Source, Endpoints: uint32(len(b.Health)), Stale: b.Stale}
		for _, h := range b.Health {
			if h == catalog.Healthy {
				part.Healthy++
			}
		}
		out.Backends = append(out.Backends, part)
		out.Endpoints += part.Endpoints
		out.Healthy += part.Healthy
		out.InMaintenance += uint32(len(b.Withheld))
	}
	return out
}
