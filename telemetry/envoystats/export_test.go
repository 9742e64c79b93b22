package envoystats

import (
	"encoding/binary"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
)

// Reduce encodes an ExportMetricsServiceRequest as the agents of release 0.6.0 do. It returns nil if that has no series.
func Reduce(full []byte) ([]byte, error) {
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
	if late {
		out[0] = pausedFlag
	}
	if len(out) == 1 {
		return nil, nil
	}
	return out, nil
}
