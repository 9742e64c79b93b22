package operator

import (
	"context"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill/drillstore"
	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/failover/evacuation"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/limits"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/replica/diagnose"
)

// briefSnapshot returns a view with only the facts that are cheap to collect. features come first in its list of features.
func (s *Server) briefSnapshot(services []*catalog.Service, features ...feature.Snapshot) *diagnose.View {
	v := &diagnose.View{
		Now: s.Now(), Self: s.Self, TrustDomain: s.TrustDomain, Zone: s.Zone,
		Started: s.Started, About: s.Store.About(), Stats: s.Raft.Stats(), RaftErrors: s.Raft.Health(),
		Conditions: s.Catalog.Conditions(), Services: services, KnownRegions: s.Known.Regions(),
	}
	v.Features = append(features, s.Facts.SnapshotFeatures()...)
	s.Facts.AddBrief(v)
	observer := s.observer()
	v.Members = observer.Members(v.Stats)
	observer.AddRegions(v)
	return v
}

// snapshot takes a snapshot of everything that this replica knows.
func (s *Server) snapshot() *diagnose.View {
	drills := &drillrun.Snapshot{Drills: s.Catalog.Drills(), Gates: drillstore.Gates(s.Catalog)}
	evacuations := &evacuation.Snapshot{Scoped: s.Catalog.ScopedEvacuations()}
	certificates := s.Facts.Certificates()
	v := s.briefSnapshot(s.Catalog.Services(), certificates, evacuations, drills)
	if len(certificates.Chain) > 1 {
		v.OwnCA = identity.CertKeyID(certificates.Chain[1])
	}
	v.Refusals = s.Catalog.Refusals() // the exports that export rules refuse
	v.Objects = s.Store.All()
	v.Trust = s.Trust.List()
	v.Usage = limits.Measure(s.Catalog, v.KnownRegions)
	v.RegionTrust = s.RegionTrust.ByRegion()
	v.UnsignedCopies = s.Catalog.UnsignedCopies()
	v.XDS = s.XDS.Status(&pb.XDSStatusRequest{Clients: true})
	foreign := s.Known.UnadoptedObjects()
	s.Raft.Read(func(st *state.State) {
		v.CommonProtocol = st.CommonProtocol()
		v.Conflicts, v.Secrets = st.Conflicts(), st.Secrets()
		_, v.Refused = st.Adoptable(foreign, v.Now) // the other regions' objects that this region rejects
	})
	s.Facts.AddForStatus(v)
	// Find the version of the trust list that the authority region has published. v.Trust is the list in use here.
	s.Catalog.Records(s.Known.Authority(), catalog.RecordTrust, func(rec *catalog.Record) bool {
		if list, err := identity.ReadList(rec.Trust.List); err == nil {
			v.PublishedTrustSequence = list.Sequence
		}
		return true
	})
	v.Unreached = slices.DeleteFunc(v.Unreached, v.LacksOnlyUDP) // another check reports blocked UDP
	v.CountServices()
	return v
}

// registry returns the entries of the region registry, by name.
func (s *Server) registry() map[string]*catalog.Region {
	out := map[string]*catalog.Region{}
	for _, region := range s.Known.Registry() {
		out[region.Name] = region
	}
	return out
}

// Status returns the state of the federation as this replica sees it.
func (s *Server) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	result := s.Health.Current(ctx) // this may wait briefly, so it precedes the snapshot
	v := s.snapshot()
	out := v.Status()
	out.Build = version(v.CommonProtocol, v.About.Protocol)
	// Self comes from the data directory, which an older release may have written. Report this binary's protocols instead.
	out.Self.MinProtocol = state.MinProtocol
	out.Self.MaxProtocol = state.Protocol
	result.WriteStatus(out)
	return out, nil
}
