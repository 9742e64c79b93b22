package envoystats

import "google.golang.org/protobuf/encoding/protowire"

// metric is one series of a message. It is valid until the next series is read.
type metric struct {
	name []byte
	// kind is gaugeField, sumField or histogramField. Any other value stands for a series that has no valid form.
	kind protowire.Number
	// value is that of a gauge or a sum.
	value uint64
	// buckets are those of a histogram that are not empty.
	buckets []bucket
}

// usualBuckets is enough for the buckets that most messages use.
const usualBuckets = 64

// bucket counts the values that are close to its middle.
type bucket struct {
	middle float64
	count  uint64
}

// number returns the value of a gauge or a sum, or false if it is not between 0 and a limit.
func (m *metric) number(kind protowire.Number, limit uint64) (uint64, bool) {
	if m.kind != kind || m.value > limit {
		return 0, false
	}
	return m.value, true
}

// isHistogram reports whether the series is a histogram with ascending buckets and possible counts.
func (m *metric) isHistogram() bool {
	var total uint64
	previous := 0.0
	for _, b := range m.buckets {
		if !(b.middle > previous) || b.count == 0 { // or not a number
			return false
		}
		previous = b.middle
		total += min(b.count, maxCount+1)
	}
	return m.kind == histogramField && total <= maxCount
}
