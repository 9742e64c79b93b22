// Package limits defines the supported size of a federation, and refuses growth beyond it.
//
// A limit is checked before a new join or write is proposed, against this replica's catalog. It is never
// checked when a Raft command is applied, or when data is restored, imported or adopted. Data that is
// already stored therefore always opens, and replicas of different releases compute the same state. In
// return, concurrent writes can exceed a limit slightly.
package limits

import (
	"fmt"
	"strconv"

	"github.com/federator/federator/federation/state"
)

// The limits leave room above the measured size of 100 regions, 100,000 services and 1,000,000 endpoints,
// so that a federation of that size is near none of them.
const (
	MaxRegions  = 120
	MaxClusters = 500
	// MaxReplicas is below the 1,024 replication streams that one replica serves.
	MaxReplicas = 1000
	// MaxRegionReplicas is below the 256 recipients of a sealed secret.
	MaxRegionReplicas = 128
	// MaxServices counts a service once for each cluster that exports it. With their health records, they
	// stay below the 1,048,576 records of one region's stream.
	MaxServices  = 250_000
	MaxEndpoints = 1_200_000
	// MaxObjects counts routes and policies, without deleted ones.
	MaxObjects = 40_000
	// maxObjectCopies limits the objects of a large federation, because a replica holds each region's copy.
	maxObjectCopies = 500_000
)

// The largest federation that has run as a whole, in TestPerformanceSizing. "federator check" warns beyond it.
const (
	TestedRegions = 30
	// TestedCapacities counts the services with a capacity, once for each cluster that exports them.
	TestedCapacities = 3000
)

// warnPercent is the part of a limit above which "federator check" warns.
const warnPercent = 90

// ErrReached matches the error of every refusal.
var ErrReached = &state.Error{Code: "limit-reached", Message: "a supported limit is reached"}

// Limit is the supported maximum of one resource.
type Limit struct {
	// Resource is a plural noun, and Scope is "federation" or "region".
	Resource, Scope string
	Max             int
	// Remedy tells an operator how to make room.
	Remedy string
}

// The limits that do not depend on the size of the federation.
var (
	Regions        = Limit{"regions", "federation", MaxRegions, "check whether an existing region can be joined; only if one is unused, run federator region delete REGION"}
	Clusters       = Limit{"clusters", "federation", MaxClusters, "join an existing cluster, or remove the replicas of an unused one with federator leave NAME"}
	Replicas       = Limit{"replicas", "federation", MaxReplicas, "remove replicas that are not needed with federator leave NAME"}
	RegionReplicas = Limit{"replicas", "region", MaxRegionReplicas, "join another region, or remove replicas that are not needed with federator leave NAME"}
	Services       = Limit{"exported services", "federation", MaxServices, "stop exporting services that other clusters do not call"}
	Endpoints      = Limit{"endpoints", "federation", MaxEndpoints, "stop exporting services that other clusters do not call, or export a load balancer in place of its endpoints"}
)

// Objects returns the limit of routes and policies in a federation of that many regions.
func Objects(regions int) Limit {
	return Limit{"routes and policies", "federation", min(MaxObjects, maxObjectCopies/max(regions, 1)), "delete routes and policies that are not needed"}
}

// String describes the limit, as in "120 regions in a federation".
func (l Limit) String() string {
	return fmt.Sprintf("%s %s in a %s", thousands(l.Max), l.Resource, l.Scope)
}

// check returns an error if an addition grows the resource and ends above the limit.
func (l Limit) check(used, added int) error {
	if added <= 0 || used+added <= l.Max {
		return nil
	}
	return l.refusal()
}

// refusal omits the current usage, so that the status of a source does not change with every other write.
func (l Limit) refusal() error {
	return state.FromCode(ErrReached.Code, fmt.Sprintf("there can be at most %s; %s", l, l.Remedy))
}

// Use is the current amount of a resource.
type Use struct {
	Limit
	Used int
}

// Near reports whether the operator should be warned.
func (u Use) Near() bool { return u.Used*100 > u.Max*warnPercent }

// Reached reports whether further growth is refused.
func (u Use) Reached() bool { return u.Used >= u.Max }

// Amount describes the use, as in "1,150,000 endpoints".
func (u Use) Amount() string { return thousands(u.Used) + " " + u.Resource }

func thousands(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", thousands(n/1000), n%1000)
}
