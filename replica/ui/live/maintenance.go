package live

import (
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog/policy/maintenance"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/machine/maintenancerun"
)

// WatchMaintenance implements [livepb.LiveServer].
func (s *Server) WatchMaintenance(_ *livepb.MaintenanceRequest, stream grpc.ServerStreamingServer[livepb.Maintenance]) error {
	return follow(s, stream, func(latest *snapshot) *livepb.Maintenance {
		return s.maintenance.get(func() *livepb.Maintenance { return maintenanceOf(s.activeMaintenance(), latest) })
	})
}

func (s *Server) activeMaintenance() []*maintenance.Entry {
	now := s.Catalog.Now()
	return slices.DeleteFunc(slices.Clone(s.Catalog.Maintenance()), func(e *maintenance.Entry) bool { return e.Expired(now) })
}

func maintenanceOf(entries []*maintenance.Entry, latest *snapshot) *livepb.Maintenance {
	out := &livepb.Maintenance{Total: uint32(len(entries))}
	if len(entries) == 0 {
		return out
	}
	slices.SortStableFunc(entries, func(a, b *maintenance.Entry) int { return b.Written.Compare(a.Written) })
	byName := map[string]*livepb.MaintenanceEntry{}
	for _, e := range first(entries, maxRows) {
		view := &livepb.MaintenanceEntry{
			Name: e.Name, Endpoint: e.Endpoint, Service: e.Service, Cluster: e.Cluster, Reason: e.Reason, Actor: e.Actor,
			Since: timestamppb.New(e.Written),
		}
		if !e.Until.IsZero() {
			view.Until = timestamppb.New(e.Until)
		}
		out.Entries = append(out.Entries, view)
		byName[e.Name] = view
	}
	for _, service := range maintenancerun.WithVersions(latest.services) {
		for i := range service.Backends {
			for _, withheld := range service.Backends[i].Withheld {
				for _, e := range withheld.Entries {
					if view := byName[e.Name]; view != nil {
						countEndpoint(view, service.Name.String())
					}
				}
			}
		}
	}
	return out
}

func countEndpoint(view *livepb.MaintenanceEntry, service string) {
	view.Endpoints++
	if len(view.Services) < shownNames && !slices.Contains(view.Services, service) {
		view.Services = append(view.Services, service)
	}
}
