package envoystats

import (
	"errors"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
)

// The agent beside a sidecar of release 0.6.0 sends reduced messages, and running pods keep their agents. Such a message has the
// series of one full message, without the empty buckets. Each message stands alone. Its numbers are varints:
//
//	message = flags series*
//	series  = length name kind (value | count bucket*)
//	bucket  = index [middle] count
//
// Only a histogram has buckets. The middles are numbered in the order of their first use in the message. That use is followed by
// the middle itself, as the eight bytes of a float.

// pausedFlag is the result of [Pauses.Affects] in the agent.
const pausedFlag = 1

var errMalformedReduced = errors.New("expected a reduced report")

// eachReduced calls a function for each series of a reduced message, and reports whether that has [pausedFlag].
func eachReduced(message []byte, visit func(*metric)) (paused bool, err error) {
	d := reducedDecoder{rest: message, middles: make([]float64, 0, usualBuckets)}
	flags := d.number(math.MaxUint64)
	m := metric{buckets: make([]bucket, 0, usualBuckets)}
	for len(d.rest) > 0 {
		d.series(&m)
		if d.err == nil {
			visit(&m)
		}
	}
	return flags&pausedFlag != 0, d.err
}

// reducedDecoder reads a reduced message. After an error it has nothing left, and returns zeros.
type reducedDecoder struct {
	rest    []byte
	middles []float64
	err     error
}

// skip moves past a value of a size, which is negative if the value is malformed.
func (d *reducedDecoder) skip(size int) {
	if size < 0 {
		d.rest, d.err = nil, errMalformedReduced
		return
	}
	d.rest = d.rest[size:]
}

func (d *reducedDecoder) number(limit uint64) uint64 {
	if len(d.rest) > 0 && uint64(d.rest[0]) <= min(limit, 0x7f) { // most numbers have one byte
		n := d.rest[0]
		d.rest = d.rest[1:]
		return uint64(n)
	}
	n, size := protowire.ConsumeVarint(d.rest)
	if n > limit {
		n, size = 0, -1
	}
	d.skip(size)
	return n
}

func (d *reducedDecoder) series(into *metric) {
	name, size := protowire.ConsumeBytes(d.rest)
	d.skip(size)
	*into = metric{name: name, kind: protowire.Number(d.number(histogramField)), buckets: into.buckets[:0]}
	if into.kind != histogramField {
		into.value = d.number(math.MaxUint64)
		return
	}
	for range d.number(maxBuckets + 1) {
		index := int(d.number(uint64(len(d.middles))))
		if index == len(d.middles) {
			bits, size := protowire.ConsumeFixed64(d.rest)
			d.skip(size)
			d.middles = append(d.middles, math.Float64frombits(bits))
		}
		into.buckets = append(into.buckets, bucket{middle: d.middles[index], count: d.number(math.MaxUint64)})
	}
}
