package signals

import (
	"encoding/binary"
	"errors"
)

// The packed form of [Counts] is what replicas store and send. Each of its parts begins with a byte
// that names it, in ascending order. A number is followed by its value as a varint. A bucket of the
// histogram is followed by a byte with a length, and by the values of that many consecutive buckets.
// Zeros are left out. The unused names below firstBucketName are for later numbers, and are skipped.
const (
	firstBucketName = 256 - buckets
	// MaxPackedBytes is the greatest length of the packed form.
	MaxPackedBytes = 256 * (2 + binary.MaxVarintLen64)
	// maxPackedValue is greater than any true count.
	maxPackedValue = 1 << 52
)

// ErrMalformed is returned for bytes that are not the packed form of counts.
var ErrMalformed = errors.New("malformed counts")

// AppendPacked appends the packed form of the counts, which has little more than a byte for each bucket in use.
func (c *Counts) AppendPacked(to []byte) []byte {
	for name, n := range c.numbers() {
		if *n > 0 {
			to = binary.AppendUvarint(append(to, byte(name)), min(*n, maxPackedValue))
		}
	}
	lengthAt := 0
	for i, n := range c.Latency.counts {
		if n == 0 {
			continue
		}
		if i == 0 || c.Latency.counts[i-1] == 0 {
			to = append(to, byte(firstBucketName+c.Latency.first+i), 0)
			lengthAt = len(to) - 1
		}
		to[lengthAt]++
		to = binary.AppendUvarint(to, min(n, maxPackedValue))
	}
	return to
}

// AddPacked adds counts in their packed form. After an error, c must be reset.
func (c *Counts) AddPacked(packed []byte) error {
	numbers := c.numbers()
	for next := 0; len(packed) > 0; {
		name := int(packed[0])
		if name < next || len(packed) < 2 {
			return ErrMalformed
		}
		var number [1]uint64
		into := number[:]
		if name < firstBucketName {
			packed = packed[1:]
		} else {
			first := name - firstBucketName
			length := int(packed[1])
			if length == 0 || first+length > buckets {
				return ErrMalformed
			}
			c.Latency.cover(first, first+length-1)
			into = c.Latency.counts[first-c.Latency.first:][:length]
			packed = packed[2:]
		}
		for i := range into {
			n, size := binary.Uvarint(packed)
			if size <= 0 || n == 0 || n > maxPackedValue {
				return ErrMalformed
			}
			into[i] += n
			packed = packed[size:]
		}
		if name < len(numbers) {
			*numbers[name] += number[0]
		}
		next = name + len(into)
	}
	return nil
}

// Reset makes the counts zero, and keeps the memory of the histogram for reuse.
func (c *Counts) Reset() { *c = Counts{Latency: Histogram{counts: c.Latency.counts[:0]}} }
