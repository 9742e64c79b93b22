package operator

import (
	"context"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/failover/evacuation"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/limits"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/replica/corekinds"
	"github.com/federator/federator/replica/diagnose"
	"github.com/federator/federator/signals/health"
)

// briefSnapshot returns a view with only the facts that are cheap to collect. features come first in its list of features.
func (s *Server) briefSnapshot(services []*catalog.Service, features ...feature.Snapshot) *diagnose.View {
	v := &diagnose.View{
		Now: s.Now(), Self: s.Self, Pods: diagnose.Pods(s.Pods), TrustDomain: s.TrustDomain, Zone: s.Zone, DNS: s.DNS,
		Started: s.Started, WaitingFor: s.WaitingFor(), About: s.Store().About(), Stats: s.Raft.Stats(), RaftErrors: s.Raft.Health(),
		Conditions: s.Catalog.Conditions(), Services: services, KnownRegions: s.Known.Regions(),
	}
	v.Features = append(features, s.snapshotFeatures()...)
	observer := s.observer()
	v.Members = observer.Members(v.Stats)
	observer.AddRegions(v)
	return v
}

// snapshot takes a snapshot of everything that this replica knows.
func (s *Server) snapshot() *diagnose.View {
	drills := &drillrun.Snapshot{Drills: s.Catalog.Drills(), Gates: s.Catalog.Gates()}
	evacuations := &evacuation.Snapshot{Scoped: s.Catalog.ScopedEvacuations()}
	certificates := s.snapshotCertificates()
	v := s.briefSnapshot(s.Catalog.Services(), certificates, evacuations, drills)
	if len(certificates.Chain) > 1 {
		v.OwnCA = identity.CertKeyID(certificates.Chain[1])
	}
	v.CacheError = s.CacheError()
	v.Refusals = s.Catalog.Refusals() // the exports that export rules refuse
	v.Objects = s.Store().All()
	v.Trust = s.Trust.List()
	v.Usage = limits.Measure(s.Catalog, v.KnownRegions)
	v.RegionTrust = corekinds.RegionTrust{Store: s.Store()}.ByRegion()
	v.UnsignedCopies = s.Catalog.UnsignedCopies()
	s.addOptionalParts(v)
	foreign := s.Known.ForeignObjects()
	s.Raft.Read(func(st *state.State) {
		v.CommonProtocol = st.CommonProtocol()
		v.Conflicts, v.Secrets = st.Conflicts(), st.Secrets()
		_, v.Refused = st.Adoptable(foreign, nil, v.Now) // the other regions' objects that this region rejects
	})
	v.LockedSecrets = map[string]error{}
	for _, secret := range v.Secrets {
		v.LockedSecrets[secret.Name] = s.LockedOut(secret.Name) // why this replica cannot decrypt it, or nil
	}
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

// addOptionalParts adds the state of the components that not every replica has.
func (s *Server) addOptionalParts(v *diagnose.View) {
	if s.Imports != nil {
		v.Imports = new(diagnose.Imports(s.Imports()))
	}
	if s.XDS != nil {
		v.XDS = s.XDS.Status(&pb.XDSStatusRequest{Clients: true})
	}
	if s.Unreached != nil {
		for _, u := range s.Unreached() {
			v.Unreached = append(v.Unreached, diagnose.Unreached(u))
		}
	}
	if s.MissingRights != nil {
		for _, r := range s.MissingRights() {
			v.MissingRights = append(v.MissingRights, diagnose.MissingRight(r))
		}
	}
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
	var result *health.Result
	if s.Health != nil {
		result = s.Health.Current(ctx) // this may wait briefly, so it precedes the snapshot
	}
	v := s.snapshot()
	out := v.Status()
	out.Build = version(v.CommonProtocol, v.About.Protocol)
	// Self comes from the data directory, which an older release may have written. Report this binary's protocols instead.
	out.Self.MinProtocol = state.MinProtocol
	out.Self.MaxProtocol = state.Protocol
	if result != nil {
		result.WriteStatus(out)
	}
	return out, nil
}
