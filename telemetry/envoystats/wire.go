package envoystats

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
)

// A message is mostly empty buckets and their bounds. To decode it into the generated types of OpenTelemetry would
// cost a replica as much as all its other work on the message, so this file reads the few fields in place.

// ErrMalformed is returned for a message that is not valid Protobuf.
var ErrMalformed = errors.New("expected OpenTelemetry metrics")

// The numbers of the fields, from opentelemetry/proto/metrics/v1/metrics.proto.
const (
	resourcesField, scopesField, metricsField       = 1, 2, 2
	nameField, gaugeField, sumField, histogramField = 1, 5, 7, 9
	pointsField, temporalityField                   = 1, 2
	startField, endField                            = 2, 3
	// valueField has the integer of a gauge or a sum, or the counts of a histogram.
	valueField, boundsField = 6, 7

	deltaTemporality = 1
)

// fullMetric is one series as Envoy sends it, and shares the memory of the message.
type fullMetric struct {
	name []byte
	// kind is gaugeField, sumField or histogramField.
	kind    protowire.Number
	isDelta bool
	points  int
	// values and bounds are those of the last point.
	values, bounds words
	// start and end are those of its period, in nanoseconds.
	start, end uint64
}

// words are packed values of 64 bits.
type words []byte

func (w words) len() int            { return len(w) / 8 }
func (w words) uint(i int) uint64   { return binary.LittleEndian.Uint64(w[8*i:]) }
func (w words) float(i int) float64 { return math.Float64frombits(w.uint(i)) }

// eachField calls a function with the number and the content of each field of a message.
func eachField(message []byte, visit func(protowire.Number, []byte) error) error {
	for len(message) > 0 {
		number, kind, n := protowire.ConsumeTag(message)
		if n < 0 || kind == protowire.StartGroupType {
			return ErrMalformed
		}
		length := protowire.ConsumeFieldValue(number, kind, message[n:])
		if length < 0 {
			return ErrMalformed
		}
		content := message[n : n+length]
		if kind == protowire.BytesType {
			content, _ = protowire.ConsumeBytes(content)
		}
		if err := visit(number, content); err != nil {
			return err
		}
		message = message[n+length:]
	}
	return nil
}

// each is [eachField] for the fields with one number.
func each(message []byte, wanted protowire.Number, visit func([]byte) error) error {
	return eachField(message, func(number protowire.Number, content []byte) error {
		if number != wanted {
			return nil
		}
		return visit(content)
	})
}

// eachMetric calls a function for each series of an ExportMetricsServiceRequest, and reports whether one is late.
func eachMetric(request []byte, visit func(*metric)) (late bool, err error) {
	simple := metric{buckets: make([]bucket, 0, usualBuckets)}
	var valid validBounds
	err = each(request, resourcesField, func(resource []byte) error {
		return each(resource, scopesField, func(scope []byte) error {
			return each(scope, metricsField, func(encoded []byte) error {
				var m fullMetric
				if err := eachField(encoded, m.readField); err != nil {
					return err
				}
				late = late || m.isLate()
				m.simplify(&simple, &valid)
				visit(&simple)
				return nil
			})
		})
	})
	return late, err
}

func (m *fullMetric) readField(number protowire.Number, content []byte) error {
	switch number {
	case nameField:
		m.name = content
	case gaugeField, sumField, histogramField:
		m.kind = number
		return eachField(content, m.readDataField)
	}
	return nil
}

func (m *fullMetric) readDataField(number protowire.Number, content []byte) error {
	switch number {
	case temporalityField:
		m.isDelta = len(content) == 1 && content[0] == deltaTemporality
	case pointsField:
		m.points++
		return eachField(content, m.readPointField)
	}
	return nil
}

func (m *fullMetric) readPointField(number protowire.Number, content []byte) error {
	switch number {
	case startField, endField:
		if len(content) == 8 && number == startField {
			m.start = words(content).uint(0)
		} else if len(content) == 8 {
			m.end = words(content).uint(0)
		}
	case valueField:
		m.values = content
	case boundsField:
		m.bounds = content
	}
	return nil
}

// simplify keeps what a report needs. A series must have one point, and sums and histograms must be changes, and not totals.
func (m *fullMetric) simplify(into *metric, valid *validBounds) {
	*into = metric{name: m.name, buckets: into.buckets[:0]}
	switch {
	case m.points != 1 || !m.isDelta && m.kind != gaugeField:
	case m.kind != histogramField && m.values.len() == 1:
		into.kind, into.value = m.kind, m.values.uint(0)
	case m.kind == histogramField && m.values.len() == m.bounds.len()+1 && valid.check(m.bounds):
		into.kind = m.kind
		for i := range m.values.len() {
			if n := m.values.uint(i); n > 0 {
				into.buckets = append(into.buckets, bucket{middle: middleOf(m.bounds, i), count: n})
			}
		}
	}
}

// validBounds remembers the last bounds that were valid, because most histograms of a message have the same.
type validBounds struct{ last words }

func (v *validBounds) check(bounds words) bool {
	if bounds.len() == 0 || bounds.len() > maxBuckets {
		return false
	}
	if bytes.Equal(bounds, v.last) {
		return true
	}
	previous := 0.0
	for i := range bounds.len() {
		bound := bounds.float(i)
		if !(bound > previous) { // or not a number
			return false
		}
		previous = bound
	}
	v.last = bounds
	return true
}

// middleOf returns the value that stands for a bucket. To spread the requests over the bucket would double the greatest
// error of a percentile, because a server with a steady delay has all of them at one end.
func middleOf(bounds words, bucket int) float64 {
	switch bucket {
	case 0:
		return bounds.float(0) * 0.75
	case bounds.len():
		return bounds.float(bucket - 1)
	}
	return math.Sqrt(bounds.float(bucket-1) * bounds.float(bucket))
}
