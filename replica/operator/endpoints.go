package operator

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem/plainerror"
	"github.com/federator/federator/source/setmerge"
	"github.com/federator/federator/telemetry/checkerrors"
)

// Endpoints lists the endpoints of a service, with their health and where it comes from.
func (s *Server) Endpoints(ctx context.Context, r *pb.EndpointsRequest) (*pb.EndpointsResponse, error) {
	service, err := s.Explainer.Service(r.GetService())
	if err != nil {
		return nil, err
	}
	if known := s.Known.Regions(); r.GetRegion() != "" && !slices.Contains(known, r.GetRegion()) {
		return nil, apierror.Missing("region", r.GetRegion(), known)
	}
	type position struct { // of an endpoint; only those on the requested page are converted
		healthSources *healthSources
		backend       *catalog.Backend
		index         int // in backend.Set.Endpoints
	}
	var checkErrors map[string]map[string]string
	for _, snapshot := range s.Facts.SnapshotFeatures() {
		if exchange, ok := snapshot.(*checkerrors.Service); ok {
			checkErrors = exchange.Of(ctx, service)
		}
	}
	var positions []position
	var published *regionHealth
	for i := range service.Backends {
		b := withMaintenance(service.Backends[i])
		if r.GetRegion() != "" && b.Region != r.GetRegion() {
			continue
		}
		if published == nil || published.region != b.Region { // backends are ordered by region
			published = s.regionHealth(b.Region, service.Name)
		}
		sources := s.healthSources(published, *b)
		sources.checkErrors = checkErrors[b.Set.Cluster]
		for _, j := range byID(b.Set.Endpoints) {
			positions = append(positions, position{&sources, b, j})
		}
	}
	part, next, err := objectapi.Page(r.GetPage(), positions,
		func(p position) string { return p.backend.Set.Cluster + "/" + p.backend.Set.Endpoints[p.index].ID },
		func(p position) *pb.EndpointInfo { return p.healthSources.endpoint(*p.backend, p.index) })
	return &pb.EndpointsResponse{Service: service.Name.String(), Endpoints: part, NextPage: next}, err
}

// withMaintenance returns a copy of a backend with its endpoints in maintenance (Withheld) appended as draining.
func withMaintenance(b catalog.Backend) *catalog.Backend {
	if len(b.Withheld) > 0 { // the appends below must not change the catalog's data
		b.Set = new(*b.Set)
		b.Set.Endpoints, b.Health = slices.Clip(b.Set.Endpoints), slices.Clip(b.Health)
	}
	for _, w := range b.Withheld {
		b.Set.Endpoints = append(b.Set.Endpoints, *w.Endpoint)
		b.Health = append(b.Health, catalog.Draining)
	}
	return &b
}

// byID returns the indices of the endpoints in the order of their ids.
func byID(endpoints []catalog.Endpoint) []int {
	order := make([]int, len(endpoints))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int { return strings.Compare(endpoints[i].ID, endpoints[j].ID) })
	return order
}

// regionHealth holds the health that a region has published for a service, by cluster.
type regionHealth struct {
	region     string
	tables     map[string]map[string]catalog.Health // by cluster, and then by endpoint ID
	staleSince map[string]time.Time                 // since when the source has been unreadable
}

func (s *Server) regionHealth(region string, service catalog.ServiceName) *regionHealth {
	out := &regionHealth{region: region, tables: map[string]map[string]catalog.Health{}, staleSince: map[string]time.Time{}}
	s.Catalog.Records(region, catalog.RecordHealth, func(rec *catalog.Record) bool {
		if rec.Health.Service == service {
			out.tables[rec.Health.Cluster] = rec.Health.Health
		}
		return true
	})
	s.Catalog.Records(region, catalog.RecordCluster, func(rec *catalog.Record) bool {
		out.staleSince[rec.Cluster.Name] = rec.Cluster.StaleSince
		return true
	})
	return out
}

// healthSources holds what can override the health that Kubernetes or a services file reports for one cluster's endpoints.
type healthSources struct {
	table        map[string]catalog.Health // agreed on by the region
	gossip       map[string]catalog.Health // newer, not confirmed yet
	reachChanged time.Time                 // when the region's reachability last changed
	staleSince   time.Time                 // since when the source has been unreadable
	checkErrors  map[string]string         // by the ID of the endpoint
	probedHere   bool                      // the region is unreachable, so this replica probes its endpoints
}

func (s *Server) healthSources(published *regionHealth, b catalog.Backend) healthSources {
	sources := healthSources{
		table: published.tables[b.Set.Cluster], gossip: map[string]catalog.Health{},
		reachChanged: s.ReachSince(b.Region), staleSince: published.staleSince[b.Set.Cluster],
	}
	for _, ch := range s.Catalog.PendingHealth(b.Set.Cluster) {
		if ch.Service == b.Set.Service {
			sources.gossip[ch.Endpoint] = ch.Health
		}
	}
	reach := s.Catalog.Conditions().Reach[b.Region]
	sources.probedHere = reach == catalog.ControlPlaneLost || reach == catalog.Out
	return sources
}

// sourceOf names the origin of an endpoint's effective health: "source", "region", "gossip" or "probe", each overriding the one
// before. The catalog does not record this replica's probes, so they are named only if they changed the result.
func (s *healthSources) sourceOf(e *catalog.Endpoint, effective catalog.Health) string {
	origin, health := "source", e.Health
	if e.Health == catalog.Draining && effective == catalog.Draining { // the source drains it, whatever its checks say
		return origin
	}
	if h, ok := s.table[e.ID]; ok {
		origin, health = "region", h
	}
	if h, ok := s.gossip[e.ID]; ok {
		origin, health = "gossip", h
	}
	if s.probedHere && health != effective {
		return "probe"
	}
	return origin
}

// reason says why an endpoint is unhealthy, degraded or withdrawn.
func (s *healthSources) reason(b *catalog.Backend, i int, decidedBy string) string {
	e := &b.Set.Endpoints[i]
	switch source := setmerge.SourceOf(b.Set, e); {
	case b.Health[i] == catalog.Draining && source == setmerge.Kube: // the last pods of a cluster, on a dead node
		return s.checkErrors[e.ID]
	case b.IsUnproven(i):
		return "no replica reaches it, so it is only a last resort"
	case b.IsPaused(i):
		return "it has refused a connection, and is paused until the next probe"
	case b.Health[i] != catalog.Unhealthy && b.Health[i] != catalog.Degraded:
		return ""
	case decidedBy == "probe":
		return "its cluster's replicas are unreachable, and it does not answer this replica's probes"
	case s.checkErrors[e.ID] != "":
		return plainerror.Rewrite(s.checkErrors[e.ID])
	case source == setmerge.Kube && !b.Counts(i):
		return "its pod is starting or stopping"
	case source == setmerge.Kube:
		return "its pod is not ready"
	case source == setmerge.Machine || (b.Set.Check != nil || b.Set.HasDefaultCheck()) && decidedBy != "source":
		return "its health check fails"
	}
	return "its source reports it as " + b.Health[i].String()
}

func (s *healthSources) endpoint(b catalog.Backend, i int) *pb.EndpointInfo {
	e := &b.Set.Endpoints[i]
	published := b.Health[i]
	if published == catalog.Unhealthy && (!b.Counts(i) || b.IsPaused(i) || b.IsUnreached(i)) { // these are published as other values
		published = b.Reported(i)
	}
	out := &pb.EndpointInfo{
		Id: e.ID, Address: e.Address.String(), Region: b.Region, Zone: e.Zone, Cluster: b.Set.Cluster,
		Hostname: e.Hostname, Weight: e.Weight, Health: b.Health[i].String(), HealthFrom: s.sourceOf(e, published), Stale: b.Stale,
		Origin: cmp.Or(e.Origin, b.Set.Source),
	}
	out.Reason = s.reason(&b, i, out.HealthFrom)
	for _, p := range b.Set.Ports {
		if out.Ports == nil {
			out.Ports = map[string]uint32{}
		}
		out.Ports[p.Name] = uint32(e.PortNumber(p))
	}
	firstWithheld := len(b.Health) - len(b.Withheld) // withMaintenance has put these endpoints last
	switch {
	case i >= firstWithheld:
		out.HealthFrom = "maintenance"
		out.Since = feature.Timestamp(b.Withheld[i-firstWithheld].Entries[0].Written)
	case out.HealthFrom == "probe":
		out.Since = feature.Timestamp(s.reachChanged)
	case b.Stale && !s.staleSince.IsZero():
		out.Since = feature.Timestamp(s.staleSince)
	case b.Stale: // the source is readable, so the data is stale because the region is unreachable
		out.Since = feature.Timestamp(s.reachChanged)
	}
	return out
}
