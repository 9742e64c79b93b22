package health

import (
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
)

// Examination is the outcome of one run of the checks. It is never changed once a [Monitor] has it.
type Examination struct {
	// Began is when the checks started.
	Began time.Time
	// Check is the answer of "federator check", which lists only the first problems of each code.
	Check *pb.CheckResponse
	// Unabridged has every problem that this replica found, and those that the other replicas of its region have reported.
	Unabridged []*pb.Problem
	// Regions are the members of the federation, and Clusters has the region of each of their clusters.
	Regions  []string
	Clusters map[string]string
	// ReplicaCount is the number of replicas in all regions.
	ReplicaCount int
	// Traffic is what the problems about failing requests and connections rest on.
	Traffic map[Destination]Traffic
	// Starting has the new services that have never served, and have no callers.
	Starting map[catalog.ServiceName]bool
}

// isStarting reports whether a service without a serving endpoint is new. It may be newer than the examination.
func (e *Examination) isStarting(s *catalog.Service) bool {
	if e.Began.IsZero() {
		return false
	}
	return e.Starting[s.Name] || !slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool { return !b.Set.CreatedAt.After(e.Began) })
}

// Destination is something that clients call. A service need not be exported.
type Destination struct {
	Name     catalog.ServiceName
	External bool
	// Gateway is true for the answers of an ingress gateway that belong to no service.
	Gateway bool
}

// Traffic is what clients have reported about a destination.
type Traffic struct {
	// Period is the time that the counts cover.
	Period time.Duration
	// Requests include the Errors, and Connections include the Failures.
	Requests, Errors      uint64
	Connections, Failures uint64
	// They also include what the mesh has refused, and what callers have Abandoned early. Neither is an error or a failure.
	Refused, RefusedConnections, Abandoned uint64
	// Rejected are the requests that a server has answered with a 4xx status.
	Rejected, RejectedInPlaintext uint64
	// ProxylessRequests and ProxylessErrors are the part of gRPC clients, whose errors include routine ones such as NOT_FOUND.
	ProxylessRequests, ProxylessErrors uint64
	// The percentiles of the latency are zero if none was measured.
	P50, P95, P99 time.Duration
	// Recent is nil if all traffic of the period got an ordinary answer in time.
	Recent   *Recent
	Expected Expectation
}
