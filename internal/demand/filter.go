package demand

import "math"

// A filter takes one step each second.
const (
	// slowSteps is the length of the mean that notices small changes, and every decrease.
	slowSteps = 20
	// followSteps is how long a filter follows every increase after a jump, because the meter needs that long to show all of it.
	followSteps = 2 * meterWindow
	// headroom is added to a published rate, so that a steady one rarely exceeds it.
	headroom = 1.03
)

// filter decides when a measured rate is published. Each change may send new weights to every client, so it ignores the
// noise of random arrivals. It follows an increase at once and a decrease slowly, because too high a rate only moves
// some traffic further away, and too low a rate overloads servers.
type filter struct {
	published uint32
	following int
	// sum and steps give the mean since the last decision.
	sum   float64
	steps int
}

// step takes the next measurement, and reports whether the published rate has changed.
func (f *filter) step(measured float64) bool {
	before := f.published
	published := float64(before)
	f.following = max(0, f.following-1)
	f.sum += measured
	f.steps++
	mean := f.sum / float64(f.steps)
	switch {
	case measured > 1.05*published+4*deviation(published, meterWindow):
		f.following = followSteps
		f.publish(measured)
	case f.following > 0 && measured > published:
		f.publish(measured)
	case f.steps < slowSteps:
	case mean > published+3*deviation(published, slowSteps), mean < 0.9*published-3*deviation(published, slowSteps):
		f.publish(mean)
	default:
		f.restartMean()
	}
	return f.published != before
}

func (f *filter) publish(rate float64) {
	f.published = uint32(min(math.Ceil(headroom*rate), maxRate))
	f.restartMean()
}

func (f *filter) restartMean() {
	f.sum = 0
	f.steps = 0
}

// deviation is the standard deviation of the rate of independent requests, measured over some seconds.
func deviation(rate, seconds float64) float64 { return math.Sqrt(rate / seconds) }
