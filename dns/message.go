package dns

import (
	"encoding/binary"
	"encoding/hex"
	"slices"

	mdns "github.com/miekg/dns"
)

// This file is the general path: miekg/dns parses the messages that
// the fast parser, [query.scan], declines ("unusual" messages). Both paths answer from the same prepared records.

// Compression pointers can make a message far more expensive to unpack than an ordinary query is
// to answer. These limits keep such messages from taking all the time of a UDP reader.
const (
	maxUnusualBytes     = 512
	maxUnusualPerSecond = 1000 // for each reader
)

// decode unpacks a packet that satisfies [isQuery], and reports whether it is well-formed. The
// message has its header in either case.
//
// [mdns.Msg.Unpack] alone accepts missing records, a partial question, trailing bytes, and a client
// subnet of the wrong length.
func decode(packet []byte) (*mdns.Msg, bool) {
	m := new(mdns.Msg)
	if len(packet) > maxUnusualBytes {
		_ = m.Unpack(packet[:headerLen]) // a header alone always unpacks
		return m, false
	}
	if m.Unpack(packet) != nil {
		return m, false
	}
	for i, n := range []int{len(m.Question), len(m.Answer), len(m.Ns), len(m.Extra)} {
		if n != int(binary.BigEndian.Uint16(packet[4+2*i:])) { // the header's count for the section
			return m, false
		}
	}
	names := len(m.Question) + len(m.Answer) + len(m.Ns) + len(m.Extra)
	if m.IsEdns0() != nil {
		names-- // the OPT record's name is the root, which is never compressed
	}
	// Comparing the lengths detects missing and trailing bytes. With several names, compression makes that impossible.
	return m, names > 1 || m.Len() == len(packet)
}

// answerUnusual appends the response to a packet that [query.scan] has just declined.
func (w *worker) answerUnusual(packet []byte, p peer, out []byte) []byte {
	w.unusual++
	if w.unusual > maxUnusualPerSecond {
		w.stats.dropped.Add(1)
		return out
	}
	m, wellFormed := decode(packet)
	if wellFormed {
		return w.answerMessage(m, p, out)
	}
	if opt := m.IsEdns0(); opt != nil {
		w.q.readOPT(opt)
	}
	// If miekg/dns has discarded the OPT record because of an invalid option, w.q still has what
	// scan has read of it. The response needs that (RFC 6891 7).
	if w.q.question == nil { // scan could not read the question, so the response does not repeat it
		m.Question = nil
	}
	return w.reject(m, w.q.rcode(m, wellFormed), p, out)
}

// answerMessage appends the response to a well-formed message.
func (w *worker) answerMessage(m *mdns.Msg, p peer, out []byte) []byte {
	w.doubt = nil
	valid := w.q.read(m)
	if rcode := w.q.rcode(m, valid); rcode != rcodeOK {
		return w.reject(m, rcode, p, out)
	}
	return w.respond(p, out)
}

// rcode returns the error for a message that the server cannot look up, or rcodeOK.
func (q *query) rcode(m *mdns.Msg, valid bool) int {
	switch {
	case m.Opcode != mdns.OpcodeQuery:
		return rcodeNotImp
	case q.version != 0:
		return rcodeBadVers
	case !valid:
		return rcodeFormat
	}
	return rcodeOK
}

// read fills q from a message, and reports whether the message is a valid query.
func (q *query) read(m *mdns.Msg) bool {
	var flags uint16
	if m.RecursionDesired {
		flags |= flagRD
	}
	if m.CheckingDisabled {
		flags |= flagCD
	}
	q.reset(m.Id, flags)
	if opt := m.IsEdns0(); opt != nil && !q.readOPT(opt) {
		return false
	}
	for _, rr := range slices.Concat(m.Answer, m.Ns, m.Extra) {
		if opt, ok := rr.(*mdns.OPT); ok && (opt != m.IsEdns0() || opt.Hdr.Name != ".") {
			return false // there may be one OPT record, owned by the root (RFC 6891 6.1.1)
		}
	}
	if len(m.Question) != 1 {
		return len(m.Question) == 0 && q.cookie != nil // a query may ask only for a cookie (RFC 9619, RFC 7873 5.4)
	}
	packed, err := (&mdns.Msg{Question: m.Question}).Pack()
	return err == nil && q.scanQuestion(packed[headerLen:])
}

// readOPT fills q from an OPT record, and reports whether its options are valid.
func (q *query) readOPT(opt *mdns.OPT) bool {
	q.edns = true
	q.version, q.do = opt.Version(), opt.Do()
	q.size = max(minUDP, int(opt.UDPSize()))
	for _, option := range opt.Option {
		var data []byte
		switch o := option.(type) {
		case *mdns.EDNS0_COOKIE:
			data, _ = hex.DecodeString(o.Cookie) // miekg/dns has encoded it
		case *mdns.EDNS0_SUBNET:
			address := o.Address
			if o.Family == 1 { // IPv4
				address = address.To4()
			}
			data = append(put16(nil, int(o.Family)), o.SourceNetmask, o.SourceScope)
			data = append(data, address[:(o.SourceNetmask+7)/8]...)
		}
		if !q.setOption(option.Option(), data) {
			return false
		}
	}
	return true
}

// reject appends an error response without records.
func (w *worker) reject(m *mdns.Msg, rcode int, p peer, out []byte) []byte {
	reply := new(mdns.Msg).SetRcode(m, rcode)
	var qtype uint16
	if len(m.Question) == 1 {
		qtype = m.Question[0].Qtype
	} else {
		reply.Question = nil
	}
	if w.q.edns {
		opt := reply.SetEdns0(maxUDP, w.q.do).IsEdns0()
		if w.q.cookie != nil && w.q.version == 0 {
			cookie := w.s.cookies.append(nil, w.q.cookie, p.from, w.s.clock())
			opt.Option = append(opt.Option, &mdns.EDNS0_LOCAL{Code: optCookie, Data: cookie})
		}
	}
	packed, err := reply.Pack()
	if err != nil {
		w.stats.dropped.Add(1)
		return out
	}
	w.stats.count(qtype, rcode, false)
	return append(out, packed...)
}
