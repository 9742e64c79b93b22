package dns

import "net/netip"

// This file writes the records that do not depend on the catalog. Their names are compressed against the zone in the
// question: pointerMark|offset is a two-byte pointer to a name. In a literal such as "\x02ns", the first byte is the length.
// w.an and w.ar count the records of the answer and the additional section.

// appendSOA appends the SOA record. owner and zoneAt are the offsets of its owner name and of the zone's name in the message.
func (s *Server) appendSOA(b []byte, owner, zoneAt int, ttl uint32) []byte {
	const mailboxAndNumbers = len("\x0ahostmaster") + 2 + 20 // a pointer to the zone, and five 32-bit numbers
	b = put16(b, pointerMark|owner)
	if s.public != nil && len(s.public.nameServers) > 0 {
		primary := s.public.nameServers[0]
		b = append(appendRecordHeader(b, typeSOA, ttl, len(primary)+mailboxAndNumbers), primary...)
	} else {
		b = appendRecordHeader(b, typeSOA, ttl, len("\x02ns\x03dns")+2+mailboxAndNumbers)
		b = put16(append(b, "\x02ns\x03dns"...), pointerMark|zoneAt)
	}
	b = put16(append(b, "\x0ahostmaster"...), pointerMark|zoneAt)
	b = put32(b, s.serial.Load())
	b = put32(b, 7200)   // refresh
	b = put32(b, 1800)   // retry
	b = put32(b, 86400)  // expire
	return put32(b, ttl) // negative answers (RFC 2308)
}

// apex answers for the zone itself.
func (w *worker) apex(zoneAt int, local netip.Addr) {
	switch w.q.qtype {
	case typeSOA:
		w.out = w.s.appendSOA(w.out, zoneAt, zoneAt, w.s.ttl)
		w.an++
	case typeNS:
		w.out = appendRecordHeader(put16(w.out, pointerToQuestion), typeNS, w.s.ttl, len("\x02ns\x03dns")+2)
		target := len(w.out) - w.base
		w.out = put16(append(w.out, "\x02ns\x03dns"...), pointerMark|zoneAt)
		w.an++
		w.ar = w.nameServerAddresses(target, local, typeA) + w.nameServerAddresses(target, local, typeAAAA)
	}
}

// nameServerAddresses appends the server's own addresses of one family, and returns their number. It prefers
// the announced addresses, because in a container the local address may not be the one that clients
// can reach.
func (w *worker) nameServerAddresses(owner int, local netip.Addr, qtype uint16) (n int) {
	add := func(a netip.Addr) {
		if a.IsValid() && familyOf(a) == qtype {
			w.out = appendAddress(put16(w.out, pointerMark|owner), a, w.s.ttl)
			n++
		}
	}
	for _, a := range w.s.cfg.Announced {
		add(a)
	}
	if len(w.s.cfg.Announced) == 0 {
		add(local)
	}
	return n
}

// maxXDS is how many IPv6 addresses fit into 512 bytes beside the longest question and OPT.
const maxXDS = 6

// xds answers with the replicas of the region. It starts at a random one, because clients use the
// first that answers.
func (w *worker) xds() {
	all := w.s.cfg.XDS()
	first := int(w.rand.Uint64() >> 40) // small enough not to overflow an int
	for i := range all {
		if a := all[(first+i)%len(all)]; familyOf(a) == w.q.qtype && w.an < maxXDS {
			w.out = appendAddress(put16(w.out, pointerToQuestion), a, w.s.ttl)
			w.an++
		}
	}
}

// version answers for dns-version (Multi-Cluster Services DNS 1.0.0, 2.2).
func (w *worker) version() {
	if w.q.qtype == typeTXT {
		const text = "\x051.0.0"
		w.out = append(appendRecordHeader(put16(w.out, pointerToQuestion), typeTXT, w.s.ttl, len(text)), text...)
		w.an++
	}
}

// answerANY answers ANY (RFC 8482 4.2).
func (w *worker) answerANY() {
	const data = "\x07RFC8482\x00"
	w.out = append(appendRecordHeader(put16(w.out, pointerToQuestion), typeHINFO, w.s.ttl, len(data)), data...)
	w.an++
}

// optSize returns the maximum length of the response's OPT record.
func (w *worker) optSize() int {
	if !w.q.edns {
		return 0
	}
	n := 11 + 6 // the record without options, and an extended error; each option has a header of 4 bytes
	if w.q.ecs.raw != nil {
		n += 4 + len(w.q.ecs.raw)
	}
	if w.q.cookie != nil {
		n += 4 + cookieLen
	}
	return n
}

// appendOPT appends the OPT record (RFC 6891) with the server's buffer size and the client's DO bit. It adds the client
// subnet, a cookie and an extended error where they apply.
func (w *worker) appendOPT(p peer) {
	b := append(w.out, 0) // the owner is the root
	b = put16(b, typeOPT)
	b = put16(b, maxUDP)
	b = append(b, byte(w.rcode>>4), 0) // the upper bits of the response code, and the EDNS version
	var do uint16
	if w.q.do {
		do = 1 << 15
	}
	b = put16(put16(b, int(do)), 0) // the flags, and room for RDLENGTH
	start := len(b)
	if raw := w.q.ecs.raw; raw != nil {
		b = put16(put16(b, optECS), len(raw))
		b = append(b, raw...)
		b[len(b)-len(raw)+3] = byte(w.scope) // SCOPE PREFIX-LENGTH
	}
	if w.q.cookie != nil {
		b = put16(put16(b, optCookie), cookieLen)
		b = w.s.cookies.append(b, w.q.cookie, p.from, w.s.clock())
	}
	if w.ede != edeNone {
		b = put16(put16(put16(b, optEDE), 2), w.ede)
	}
	n := len(b) - start
	b[start-2], b[start-1] = byte(n>>8), byte(n) // RDLENGTH
	w.out = b
	w.ar++
}
