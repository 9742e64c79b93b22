package live

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/internal/api/livepb"
)

const (
	shownCoverage = 100
	shownNames    = 10
)

// WatchCoverage implements [livepb.LiveServer].
func (s *Server) WatchCoverage(_ *livepb.CoverageRequest, stream grpc.ServerStreamingServer[livepb.Coverage]) error {
	return follow(s, stream, func(latest *snapshot) *livepb.Coverage {
		return s.coverage.get(func() *livepb.Coverage {
			out := coverageOfExports(latest)
			s.addPlaintext(out)
			s.addCallers(context.WithoutCancel(stream.Context()), out) // other streams use it too
			s.addPods(out)
			return out
		})
	})
}

func coverageOfExports(latest *snapshot) *livepb.Coverage {
	clusters := map[string]*livepb.ClusterCoverage{}
	var services []*livepb.ServiceCoverage
	for _, e := range latest.entries {
		if publiczone.IsPublic(e.Service) { // its endpoints are ingress gateways
			continue
		}
		service := &livepb.ServiceCoverage{Service: e.name}
		for i := range e.Backends {
			set := e.Backends[i].Set
			total, meshed := uint32(len(set.Endpoints)), uint32(0)
			for j := range set.Endpoints {
				if set.Endpoints[j].Sidecar != "" {
					meshed++
				}
			}
			if clusters[set.Cluster] == nil {
				clusters[set.Cluster] = &livepb.ClusterCoverage{Cluster: set.Cluster, Region: e.Backends[i].Region}
			}
			clusters[set.Cluster].Endpoints += total
			clusters[set.Cluster].WithSidecar += meshed
			service.Endpoints += total
			service.WithSidecar += meshed
			if meshed < total {
				service.Clusters = append(service.Clusters, set.Cluster)
			}
		}
		if service.WithSidecar < service.Endpoints {
			services = append(services, service)
		}
	}
	slices.SortFunc(services, func(a, b *livepb.ServiceCoverage) int {
		return cmp.Or(cmp.Compare(b.Endpoints-b.WithSidecar, a.Endpoints-a.WithSidecar), cmp.Compare(a.Service, b.Service))
	})
	return &livepb.Coverage{
		Clusters: slices.SortedFunc(maps.Values(clusters), func(a, b *livepb.ClusterCoverage) int {
			return cmp.Or(cmp.Compare(a.Region, b.Region), cmp.Compare(a.Cluster, b.Cluster))
		}),
		Services:      slices.Clone(first(services, shownCoverage)),
		TotalServices: uint32(len(services)),
	}
}

func (s *Server) addPlaintext(out *livepb.Coverage) {
	calls, gaps := s.Plaintext()
	slices.SortFunc(calls, func(a, b *livepb.PlaintextCall) int {
		return cmp.Or(
			cmp.Compare(b.RequestsPerSecond+b.ConnectionsPerSecond, a.RequestsPerSecond+a.ConnectionsPerSecond),
			cmp.Compare(a.Service, b.Service), cmp.Compare(a.Caller, b.Caller), cmp.Compare(a.ClientRegion, b.ClientRegion),
		)
	})
	out.Plaintext = slices.Clone(first(calls, shownCoverage))
	out.TotalPlaintext = uint32(len(calls))
	out.Gaps = append(out.Gaps, gaps...)
}

func (s *Server) addCallers(ctx context.Context, out *livepb.Coverage) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	callers, gaps := s.PlaintextCallers(ctx)
	for _, c := range callers {
		out.Callers = append(out.Callers, &livepb.PlaintextCaller{Service: c.GetService(), Port: c.GetPort(), Caller: cmp.Or(c.GetPod(), c.GetAddress())})
	}
	out.Gaps = append(out.Gaps, gaps...)
}

func (s *Server) addPods(out *livepb.Coverage) {
	if s.Pods == nil {
		return
	}
	out.Cluster = s.Pods.Cluster()
	if !s.Pods.Ready() {
		out.Gaps = append(out.Gaps, "the replica has not listed the pods of its cluster yet")
		return
	}
	for _, n := range first(s.Pods.Coverage(), shownCoverage) {
		out.Namespaces = append(out.Namespaces, &livepb.NamespaceCoverage{
			Namespace: n.Namespace, Pods: uint32(n.WithSidecar + len(n.WithoutSidecar)), WithSidecar: uint32(n.WithSidecar),
			WithoutSidecar: slices.Clone(first(n.WithoutSidecar, shownNames)),
		})
	}
}
