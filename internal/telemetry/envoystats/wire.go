package envoystats

import (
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

// metric is one series of a message, and shares its memory.
type metric struct {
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

// eachMetric calls a function for each series of an ExportMetricsServiceRequest.
func eachMetric(request []byte, visit func(metric)) error {
	return each(request, resourcesField, func(resource []byte) error {
		return each(resource, scopesField, func(scope []byte) error {
			return each(scope, metricsField, func(encoded []byte) error {
				var m metric
				if err := eachField(encoded, m.readField); err != nil {
					return err
				}
				visit(m)
				return nil
			})
		})
	})
}

func (m *metric) readField(number protowire.Number, content []byte) error {
	switch number {
	case nameField:
		m.name = content
	case gaugeField, sumField, histogramField:
		m.kind = number
		return eachField(content, m.readDataField)
	}
	return nil
}

func (m *metric) readDataField(number protowire.Number, content []byte) error {
	switch number {
	case temporalityField:
		m.isDelta = len(content) == 1 && content[0] == deltaTemporality
	case pointsField:
		m.points++
		return eachField(content, m.readPointField)
	}
	return nil
}

func (m *metric) readPointField(number protowire.Number, content []byte) error {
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

// is reports whether the metric has one point of a kind. Sums and histograms must be changes, and not totals.
func (m *metric) is(kind protowire.Number) bool {
	return m.kind == kind && m.points == 1 && (m.isDelta || kind == gaugeField)
}

// number returns the value of a gauge or a sum, or false if it is not between 0 and a limit.
func (m *metric) number(kind protowire.Number, limit uint64) (uint64, bool) {
	if !m.is(kind) || m.values.len() != 1 || m.values.uint(0) > limit {
		return 0, false
	}
	return m.values.uint(0), true
}

// total returns the sum of the counts of a histogram, or false if that is not valid.
func (m *metric) total() (total uint64, ok bool) {
	buckets := m.bounds.len()
	if !m.is(histogramField) || buckets == 0 || buckets > maxBuckets || m.values.len() != buckets+1 {
		return 0, false
	}
	previous := 0.0
	for i := range buckets {
		bound := m.bounds.float(i)
		if !(bound > previous) { // or not a number
			return 0, false
		}
		previous = bound
	}
	for i := range buckets + 1 {
		total += min(m.values.uint(i), maxCount+1)
	}
	return total, total <= maxCount
}
