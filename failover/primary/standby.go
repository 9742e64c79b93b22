package primary

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/source/probe"
)

const (
	// steadyFor is how long a region must be seen as a standby, or as none, before that is recorded. When another tool switches a database,
	// the new primary may pass its check before the old one has failed its own, and that must not cost it the succession.
	steadyFor  = 15 * time.Second
	sightEvery = 2 * time.Second
)

// sighting is what the leader has seen of its region's servers, while the primary of a term worked.
type sighting struct {
	of        catalog.StandbyRecord
	isStandby bool
	since     time.Time
}

// sightings has the current one of each service, for one leadership.
type sightings map[catalog.ServiceName]sighting

// recordStandbys stores for which services the local region is a standby, once that has been so for [steadyFor].
func (x *Service) recordStandbys(ctx context.Context, seen sightings) error {
	var errs []error
	for _, s := range x.Catalog.SingleWriters() {
		p, c := s.Primary, x.Catalog.Conditions()
		writers := s.Writers(c)
		isBesidePrimary := p.To == "" && p.Region != c.Region && c.Reach[p.Region] == catalog.Reachable && slices.Contains(writers, p.Region)
		if !isBesidePrimary || !x.isCurrent(s.Name) {
			delete(seen, s.Name)
			continue
		}
		now := sighting{p.Standby(), !slices.Contains(writers, c.Region) && x.hasRunningServer(ctx, s, c.Region), time.Now()}
		if last := seen[s.Name]; last.of == now.of && last.isStandby == now.isStandby {
			now.since = last.since
		}
		seen[s.Name] = now
		if now.isStandby == slices.Contains(p.Standbys, c.Region) || time.Since(now.since) < steadyFor {
			continue
		}
		var record catalog.StandbyRecord // of no term
		if now.isStandby {
			record = now.of
		}
		_, err := x.own.Write(ctx, catalog.StandbyKey(c.Region, s.Name), record)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// isCurrent is false while the region may have missed a term of a service.
func (x *Service) isCurrent(name catalog.ServiceName) bool {
	return feature.MayWrite(x.About()) && x.Catalog.Confirmation().Covers(name)
}

// hasRunningServer reports whether an endpoint in a region accepts a connection. A stopped server fails its check as a standby does, but
// would start again as whatever it was, which may be a primary with old data.
//
// A Kubernetes Service without endpoints counts too, because that is all that a selector for the primary shows of a standby.
func (x *Service) hasRunningServer(ctx context.Context, s *catalog.Service, region string) bool {
	for _, b := range s.Backends {
		if b.Region != region {
			continue
		}
		port, hasPort := lists.Find(b.Set.Ports, func(p catalog.Port) bool { return p.Protocol == catalog.TCP })
		if !hasPort || len(b.Set.Endpoints) == 0 && b.Set.Source == kubenames.Origin {
			return true
		}
		for _, e := range b.Set.Endpoints {
			address := netip.AddrPortFrom(e.Address, e.PortNumber(port))
			target := probe.Target{Address: address.String(), Check: catalog.Check{Kind: catalog.CheckTCP, Timeout: time.Second}}
			if x.Probe(ctx, target) == nil {
				return true
			}
		}
	}
	return false
}
