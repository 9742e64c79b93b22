package reachability

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var codeClusterUnreachable = problem.Regions.Declare("cluster-unreachable", problem.Error, "Cluster's replicas are unreachable",
	problem.See("../operate/recover.md#a-cluster-is-unreachable"), problem.Follows(problem.PausedReplica, problem.LostRegion),
	problem.HiddenBy(problem.LostRegion))

// Snapshot has the clusters whose endpoints this replica probes, by name.
type Snapshot map[string]ProbedCluster

// ProbedCluster is a cluster whose replicas are unreachable.
type ProbedCluster struct {
	Region string
	Since  time.Time
	// Answering is the number of its endpoints that pass their probes.
	Answering int
}

// Snapshot returns the observer's part of "federator check".
func (o *Observer) Snapshot() feature.Snapshot {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := Snapshot{}
	for name, c := range o.clusters {
		s[name] = ProbedCluster{Region: c.region, Since: c.since, Answering: c.answering}
	}
	return s
}

// Examine reports the unreachable clusters that have endpoints.
func (s Snapshot) Examine(facts *feature.Facts) (out []feature.Problem) {
	if len(s) == 0 {
		return out
	}
	endpoints := map[string]int{}
	for _, service := range facts.Services {
		for _, b := range service.Backends {
			endpoints[b.Set.Cluster] += len(b.Set.Endpoints)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s)) {
		c := s[name]
		if endpoints[name] == 0 {
			continue
		}
		out = append(out, feature.Problem{
			Code:     codeClusterUnreachable,
			Subject:  "cluster " + name + " of " + c.Region,
			Affects:  feature.OfCluster(name),
			Since:    c.Since,
			Expected: "a replica of the cluster answers heartbeats",
			Found: fmt.Sprintf("none does; %d of its %d endpoints answer; those that fail get no traffic, and no new ones are published",
				c.Answering, endpoints[name]),
			Action: "check whether its replicas are running and reachable: federator members. Only if the cluster is permanently gone, " +
				"remove each of its replicas with federator leave NAME in region " + c.Region + ", and then run federator cluster delete " + name,
		})
	}
	return out
}
