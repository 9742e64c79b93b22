package failback

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/evacuation"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/wait"
)

// maxNamed limits the services that one [evacuationpb.Hold] names.
const maxNamed = 100

// The states of a hold, as operators see them.
const (
	stateFailing = "failing"
	stateDelayed = "delayed"
	stateManual  = "manual"
)

// Service answers the operator's calls about the failback.
type Service struct {
	evacuationpb.UnimplementedFailbackServer
	*objectapi.Store
}

// ListHolds implements the gRPC service.
func (s *Service) ListHolds(context.Context, *evacuationpb.ListHoldsRequest) (*evacuationpb.Holds, error) {
	return &evacuationpb.Holds{Holds: summarize(s.Catalog.Services(), s.Catalog.Conditions(), everyHold)}, nil
}

// Release implements the gRPC service.
func (s *Service) Release(ctx context.Context, r *evacuationpb.Scope) (*evacuationpb.Holds, error) {
	scope, err := evacuation.ParseScope(r)
	if err != nil {
		return nil, err
	}
	if scope.Cluster != "" {
		return nil, apierror.Invalid("a failback is delayed for a region or a zone, and not for a cluster")
	}
	key := scope.Key(catalog.KindFailbackRelease)
	release := catalog.FailbackRelease{Scope: scope}
	if earlier := s.Find(key.Kind, key.Name); earlier != nil { // what that has released must stay so
		_ = json.Unmarshal(earlier.Spec, &release)
	}
	through := map[string]time.Time{}
	maps.Copy(through, release.Through)
	services, cond := s.Catalog.Services(), s.Catalog.Conditions()
	released := summarize(services, cond, func(service catalog.ServiceName, h catalog.Hold) bool {
		within := scope.Concerns(service) && h.Region == scope.Region && (scope.Zone == "" || h.Zone == scope.Zone)
		if within && h.Failed.After(through[h.SeenBy]) {
			through[h.SeenBy] = h.Failed
		}
		return within
	})
	if len(released) == 0 {
		return nil, apierror.Unmet("NOT_HELD", "no failback to %s is delayed; \"federator failback\" lists those that are", scope)
	}
	if _, err := s.Write(ctx, key, catalog.FailbackRelease{Scope: scope, Through: through}); err != nil {
		return nil, err
	}
	return &evacuationpb.Holds{Holds: released}, nil
}

func everyHold(catalog.ServiceName, catalog.Hold) bool { return true }

func stateOf(h catalog.Hold) string {
	switch {
	case h.Recovered.IsZero():
		return stateFailing
	case h.Until.IsZero():
		return stateManual
	}
	return stateDelayed
}

// summarize combines the accepted holds by locality and state.
func summarize(services []*catalog.Service, cond *catalog.Conditions, accept func(catalog.ServiceName, catalog.Hold) bool) []*evacuationpb.Hold {
	type key struct {
		at    catalog.Locality
		state string
	}
	type group struct {
		services      []string
		clients       map[string]bool
		failed, until time.Time
	}
	groups := map[key]*group{}
	for _, s := range services {
		for _, h := range s.Holds {
			if !accept(s.Name, h) {
				continue
			}
			k := key{h.Locality, stateOf(h)}
			if groups[k] == nil {
				groups[k] = &group{clients: map[string]bool{}}
			}
			g := groups[k]
			g.services = append(g.services, s.Name.String())
			for region := range cond.Reach {
				if h.AppliesTo(region) {
					g.clients[region] = true
				}
			}
			g.failed = wait.Latest(g.failed, h.Failed)
			g.until = wait.Latest(g.until, h.Until)
		}
	}
	var out []*evacuationpb.Hold
	for k, g := range groups {
		names := slices.Compact(g.services)
		out = append(out, &evacuationpb.Hold{
			Locality:      k.at.String(),
			State:         k.state,
			Services:      names[:min(len(names), maxNamed)],
			ServiceCount:  uint32(len(names)),
			ClientRegions: slices.Sorted(maps.Keys(g.clients)),
			Failed:        feature.Timestamp(g.failed),
			Until:         feature.Timestamp(g.until),
		})
	}
	slices.SortFunc(out, func(a, b *evacuationpb.Hold) int {
		return cmp.Or(cmp.Compare(a.Locality, b.Locality), cmp.Compare(a.State, b.State))
	})
	return out
}
