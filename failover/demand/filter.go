package demand

import (
	"math"
	"slices"
)

// A filter takes one step each second.
const (
	// slowSteps is how long a small change, and every decrease, must last.
	slowSteps = 30
	// followSteps is how long a filter follows every increase after a jump, because the meter needs that long to show all of it.
	followSteps = 2 * meterWindow
	// After a jump within relapseSteps of a decrease, the rate does not decrease for holdSteps.
	relapseSteps, holdSteps = 120, 600
	// headroom is added to a published rate, so that a steady one rarely exceeds it.
	headroom = 1.03
)

// filter decides when a measured rate is published. Each change may send new weights to every client, so it ignores the
// noise of random arrivals. It follows an increase at once and a decrease slowly, because too high a rate only moves
// some traffic further away, and too low a rate overloads servers.
//
// Retries are part of the rate. If the published demand understates the load, servers refuse requests, the retries raise
// the rate, traffic spreads, and the retries end. Following that decrease would start the cycle again, so a rate that
// returns soon after a decrease is held for longer. That also calms the rates of clients that send in bursts.
type filter struct {
	published uint32
	// isAverage is true if the measurements are averages over a minute or so, and so have none of that noise.
	isAverage bool
	// These count down. following runs after a jump, relapse after a decrease, and hold after a jump during relapse.
	following, relapse, hold int
	// recent are the measurements since the last decision.
	recent []float32
}

// step takes the next measurement, and reports whether the published rate has changed.
func (f *filter) step(measured float64) bool {
	before := f.published
	published := float64(before)
	f.following = max(0, f.following-1)
	f.relapse = max(0, f.relapse-1)
	f.hold = max(0, f.hold-1)
	f.recent = append(f.recent, float32(measured))
	switch {
	case measured > 1.05*published+4*f.deviation(meterWindow):
		f.following = followSteps
		if f.relapse > 0 {
			f.hold = holdSteps
		}
		f.publish(measured)
	case f.following > 0 && measured > published:
		f.publish(measured)
	case len(f.recent) == slowSteps:
		usual, noise := typical(f.recent), 3*f.deviation(slowSteps/2)
		if usual > published+noise {
			f.publish(usual)
		} else if f.hold == 0 && (usual < 0.9*published-noise || usual == 0) {
			f.relapse = relapseSteps
			f.publish(usual)
		}
		f.recent = f.recent[:0]
	}
	return f.published != before
}

func (f *filter) publish(rate float64) {
	f.published = uint32(min(math.Ceil(headroom*rate), maxRate))
	f.recent = f.recent[:0]
}

// typical returns the median, which ignores the dips of late reports, or the mean if that is higher, as it is for rare
// requests. It sorts the measurements.
func typical(measured []float32) float64 {
	slices.Sort(measured)
	var sum float64
	for _, rate := range measured {
		sum += float64(rate)
	}
	return max(float64(measured[len(measured)/2]), sum/float64(len(measured)))
}

// deviation is the standard deviation of independent requests at the published rate, measured over some seconds.
func (f *filter) deviation(seconds float64) float64 {
	if f.isAverage {
		return 0
	}
	return math.Sqrt(float64(f.published) / seconds)
}
