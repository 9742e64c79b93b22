package diagnose

import (
	"context"
	"slices"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/signals/health"
)

const (
	severe    = feature.Error
	warning   = feature.Warning
	info      = feature.Info
	maxListed = feature.MaxListed
)

// examine finds the problems of what every replica has.
func (v *View) examine() []feature.Problem {
	ofRegion := slices.Concat(
		v.checkReady(), v.checkRaft(), v.checkVoters(), v.checkReplicaAddresses(), v.checkUDP(), v.checkDisks(), v.checkEpoch(),
		v.checkTrust(), v.checkRevokedReplicas(), v.checkSecrets(),
	)
	ofCluster := slices.Concat(v.checkProbes(), v.checkImports(), v.checkPermissions())
	return slices.Concat(
		feature.OfRegion(v.Self.Region).Cover(ofRegion),
		feature.OfCluster(v.Self.Cluster).Cover(ofCluster),
		v.checkUnregistered(), v.CheckReach(), v.checkStreams(), v.checkRemoteReplicas(), v.checkClocks(), v.checkBuilds(),
		v.checkRegionTrust(), v.checkSignatures(), v.checkWrites(), v.checkLimits(),
		v.checkSources(), v.checkLocalSources(), v.checkServices(), v.checkPanics(), v.checkEndpointAddresses(),
		health.CheckTraffic(v.Traffic),
	)
}

// ownProblems returns all that this replica reports, in the order of [health.CompareProblems].
func (v *View) ownProblems() []*pb.Problem {
	facts := v.Facts()
	found := lists.FlatMap(v.Features, func(s feature.Snapshot) []feature.Problem { return s.Examine(facts) })
	problems := health.WithoutHidden(feature.Visible(append(found, v.examine()...), v.Now), v.circumstances())
	v.downgradeStarting(problems)
	slices.SortStableFunc(problems, health.CompareProblems)
	return problems
}

func (v *View) circumstances() health.Circumstances {
	c := health.Circumstances{
		Replicas:   []string{v.Self.Name},
		Conditions: v.Conditions,
		Services:   v.Services,
		Clusters:   map[string]string{},
		Traffic:    v.Traffic,
	}
	for _, cluster := range v.Clusters {
		if r := v.region(cluster.Region); r != nil && !r.removed() {
			c.Clusters[cluster.Name] = cluster.Region
		}
	}
	return c
}

// Examine merges this replica's problems with the reports of the region's other replicas, finds their causes, and adds the other
// inputs of health. First it lets the features ask other replicas for details.
func (v *View) Examine(ctx context.Context, reports []Report) *health.Examination {
	c := v.circumstances()
	c.Calls = func() health.Calls { return health.Calls{} }
	for i, snapshot := range v.Features {
		if investigator, ok := snapshot.(health.Investigator); ok {
			v.Features[i] = investigator.Investigate(ctx, v.Traffic)
		}
		if source, ok := snapshot.(health.CallSource); ok {
			c.Calls = func() health.Calls { return source.Calls(ctx) }
		}
	}
	for _, r := range reports {
		if r.Err == nil {
			c.Replicas = append(c.Replicas, r.Replica)
		}
	}
	problems := health.FindCauses(merge(v.Self, v.ownProblems(), reports), c)
	listed := limitSize(health.Abridge(problems), rpc.MaxMessage/2, v.regionSubject())
	return &health.Examination{
		Check:        &pb.CheckResponse{Problems: listed, Checked: problem.OfReplicas()},
		Unabridged:   problems,
		Regions:      namesOf(slices.DeleteFunc(slices.Clone(v.Regions), (*RegionView).removed)),
		Clusters:     c.Clusters,
		ReplicaCount: len(v.Members),
		Traffic:      v.Traffic,
		Starting:     v.startingServices(),
	}
}
