package diagnose

import (
	"cmp"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/signals/health"
)

// examine runs the examinations of the replica and of its features, in the order in which check lists them.
func (v *View) examine() []feature.Examination {
	facts := v.Facts()
	areas := map[feature.Area][]feature.Examination{}
	for _, snapshot := range v.Features {
		for _, e := range snapshot.Examine(facts) {
			areas[e.Area] = append(areas[e.Area], e)
		}
	}
	ofRegion := feature.OfRegion(v.Self.Region).Cover // marks problems as affecting this region
	ofCluster := feature.OfCluster(v.Self.Cluster).Cover
	onlyReplica := !slices.ContainsFunc(v.Members, func(m MemberView) bool { return !m.Self && m.Replica.Region == v.Self.Region })
	onlyRegion := !slices.ContainsFunc(v.Regions, func(r *RegionView) bool { return !r.Own && !r.removed() })
	noHeartbeats := !slices.ContainsFunc(v.Members, func(m MemberView) bool { return !m.Self && !m.LastEvidence.IsZero() })
	noKubernetes := v.Imports == nil
	regionTrustName := "whom region " + v.Self.Region + " trusts: " + describeTrust(v.RegionTrust[v.Self.Region])
	return slices.Concat(
		[]feature.Examination{
			{Name: "readiness of the replicas", Problems: ofRegion(v.checkReady())},
			{Name: "the region's Raft", Problems: ofRegion(v.checkRaft())},
			{Name: "replicas and voters of the region", Problems: ofRegion(v.checkVoters())},
			{Name: "addresses of the region's replicas", Skipped: onlyReplica, Problems: ofRegion(v.checkReplicaAddresses())},
			{Name: "UDP between the replicas", Skipped: noHeartbeats, Problems: ofRegion(v.checkUDP())},
			{Name: "disks and caches", Problems: ofRegion(v.checkDisks())},
			{Name: "epoch and membership of the region", Problems: ofRegion(v.checkEpoch())},
			{Name: "the registry of regions", Problems: v.checkUnregistered()},
			{Name: "reachability of the regions", Skipped: onlyRegion, Problems: v.checkReach()},
			{Name: "replication streams from the other regions", Skipped: onlyRegion, Problems: v.checkStreams()},
			{Name: "replicas of the other regions", Skipped: onlyRegion, Problems: v.checkRemoteReplicas()},
		},
		areas[feature.Networks],
		[]feature.Examination{
			{Name: "clocks", Skipped: noHeartbeats, Problems: v.checkClocks()},
			{Name: "builds and protocols", Problems: v.checkBuilds()},
		},
		areas[feature.Certificates],
		[]feature.Examination{
			{Name: "the trust list", Problems: ofRegion(append(v.checkTrust(), v.checkRevokedReplicas()...))},
			{Name: regionTrustName, Problems: v.checkRegionTrust()},
			{Name: "object signatures", Problems: v.checkSignatures()},
		},
		areas[feature.TrustDomains],
		[]feature.Examination{
			{Name: "sealed secrets", Problems: ofRegion(v.checkSecrets())},
			{Name: "sources of services", Problems: v.checkSources()},
			{Name: "sources on each replica", Problems: v.checkLocalSources()},
			{Name: "services and their endpoints", Problems: v.checkServices()},
			{Name: "health checks", Problems: ofCluster(v.checkProbes())},
			{Name: "requests and connections that clients report", Skipped: len(v.Traffic) == 0, Problems: health.CheckTraffic(v.Traffic)},
			{Name: "panic mode", Problems: v.checkPanics()},
		},
		areas[feature.Services],
		[]feature.Examination{
			{Name: "endpoint addresses", Problems: v.checkEndpointAddresses()},
			{Name: "imports of the Kubernetes cluster", Skipped: noKubernetes, Problems: ofCluster(v.checkImports())},
			{Name: "permissions in the Kubernetes cluster", Skipped: noKubernetes, Problems: ofCluster(v.checkPermissions())},
		},
		areas[feature.Policies],
		areas[feature.Changes],
		areas[feature.Schedules],
		[]feature.Examination{
			{Name: "lost and refused writes", Problems: v.checkWrites()},
			{Name: "supported limits", Problems: v.checkLimits()},
			{Name: "DNS", Problems: ofRegion(v.checkDNS())},
		},
		areas[feature.Clients],
		areas[feature.Other],
	)
}

// Facts returns the part of the view that features may read.
func (v *View) Facts() *feature.Facts {
	facts := &feature.Facts{
		Now:         v.Now,
		TrustDomain: v.TrustDomain,
		Region:      v.Self.Region,
		Cluster:     v.Self.Cluster,
		Replica:     v.Self.Name,
		About:       v.About,
		HasLeader:   v.Stats.Leader != "",
		Conditions:  v.Conditions,
		Services:    v.Services,
		Objects:     v.Objects,
		Members:     v.KnownRegions,
		XDSClients:  v.XDS.GetClients(),
	}
	for i := range v.Members {
		facts.Replicas = append(facts.Replicas, &v.Members[i].Replica)
	}
	for _, r := range v.Regions {
		if !r.removed() {
			facts.Regions = append(facts.Regions, cmp.Or(r.Record, &catalog.Region{Name: r.Name}))
		}
	}
	return facts
}
