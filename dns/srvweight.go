package dns

import (
	"math"
	"slices"
)

const (
	// priorityWeight is the approximate sum of the weights of one SRV priority.
	priorityWeight = 10_000
	// HAProxy divides an SRV weight by 256 and rounds up. The weights of a name below active.ZONE
	// are therefore multiples of weightStep, and the largest has maxWeightSteps of them.
	weightStep     = 256
	maxWeightSteps = 255
)

// srvWeights holds the traffic shares from which the weights of an SRV answer are computed. A group is one locality.
type srvWeights struct {
	records []recordShare
	groups  []groupShare
}

// recordShare is the share of one record, in the unit of its group's share.
type recordShare struct {
	group int // an index of srvWeights.groups
	share float64
}

// groupShare is the share of one locality within its SRV priority.
type groupShare struct {
	priority uint16
	share    float64
}

// weigher computes SRV weights. It reuses its memory, so that answers do not allocate.
type weigher struct {
	groups     []groupSum
	priorities []float64
	shares     []float64
	weights    []uint16
}

// groupSum is what a weigher has added up for one group.
type groupSum struct {
	listed   float64 // the shares of its records in the answer
	exact    float64 // the unrounded weight of its records so far, in units of weightStep
	assigned float64 // that weight in the whole steps that the records have received
}

// weigh returns the weights of an answer with the first n records. The records of a locality divide its whole share among them.
// active is true for a name below active.ZONE. The result is valid until the next call.
func (w *weigher) weigh(all *srvWeights, n int, active bool) []uint16 {
	records := all.records[:n]
	w.groups = zeroed(w.groups, len(all.groups))
	w.shares, w.weights = zeroed(w.shares, n), zeroed(w.weights, n)
	for _, r := range records {
		w.groups[r.group].listed += r.share
	}
	for i, r := range records {
		w.shares[i] = r.share / w.groups[r.group].listed * all.groups[r.group].share
	}
	switch {
	case n == 0:
	case active:
		w.inSteps(records)
	default:
		w.byPriority(records, all.groups)
	}
	return w.weights
}

// byPriority scales the weights of each priority to a sum of about priorityWeight.
func (w *weigher) byPriority(records []recordShare, groups []groupShare) {
	w.priorities = zeroed(w.priorities, int(groups[records[len(records)-1].group].priority)+1) // records are ordered by priority
	for i, r := range records {
		w.priorities[groups[r.group].priority] += w.shares[i]
	}
	for i, r := range records {
		const tolerance = 1e-6 // keeps 4999.9999999 from becoming 4999
		w.weights[i] = uint16(max(1, w.shares[i]/w.priorities[groups[r.group].priority]*priorityWeight+tolerance))
	}
}

// inSteps rounds the weights to whole steps. Each rounding error is carried over to the
// next record of the same locality, so that the locality's share stays right: rounding
// every record up would give 200 endpoints that share 1% of the traffic a third of it.
// Some records of such a locality get the weight 0, but never its first one.
func (w *weigher) inSteps(records []recordShare) {
	largest := slices.Max(w.shares)
	for i, r := range records {
		g := &w.groups[r.group]
		g.exact += w.shares[i] / largest * maxWeightSteps
		steps := min(max(1, math.Round(g.exact))-g.assigned, maxWeightSteps)
		g.assigned += steps
		w.weights[i] = uint16(steps) * weightStep
	}
}

// zeroed returns n zero values, in the memory of s if that is large enough.
func zeroed[T any](s []T, n int) []T {
	s = slices.Grow(s[:0], n)[:n]
	clear(s)
	return s
}
