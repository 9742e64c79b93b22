package dns

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

const (
	// recordOverhead is the length of a record without its data: a compression pointer, then type, class, TTL and data length.
	recordOverhead = 2 + 10
	strideA        = recordOverhead + 4  // the length of an A record
	strideAAAA     = recordOverhead + 16 // the length of an AAAA record

	// maxAddresses limits an answer whose addresses are chosen at random.
	maxAddresses = 8
	// maxRecords limits an answer that lists all endpoints. About as many SRV records fit
	// into a message over TCP.
	maxRecords = 1000
	// maxResolverRecords is that limit for recursive resolvers, which are recognised by
	// the DO bit that they set in every query (RFC 4035, 3.2.1). BIND since 9.18.28 refuses
	// an answer with more records of one type (max-records-per-type).
	maxResolverRecords = 100
)

// family is an A or AAAA record set in wire format. The owner of each record is a pointer to the name in the query.
type family struct {
	stride  int // the length of one record
	records []byte
	sums    []uint64 // running sums of the weights; nil where all are equal
}

func (f *family) len() int {
	if f.stride == 0 {
		return 0
	}
	return len(f.records) / f.stride
}

func (f *family) record(i int) []byte { return f.records[i*f.stride : (i+1)*f.stride] }

// at returns the index of the record whose cumulative weight contains point, a 32-bit fraction.
func (f *family) at(point uint64) int {
	n := f.len()
	if f.sums == nil {
		return int(uint64(n) * point >> 32)
	}
	hi, lo := bits.Mul64(f.sums[n-1], point)
	i, found := slices.BinarySearch(f.sums, hi<<32|lo>>32) // total weight * point / 2^32
	if found {
		i++ // sums[i] is the first point after record i
	}
	return min(i, n-1)
}

func (f *family) equal(o *family) bool {
	return bytes.Equal(f.records, o.records) && slices.Equal(f.sums, o.sums)
}

// has reports whether the address is among the records.
func (f *family) has(a netip.Addr) bool {
	raw := a.AsSlice()
	for i := range f.len() {
		if bytes.HasSuffix(f.record(i), raw) {
			return true
		}
	}
	return false
}

// localityRecords holds the address records of one endpoint locality. All clients that are sent to those endpoints share it.
type localityRecords struct {
	at         catalog.Locality
	counterIDs counterIDs
	a, aaaa    family
}

func (p *localityRecords) family(qtype uint16) *family {
	if qtype == typeAAAA {
		return &p.aaaa
	}
	return &p.a
}

// size returns the number of records in the larger address family.
func (p *localityRecords) size() int { return max(p.a.len(), p.aaaa.len()) }

// rrsetBuilder gathers addresses for a locality. An address that comes twice is one
// record with the sum of the weights (an RRset has no duplicates, RFC 2181 5).
type rrsetBuilder struct {
	ttl     uint32
	addrs   []netip.Addr
	weights []uint64           // one for each of addrs
	seen    map[netip.Addr]int // the positions in addrs, if that is too long to search
}

func (builder *rrsetBuilder) add(a netip.Addr, weight uint32) {
	a = a.Unmap().WithZone("")
	if weight == 0 || !a.IsValid() {
		return
	}
	if i := builder.find(a); i >= 0 {
		builder.weights[i] += uint64(weight)
		return
	}
	builder.addrs = append(builder.addrs, a)
	builder.weights = append(builder.weights, uint64(weight))
}

// find returns the position of an address, or -1.
func (builder *rrsetBuilder) find(a netip.Addr) int {
	const longestSearch = 32
	if len(builder.addrs) <= longestSearch {
		return slices.Index(builder.addrs, a)
	}
	if builder.seen == nil {
		builder.seen = make(map[netip.Addr]int, cap(builder.addrs))
	}
	for i := len(builder.seen); i < len(builder.addrs); i++ {
		builder.seen[builder.addrs[i]] = i
	}
	if i, ok := builder.seen[a]; ok {
		return i
	}
	return -1
}

func (builder *rrsetBuilder) addAll(endpoints []locality.Endpoint) {
	builder.addrs = slices.Grow(builder.addrs, len(endpoints))
	builder.weights = slices.Grow(builder.weights, len(endpoints))
	for i := range endpoints {
		builder.add(endpoints[i].Address, endpoints[i].Weight)
	}
}

func (builder *rrsetBuilder) build(at catalog.Locality) *localityRecords {
	return &localityRecords{at: at, a: builder.family(typeA), aaaa: builder.family(typeAAAA)}
}

func (builder *rrsetBuilder) family(qtype uint16) family {
	f := family{stride: strideAAAA}
	if qtype == typeA {
		f.stride = strideA
	}
	n := builder.count()[familyIndex(qtype)]
	f.records = slices.Grow(f.records, n*f.stride)
	sums := make([]uint64, 0, n)
	var sum uint64
	equalWeights := true
	for i, a := range builder.addrs {
		if familyOf(a) != qtype {
			continue
		}
		f.records = appendAddress(put16(f.records, pointerToQuestion), a, builder.ttl)
		sum += builder.weights[i]
		sums = append(sums, sum)
		equalWeights = equalWeights && builder.weights[i] == sums[0]
	}
	f.records = slices.Clip(f.records)
	if !equalWeights {
		f.sums = slices.Clip(sums)
	}
	return f
}

// retarget appends a copy of a prepared record with another owner.
func retarget(b, record []byte, owner int) []byte {
	b = append(b, record...)
	binary.BigEndian.PutUint16(b[len(b)-len(record):], uint16(pointerMark|owner))
	return b
}
