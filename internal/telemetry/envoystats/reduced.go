package envoystats

import (
	"encoding/binary"
	"errors"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
)

// A reduced message has the series of one full message, without the empty buckets. The agent that writes it interprets no name, so
// it also passes on statistics that only a later replica knows. Each message stands alone. Its numbers are varints:
//
//	message = flags series*
//	series  = length name kind (value | count bucket*)
//	bucket  = index [middle] count
//
// Only a histogram has buckets. The middles are numbered in the order of their first use in the message. That use is followed by
// the middle itself, as the eight bytes of a float. Running pods keep their agents, so another format needs another gRPC method.

// pausedFlag is the result of [Pauses.Affects] in the agent.
const pausedFlag = 1

var errMalformedReduced = errors.New("expected a reduced report")

// Reduce returns the reduced form of an encoded ExportMetricsServiceRequest, or nil if that has no series. The function paused is
// told whether the message is late, and decides whether a pause of Envoy has affected it.
func Reduce(full []byte, paused func(late bool) bool) ([]byte, error) {
	out := make([]byte, 1, 1+len(full)/16)
	indexes := make(map[float64]int, usualBuckets)
	late, err := eachMetric(full, func(m *metric) {
		out = protowire.AppendBytes(out, m.name)
		out = binary.AppendUvarint(out, uint64(m.kind))
		if m.kind != histogramField {
			out = binary.AppendUvarint(out, m.value)
			return
		}
		out = binary.AppendUvarint(out, uint64(len(m.buckets)))
		for _, b := range m.buckets {
			if index, known := indexes[b.middle]; known {
				out = binary.AppendUvarint(out, uint64(index))
			} else {
				index = len(indexes)
				indexes[b.middle] = index
				out = binary.AppendUvarint(out, uint64(index))
				out = protowire.AppendFixed64(out, math.Float64bits(b.middle))
			}
			out = binary.AppendUvarint(out, b.count)
		}
	})
	if err != nil {
		return nil, err
	}
	if paused(late) {
		out[0] = pausedFlag
	}
	if len(out) == 1 {
		return nil, nil
	}
	return out, nil
}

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
