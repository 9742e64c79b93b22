package evacuation

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/locality"
)

// The limits of evacuations.
const (
	minDuration = time.Second
	maxDuration = 24 * time.Hour
	maxReason   = 256 // bytes
	// maxScoped is how many evacuations of operators can be active. That of a whole region is never refused.
	maxScoped = 256
)

// Service answers the operator's calls about evacuations.
type Service struct {
	evacuationpb.UnimplementedEvacuationsServer
	*objectapi.Store
	// World returns what a plan is made of, and Callers the traffic that really reaches endpoints.
	World   func(ctx context.Context, region string) drill.World
	Callers ledger.Reader
	// TestStandbys sends the test requests to where the traffic would go.
	TestStandbys func(context.Context, catalog.Drill) []drill.Finding
}

// Feature returns what a replica runs for evacuations.
func (s *Service) Feature(raft feature.Raft) feature.Feature {
	collect := func(ctx context.Context) error { return s.deleteEnded(ctx, raft) }
	return feature.Feature{
		Register: func(r grpc.ServiceRegistrar) { evacuationpb.RegisterEvacuationsServer(r, s) },
		Tasks:    []feature.Task{{Name: "delete the evacuations that have ended", Every: time.Minute, Do: collect}},
	}
}

func (s *Service) facts() *feature.Facts {
	return &feature.Facts{
		Now:        s.Now(),
		Conditions: s.Catalog.Conditions(),
		Services:   s.Catalog.Services(),
		Members:    s.Known.Regions(),
	}
}

// Start implements the gRPC service.
func (s *Service) Start(ctx context.Context, r *evacuationpb.StartRequest) (*pb.EvacuationInfo, error) {
	e, err := s.parse(r)
	if err != nil {
		return nil, err
	}
	active := slices.DeleteFunc(slices.Clone(s.Catalog.ScopedEvacuations()), (*catalog.ActiveEvacuation).FromCluster)
	if current, exists := s.current(e.Scope); exists {
		e.From, e.Since = current.Share, current.Since
		if e.Reason == "" && current.Phase != catalog.PhaseReturn { // during the return, the command starts other work
			e.Reason = current.Reason
		}
	} else if len(active) >= maxScoped && !e.TakesRegionAtOnce() {
		return nil, apierror.Unmet("TOO_MANY", "%d evacuations are active, which is the limit; evacuate a wider scope, "+
			"or stop some of those that \"federator evacuate\" lists", len(active))
	}
	o, err := s.write(ctx, e)
	if err != nil {
		return nil, err
	}
	const dryRun = false
	if s.CatchUp(ctx, dryRun) != nil {
		return nil, apierror.Unmet("BEHIND", "the evacuation has started, but this replica is behind its region, and cannot tell "+
			"which services stay; to see them, run on another replica: federator evacuate")
	}
	started := &catalog.ActiveEvacuation{ScopedEvacuation: e, Object: o, Phase: e.Shape.Phase(0), Share: e.From}
	if current, exists := s.current(e.Scope); exists { // unless it has already ended
		started.Share = current.Share
	}
	return describe(s.facts(), started), nil
}

// parse returns the evacuation that a request asks for.
func (s *Service) parse(r *evacuationpb.StartRequest) (e catalog.ScopedEvacuation, err error) {
	if known := s.Known.Regions(); !slices.Contains(known, r.GetScope().GetRegion()) {
		return e, apierror.Missing("region", r.GetScope().GetRegion(), known)
	}
	if e.Scope, err = ParseScope(r.GetScope()); err != nil {
		return e, err
	}
	duration, ramp, back := r.GetDuration().AsDuration(), r.GetRamp().AsDuration(), r.GetReturn().AsDuration()
	switch {
	case duration < minDuration || duration > maxDuration:
		return e, apierror.Invalid("an evacuation lasts %s to %s, found %s; to extend it, repeat the command later", minDuration, maxDuration, duration)
	case ramp < 0 || ramp > duration:
		return e, apierror.Invalid("the ramp is part of the duration, so it must be from 0s to %s, found %s", duration, ramp)
	case r.GetPercent() < 1 || r.GetPercent() > 100:
		return e, apierror.Invalid("an evacuation moves 1 to 100 percent of the traffic, found %d", r.GetPercent())
	case len(r.GetReason()) > maxReason:
		return e, apierror.Invalid("the reason is too long (limit %d bytes, found %d)", maxReason, len(r.GetReason()))
	}
	if err := checkReturn(back); err != nil {
		return e, err
	}
	e.Target = r.GetPercent() * perPercent
	e.Shape = catalog.Shape{Ramp: catalog.Duration(ramp), Hold: catalog.Duration(duration - ramp), Return: catalog.Duration(back)}
	e.Started = s.Now().UTC()
	e.Since = e.Started
	e.Reason = r.GetReason()
	e.Forced = r.GetForce()
	e.CloseAllAfter = catalog.Duration(r.GetCloseAllAfter().AsDuration())
	e.CloseConnections = r.GetCloseConnections() || e.CloseAllAfter > 0
	if err := catalog.ValidateCloseAllAfter(e.CloseAllAfter, e.Shape); err != nil {
		return e, apierror.Invalid("%v", err)
	}
	if e.CloseAllAfter > 0 && e.Target < locality.Unit {
		return e, apierror.Invalid("only an evacuation of 100 percent can close all connections, found %d percent", r.GetPercent())
	}
	if _, exists := s.current(e.Scope); exists { // its endpoints may be gone during the work
		return e, nil
	}
	return e, s.checkExists(e.Scope)
}

func checkReturn(d time.Duration) error {
	if d < 0 || d > maxDuration {
		return apierror.Invalid("the return takes 0s to %s, found %s", maxDuration, d)
	}
	return nil
}

// ParseScope converts and validates the scope of a request.
func ParseScope(r *evacuationpb.Scope) (scope catalog.Scope, err error) {
	scope = catalog.Scope{Region: r.GetRegion(), Zone: r.GetZone(), Cluster: r.GetCluster()}
	if r.GetService() != "" {
		scope.Service, err = catalog.ParseServiceName(r.GetService())
	}
	if err = errors.Join(err, scope.Validate()); err != nil {
		return scope, apierror.Invalid("%v", err)
	}
	return scope, nil
}

// checkExists refuses a misspelled zone, cluster or service, whose evacuation would seem to work and move nothing.
func (s *Service) checkExists(scope catalog.Scope) error {
	cond := s.Catalog.Conditions()
	var zones, clusters []string
	for _, at := range cond.Localities {
		if at.Region == scope.Region && at.Zone != "" {
			zones = append(zones, at.String())
		}
	}
	for cluster, region := range cond.ClusterRegion {
		if region == scope.Region {
			clusters = append(clusters, cluster)
		}
	}
	slices.Sort(clusters)
	switch zone := scope.Region + "/" + scope.Zone; {
	case scope.Zone != "" && !slices.Contains(zones, zone):
		return apierror.Missing("zone", zone, zones)
	case scope.Cluster != "" && cond.ClusterRegion[scope.Cluster] != "" && !slices.Contains(clusters, scope.Cluster):
		return apierror.Invalid("cluster %s is in region %s, and not in %s", scope.Cluster, cond.ClusterRegion[scope.Cluster], scope.Region)
	case scope.Cluster != "" && !slices.Contains(clusters, scope.Cluster):
		return apierror.Missing("cluster", scope.Cluster, clusters)
	case scope.Service != (catalog.ServiceName{}):
		_, err := apierror.FindService(s.Catalog, scope.Service.String())
		return err
	}
	return nil
}

// current returns an operator's active evacuation of exactly this scope.
func (s *Service) current(scope catalog.Scope) (catalog.ActiveEvacuation, bool) {
	for _, e := range s.Catalog.ScopedEvacuations() {
		if e.Scope == scope && !e.FromCluster() {
			return *e, true
		}
	}
	return catalog.ActiveEvacuation{}, false
}

// write stores an evacuation. It then deletes one that an older release has stored for the scope, so that no traffic returns in between.
func (s *Service) write(ctx context.Context, e catalog.ScopedEvacuation) (*catalog.Object, error) {
	o, err := s.Write(ctx, e.Scope.Key(catalog.KindScopedEvacuation), e)
	if older := e.Scope.Key(catalog.KindEvacuation); err == nil && s.Find(older.Kind, older.Name) != nil {
		_, err = s.Write(ctx, older, nil)
	}
	return o, err
}

// Stop implements the gRPC service.
func (s *Service) Stop(ctx context.Context, r *evacuationpb.StopRequest) (*evacuationpb.StopResponse, error) {
	scope, err := ParseScope(r.GetScope())
	if err != nil {
		return nil, err
	}
	back := r.GetReturn().AsDuration()
	if err := checkReturn(back); err != nil {
		return nil, err
	}
	current, exists := s.current(scope)
	if back == 0 || !exists || current.Share == 0 {
		return &evacuationpb.StopResponse{}, s.stop(ctx, scope)
	}
	e := current.ScopedEvacuation
	e.Target, e.From = current.Share, 0
	e.Shape = catalog.Shape{Return: catalog.Duration(back)}
	e.Started = s.Now().UTC()
	_, err = s.write(ctx, e)
	return &evacuationpb.StopResponse{}, err
}

func (s *Service) stop(ctx context.Context, scope catalog.Scope) error {
	keys := []catalog.ObjectKey{scope.Key(catalog.KindEvacuation), scope.Key(catalog.KindScopedEvacuation)}
	keys = slices.DeleteFunc(keys, func(key catalog.ObjectKey) bool { return s.Find(key.Kind, key.Name) == nil })
	if len(keys) == 0 {
		return s.notEvacuated(scope)
	}
	for _, key := range keys {
		if _, err := s.Write(ctx, key, nil); err != nil {
			return err
		}
	}
	return nil
}

// notEvacuated returns the error for a scope that has no evacuation of an operator.
func (s *Service) notEvacuated(scope catalog.Scope) error {
	var others []string
	for _, e := range s.Catalog.ScopedEvacuations() {
		if e.FromCluster() && e.Scope == scope {
			cluster, name, _ := strings.Cut(e.Object.Name, "/")
			return apierror.Unmet("FROM_KUBERNETES", "this evacuation comes from Kubernetes; delete the Evacuation %s in cluster %s", name, cluster)
		}
		others = append(others, Arguments(e.Scope))
	}
	slices.Sort(others)
	return apierror.Missing("evacuation", Arguments(scope), others)
}

// deleteEnded deletes the evacuations that this region wrote, some time after they have ended everywhere.
func (s *Service) deleteEnded(ctx context.Context, raft feature.Raft) error {
	return feature.DeleteOwn(ctx, raft, s.Catalog, catalog.KindScopedEvacuation, func(_ *catalog.Object, e *catalog.ScopedEvacuation) bool {
		return s.Now().Sub(e.Until()) > time.Hour
	})
}
