package replication

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
)

const (
	// hashEncoding must increase whenever [recordHasher] encodes the same fields in another way.
	hashEncoding = 1
	// digestFormat also changes with the fields of records, because a replica that drops a field computes another digest.
	digestFormat = hashEncoding<<16 | knownFields
)

// recordHasher hashes the records of one region as other regions receive them.
//
// It hashes a record's deterministic protobuf encoding, except for the endpoints. A replica may import a million of those, and
// building a message for each, with a map to sort, would take most of the time. So their fields are appended directly.
type recordHasher struct {
	region string
	local  bool

	buffer []byte
	// Most endpoints have the same port overrides as the previous one, so their encoding is kept.
	ports        map[string]uint16
	encodedPorts []byte
}

// hash returns the hash of a record. A record of the local region is first decoded as the other regions would decode it. An
// invalid record is never sent, and has the hash 0.
func (h *recordHasher) hash(r *catalog.Record) uint64 {
	if h.local {
		received, err := publishedFromPB(h.region, RecordToPB(r))
		if err != nil {
			return 0
		}
		r = &received
	}
	rest := *r
	var endpoints []catalog.Endpoint
	if r.Set != nil {
		rest.Set = new(*r.Set)
		endpoints, rest.Set.Endpoints = r.Set.Endpoints, nil
	}
	b := protowire.AppendVarint(h.buffer[:0], uint64(len(endpoints)))
	for i := range endpoints {
		b = h.appendEndpoint(b, &endpoints[i])
	}
	b, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(b, RecordToPB(&rest))
	if err != nil {
		return 0 // it cannot be sent either
	}
	h.buffer = b
	sum := sha256.Sum256(b)
	return binary.BigEndian.Uint64(sum[:])
}

// appendEndpoint appends every field. Each is a varint or begins with its length, so different endpoints have different encodings.
func (h *recordHasher) appendEndpoint(b []byte, e *catalog.Endpoint) []byte {
	for _, text := range [...]string{e.ID, e.Zone, e.Hostname, e.Sidecar, e.Origin} {
		b = protowire.AppendString(b, text)
	}
	for _, number := range [...]uint64{uint64(e.Weight), uint64(e.Health), uint64(e.Slot)} {
		b = protowire.AppendVarint(b, number)
	}
	b = protowire.AppendBytes(b, e.Address.AsSlice())
	return protowire.AppendBytes(b, h.encodePorts(e.Ports))
}

// encodePorts returns bytes that are valid until the next call.
func (h *recordHasher) encodePorts(ports map[string]uint16) []byte {
	if !maps.Equal(ports, h.ports) {
		b := h.encodedPorts[:0]
		for _, name := range sortedKeys(ports) {
			b = protowire.AppendVarint(protowire.AppendString(b, name), uint64(ports[name]))
		}
		h.ports, h.encodedPorts = ports, b
	}
	return h.encodedPorts
}
