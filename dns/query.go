package dns

import (
	"encoding/binary"
	"net/netip"
)

// query holds the fields of a query that the server uses. [query.scan] fills it from a packet, and [query.read] from a
// message of miekg/dns.
type query struct {
	id       uint16
	flags    uint16 // the RD and CD bits, which the response repeats
	question []byte // name, type and class as received; nil if the client only asks for a cookie
	name     [maxName]byte
	nameLen  int        // the length of name, which is in lower case and includes the root label
	starts   [128]uint8 // the offset of each label in name
	labels   int
	qtype    uint16
	qclass   uint16

	edns    bool
	version uint8
	do      bool   // the DNSSEC OK bit
	size    int    // the client's UDP buffer
	cookie  []byte // as received
	ecs     subnet
}

// subnet is an EDNS client subnet.
type subnet struct {
	raw    []byte // the option's data; nil if there was none
	prefix netip.Prefix
}

// isQuery reports whether a packet has a complete header and is not a response.
func isQuery(packet []byte) bool {
	return len(packet) >= headerLen && binary.BigEndian.Uint16(packet[2:])&flagQR == 0
}

func (q *query) reset(id, flags uint16) {
	q.id, q.flags = id, flags&(flagRD|flagCD)
	q.question, q.qtype = nil, 0
	q.edns, q.version, q.do, q.size = false, 0, false, minUDP
	q.cookie, q.ecs = nil, subnet{}
}

// scan is the fast path. It reads a valid query that consists of one question and at most an OPT
// record, and reports false for any other packet. It does not allocate: q borrows from the packet,
// which must satisfy [isQuery].
func (q *query) scan(packet []byte) bool {
	flags := binary.BigEndian.Uint16(packet[2:])
	q.reset(binary.BigEndian.Uint16(packet), flags)
	const oneQuestion = "\x00\x01\x00\x00\x00\x00" // and no answer or authority records
	if string(packet[4:10]) != oneQuestion || !q.scanQuestion(packet[headerLen:]) {
		return false
	}
	rest := packet[headerLen+len(q.question):]
	valid := len(rest) == 0
	if additional := binary.BigEndian.Uint16(packet[10:]); additional > 0 {
		valid = q.scanOPT(rest) && additional == 1
	}
	return valid && flags&maskOpcode == 0
}

// scanQuestion reads the uncompressed question at the start of b.
func (q *query) scanQuestion(b []byte) bool {
	n := 0
	for q.labels = 0; n < len(b) && b[n] != 0; q.labels++ {
		q.starts[q.labels] = uint8(n)
		length := int(b[n])
		n += 1 + length
		if length > 63 || n >= maxName {
			return false
		}
	}
	if n+5 > len(b) { // the root label, the type and the class
		return false
	}
	q.starts[q.labels] = uint8(n)
	q.nameLen = n + 1
	for i, c := range b[:n+1] { // a length is at most 63, so it is never a capital letter
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		q.name[i] = c
	}
	q.qtype, q.qclass = binary.BigEndian.Uint16(b[n+1:]), binary.BigEndian.Uint16(b[n+3:])
	q.question = b[:n+5]
	return true
}

// scanOPT reads an OPT record (RFC 6891) that fills b.
func (q *query) scanOPT(b []byte) bool {
	const fixed = 11 // root name (1), type (2), UDP size (2), extended rcode (1), version (1), flags (2), data length (2)
	if len(b) < fixed || b[0] != 0 || binary.BigEndian.Uint16(b[1:]) != typeOPT {
		return false
	}
	q.edns = true
	q.version, q.do = b[6], b[7]&0x80 != 0
	q.size = max(minUDP, int(binary.BigEndian.Uint16(b[3:])))
	if q.version != 0 || int(binary.BigEndian.Uint16(b[9:])) != len(b)-fixed {
		return false
	}
	for b = b[fixed:]; len(b) >= 4; { // each option has a code (2), a length (2) and its data
		end := 4 + int(binary.BigEndian.Uint16(b[2:]))
		if end > len(b) || !q.setOption(binary.BigEndian.Uint16(b), b[4:end]) {
			return false
		}
		b = b[end:]
	}
	return len(b) == 0
}

// setOption records an EDNS option, and reports whether it is valid. It ignores unknown options,
// and all but the first option with the same code.
func (q *query) setOption(code uint16, data []byte) bool {
	switch {
	case code == optECS && q.ecs.raw == nil:
		return q.ecs.parse(data)
	case code == optCookie && q.cookie == nil:
		if len(data) != 8 && (len(data) < 16 || len(data) > 40) {
			return false // a client cookie has 8 bytes, and the optional server cookie 8 to 32 (RFC 7873 5.2.2)
		}
		q.cookie = data
	}
	return true
}

// parse reads a client subnet, and reports whether it is valid (RFC 7871 6 and 7.1.2).
func (s *subnet) parse(data []byte) bool {
	// The data is the family (2 bytes), the source prefix length, the scope prefix length, and the bytes of the prefix.
	if len(data) < 4 || data[3] != 0 || len(data)-4 != (int(data[2])+7)/8 {
		return false
	}
	var address [16]byte
	copy(address[:], data[4:])
	s.raw = data
	bits := int(data[2])
	switch binary.BigEndian.Uint16(data) {
	case 0:
		return bits == 0 // the client asks the server not to use its address
	case 1: // IPv4
		s.prefix = netip.PrefixFrom(netip.AddrFrom4([4]byte(address[:4])), bits)
	case 2: // IPv6
		s.prefix = netip.PrefixFrom(netip.AddrFrom16(address), bits)
	}
	return s.prefix.IsValid() && s.prefix.Masked() == s.prefix
}
