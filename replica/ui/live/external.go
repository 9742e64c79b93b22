package live

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/signals/health"
)

// WatchExternal implements [livepb.LiveServer].
func (s *Server) WatchExternal(_ *livepb.ExternalRequest, stream grpc.ServerStreamingServer[livepb.ExternalServices]) error {
	return follow(s, stream, func(*snapshot) *livepb.ExternalServices {
		return externalServices(s.External.Declared(), s.Health.Current(stream.Context()), s.exitsOf)
	})
}

// exitsOf describes the regions of an egress gateway.
func (s *Server) exitsOf(name string) (exits []string) {
	g := s.External.Gateways()[name]
	if g == nil {
		return nil
	}
	working := g.Working(s.Catalog.Service(g.Service))
	for _, region := range slices.Sorted(maps.Keys(g.Exits)) {
		addresses := lists.Map(g.Exits[region], gateway.Written)
		exits = append(exits, fmt.Sprintf("%s: %s (%d working)", region, brief.List(addresses, shownReasons), working[region]))
	}
	return exits
}

func externalServices(all []external.Service, result *health.Result, exitsOf func(gateway string) []string) *livepb.ExternalServices {
	nameOf := func(s external.Service) catalog.ServiceName {
		return catalog.ServiceName{Namespace: s.Namespace, Name: s.Name}
	}
	levels := map[catalog.ServiceName]health.Level{}
	for _, s := range all {
		levels[nameOf(s)] = result.External(nameOf(s)).Level
	}
	slices.SortFunc(all, func(a, b external.Service) int {
		return cmp.Or(cmp.Compare(levels[nameOf(b)], levels[nameOf(a)]), a.Compare(b.Origin))
	})
	out := &livepb.ExternalServices{Total: uint32(len(all))}
	for _, s := range first(all, maxRows) {
		name := nameOf(s)
		view := &livepb.ExternalService{
			Name: name.String(), Cluster: s.Cluster, Hosts: first(s.Hosts, shownReasons),
			Health: healthProto(result.External(name)), Traffic: trafficProto(result, health.Destination{Name: name, External: true}),
		}
		view.Via = s.Via
		view.Exits = exitsOf(s.Via)
		for _, p := range first(s.Ports, shownReasons) {
			text := fmt.Sprintf("%d %s", p.Port, p.Protocol)
			if p.TLS != nil {
				text += fmt.Sprintf(", sent as TLS to port %d", p.Target())
			}
			view.Ports = append(view.Ports, text)
		}
		out.Services = append(out.Services, view)
	}
	return out
}
