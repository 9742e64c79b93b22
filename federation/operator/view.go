package operator

import (
	"maps"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/diagnose"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/region/limits"
	"github.com/federator/federator/internal/sidecar"
	"github.com/federator/federator/peering/pb"
	"github.com/federator/federator/peering/replication"
)

// snapshot takes a snapshot of everything that this replica knows.
func (s *Server) snapshot() *diagnose.View {
	v := &diagnose.View{
		Now: s.Now(), Self: s.Self, Pods: diagnose.Pods(s.Pods), TrustDomain: s.TrustDomain, Zone: s.Zone, DNS: s.DNS,
		Started: s.Started, WaitingFor: s.WaitingFor(),
		Stats: s.Raft.Stats(), RaftErrors: s.Raft.Health(), CacheError: s.CacheError(),
		Conditions: s.Catalog.Conditions(), Services: s.Catalog.Services(), Refusals: s.Catalog.Refusals(), Objects: s.objects(), Policies: s.Catalog.ClusterPolicies(),
		Drills: s.Catalog.Drills(), Gates: s.Catalog.Gates(), KnownRegions: s.Known.Regions(),
		Renewal: s.Renewal(), Trust: s.Trust.List(), CA: s.Rotations.Status(), CAFault: s.Rotations.Fault(),
	}
	v.Usage = limits.Measure(s.Catalog, v.KnownRegions)
	v.RegionTrust, v.UnsignedCopies = s.regionTrust(), s.Catalog.UnsignedCopies()
	v.TrafficStatuses = s.trafficStatuses()
	v.AccessStatuses = sidecar.AccessStatuses(s.Catalog, s.Sidecars.Directory(), s.Self.Cluster, s.TrustDomain)
	v.Features = s.snapshotFeatures()
	s.addOptionalParts(v)
	foreign := s.Known.ForeignObjects()
	s.Raft.Read(func(st *state.State) {
		v.About, v.CommonProtocol = st.About(), st.CommonProtocol()
		v.Conflicts, v.Secrets = st.Conflicts(), st.Secrets()
		_, v.Refused = st.Adoptable(foreign, nil, v.Now)
	})
	v.LockedSecrets = map[string]error{}
	for _, secret := range v.Secrets {
		v.LockedSecrets[secret.Name] = s.LockedOut(secret.Name)
	}
	for _, der := range s.Chain() {
		if c, err := identity.ParseCertificate(der); err == nil {
			v.Chain = append(v.Chain, c)
		}
	}
	s.Catalog.Records(s.Known.Authority(), catalog.RecordTrust, func(rec *catalog.Record) bool {
		if list, err := identity.ReadList(rec.Trust.List); err == nil {
			v.PublishedTrustSequence = list.Sequence
		}
		return true
	})
	v.Members = s.members(v.Stats)
	v.Unreached = slices.DeleteFunc(v.Unreached, v.LacksOnlyUDP)
	s.addRegions(v)
	v.CountServices()
	return v
}

// addOptionalParts adds the state of the components that not every replica has.
func (s *Server) addOptionalParts(v *diagnose.View) {
	if s.Provenance != nil {
		v.Tainted = s.Provenance.Findings()
	}
	if s.EndpointFault != nil {
		v.BundleEndpointFault = s.EndpointFault()
	}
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
	if s.Attesting != nil {
		v.AttestSince, v.AttestError = s.Attesting()
	}
	if s.Signing != nil {
		v.PodSigningSince, v.PodSigningError = s.Signing()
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

// addRegions adds every known region and its clusters to the view.
func (s *Server) addRegions(v *diagnose.View) {
	registry := s.registry()
	links := map[string]*replication.LinkStatus{}
	for _, l := range s.Links() {
		links[l.Region] = &l
	}
	names := map[string]bool{s.Self.Region: true, s.Known.Authority(): true}
	for _, name := range s.Catalog.Known() {
		names[name] = true
	}
	for name := range registry {
		names[name] = true
	}
	for name := range links {
		names[name] = true
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		r := &diagnose.RegionView{
			Name: name, Own: name == s.Self.Region, Authority: name == s.Known.Authority(),
			Record: registry[name], Version: s.Catalog.Version(name), Reach: v.Conditions.Reach[name],
			Since: s.ReachSince(name), Link: links[name], RTT: v.Conditions.RTT[name],
		}
		if r.Own {
			r.Version = v.Stats.Version
		}
		v.Regions = append(v.Regions, r)
		v.CountMembers(r)
		s.Catalog.Records(name, catalog.RecordCluster, func(rec *catalog.Record) bool {
			v.Clusters = append(v.Clusters, diagnose.ClusterView{Cluster: *rec.Cluster, Region: name})
			r.Clusters++
			return true
		})
	}
}
