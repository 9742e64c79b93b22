package loadreport

import (
	"encoding/binary"
	"math"
)

// loadFormat packs [Counts]: the five numbers as varints, and then the seconds as a float32 if any request was timed.
type loadFormat struct{ buffer packed }

// pack returns a result that is valid until the next call.
func (f *loadFormat) pack(c Counts) packed {
	f.buffer = f.buffer[:0]
	for _, n := range [...]uint64{c.Requests, c.Errors, c.Covered, c.CoveredErrors, c.Timed} {
		f.buffer = binary.AppendUvarint(f.buffer, n)
	}
	if c.Timed > 0 {
		f.buffer = binary.LittleEndian.AppendUint32(f.buffer, math.Float32bits(float32(c.Seconds)))
	}
	return f.buffer
}

func (p packed) load() (c Counts) {
	for _, n := range [...]*uint64{&c.Requests, &c.Errors, &c.Covered, &c.CoveredErrors, &c.Timed} {
		value, size := binary.Uvarint(p)
		*n = value
		p = p[size:]
	}
	if c.Timed > 0 {
		c.Seconds = float64(math.Float32frombits(binary.LittleEndian.Uint32(p)))
	}
	return c
}

// fitsBucket limits the size of a bucket. Counts beyond it are ignored whole, which keeps its error rate meaningful.
func (c Counts) fitsBucket() bool { return max(c.Requests, c.Timed) <= math.MaxUint32 }

func (f *loadFormat) merge(a, b packed) packed {
	before := a.load()
	sum := b.load()
	sum.Add(before)
	if !sum.fitsBucket() {
		return f.pack(before)
	}
	return f.pack(sum)
}

func (*loadFormat) volume(counts packed) uint64 { return counts.load().uncovered().Requests }

// sum adds the load reports in the buckets that start in [from, to).
func (s *series) sum(from, to second) (c Counts) {
	s.each(from, to, func(_ second, counts packed) { c.Add(counts.load()) })
	return c
}
