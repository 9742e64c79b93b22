package catalog

import (
	"slices"
	"time"
)

// KindDrillRequests is the kind of the objects whose Spec is a [DrillRequests], named by [BallotName].
const KindDrillRequests ObjectKind = "drill-requests"

// RequestCounts are the requests that xDS clients reported. Each retry counts as a request.
type RequestCounts struct {
	// Total includes Errors and Scope.
	Total  uint64 `json:"total,omitempty"`
	Errors uint64 `json:"errors,omitempty"`
	// Scope counts the requests that went to an endpoint of the drill's scope.
	Scope uint64 `json:"scope,omitempty"`
}

// Plus returns the sum of two counts.
func (c RequestCounts) Plus(o RequestCounts) RequestCounts {
	return RequestCounts{c.Total + o.Total, c.Errors + o.Errors, c.Scope + o.Scope}
}

// DrillRequests holds the request counts of a region's [DrillSamples], in a separate object that older releases forward without
// reading it. As a new field of the samples, the counts would raise the protocol version that the Raft log requires, so any
// drill with xDS traffic would prevent a downgrade.
type DrillRequests struct {
	Start   time.Time       `json:"start"`
	Step    Duration        `json:"step"`
	Buckets []RequestCounts `json:"buckets"`
}

// SplitRequests returns the samples without their request counts, and the counts, which are nil if there was no request.
func (s DrillSamples) SplitRequests() (DrillSamples, *DrillRequests) {
	if !slices.ContainsFunc(s.Buckets, func(b SampleBucket) bool { return b.Requests != RequestCounts{} }) {
		return s, nil
	}
	requests := &DrillRequests{Start: s.Start, Step: s.Step}
	s.Buckets = slices.Clone(s.Buckets)
	for i := range s.Buckets {
		requests.Buckets = append(requests.Buckets, s.Buckets[i].Requests)
		s.Buckets[i].Requests = RequestCounts{}
	}
	return s, requests
}
