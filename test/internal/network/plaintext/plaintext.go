// Package plaintext finds a marker in IP packets. It also finds one that is split over TCP segments or IP fragments, in
// whichever order these arrive.
package plaintext

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
)

// Flow is one direction of a conversation. The ports are 0 for fragments and for protocols other than TCP and UDP.
type Flow struct {
	From, To netip.AddrPort
}

func (f Flow) String() string { return fmt.Sprintf("%v to %v", f.From, f.To) }

// Scanner searches packets for one marker. It is not safe for concurrent use.
//
// A piece of a split marker is the start of a packet's payload, or its end, or all of it. The scanner remembers only
// such bytes, by their position in the stream, so it needs almost no memory for encrypted traffic.
type Scanner struct {
	marker []byte
	pieces map[position]byte
	found  []Flow
}

// position is that of a byte in a TCP stream, or in a fragmented datagram with an ID.
type position struct {
	flow     Flow
	datagram uint32
	offset   uint32
}

func (p position) plus(n int) position {
	p.offset += uint32(n) // it wraps as sequence numbers do
	return p
}

// New returns a scanner for a marker, which must not be empty.
func New(marker string) *Scanner {
	return &Scanner{marker: []byte(marker), pieces: map[position]byte{}}
}

// Found returns the flows that have carried the marker.
func (s *Scanner) Found() []Flow { return slices.Clone(s.found) }

// Scan searches an IPv4 or IPv6 packet. It searches all the bytes of a packet that it cannot parse.
func (s *Scanner) Scan(packet []byte) {
	at, payload, continues := parse(packet)
	if slices.Contains(s.found, at.flow) {
		return
	}
	if bytes.Contains(packet, s.marker) || continues && s.completes(at, payload) {
		s.found = append(s.found, at.flow)
	}
}

// completes reports whether a payload spells the marker together with its neighbours, and remembers its pieces.
func (s *Scanner) completes(at position, payload []byte) bool {
	before := s.known(at.plus(-1), -1)
	slices.Reverse(before)
	after := s.known(at.plus(len(payload)), 1)
	if len(before)+len(after) > 0 && bytes.Contains(slices.Concat(before, payload, after), s.marker) {
		return true
	}
	if bytes.Contains(s.marker, payload) {
		s.remember(at, payload)
	}
	for n := 1; n < len(s.marker) && n <= len(payload); n++ {
		if bytes.HasSuffix(s.marker, payload[:n]) {
			s.remember(at, payload[:n])
		}
		if end := len(payload) - n; bytes.HasPrefix(s.marker, payload[end:]) {
			s.remember(at.plus(end), payload[end:])
		}
	}
	return false
}

// known returns the remembered bytes from a position on, forwards or backwards, up to the first gap.
func (s *Scanner) known(from position, step int) (run []byte) {
	for ; len(run) < len(s.marker); from = from.plus(step) {
		b, known := s.pieces[from]
		if !known {
			break
		}
		run = append(run, b)
	}
	return run
}

func (s *Scanner) remember(at position, piece []byte) {
	for i, b := range piece {
		s.pieces[at.plus(i)] = b
	}
}

// The numbers of IP protocols.
const (
	protocolTCP      = 6
	protocolUDP      = 17
	protocolFragment = 44
)

// parse returns a packet's payload and its position. continues is set if other packets can continue the payload.
func parse(packet []byte) (at position, payload []byte, continues bool) {
	u16, u32 := binary.BigEndian.Uint16, binary.BigEndian.Uint32
	var from, to netip.Addr
	var protocol byte
	switch {
	case len(packet) >= 20 && packet[0]>>4 == 4 && len(packet) >= int(packet[0]&15)*4:
		from, to = netip.AddrFrom4([4]byte(packet[12:])), netip.AddrFrom4([4]byte(packet[16:]))
		protocol = packet[9]
		payload = packet[int(packet[0]&15)*4:]
		if fragment := u16(packet[6:]); fragment&0x3fff != 0 {
			at = position{datagram: uint32(u16(packet[4:])), offset: uint32(fragment&0x1fff) * 8}
			continues = true
		}
	case len(packet) >= 40 && packet[0]>>4 == 6:
		from, to = netip.AddrFrom16([16]byte(packet[8:])), netip.AddrFrom16([16]byte(packet[24:]))
		protocol = packet[6]
		payload = packet[40:]
		if protocol == protocolFragment && len(payload) >= 8 {
			at = position{datagram: u32(payload[4:]), offset: uint32(u16(payload[2:]) &^ 7)}
			payload = payload[8:]
			continues = true
		}
	}
	at.flow = Flow{From: netip.AddrPortFrom(from, 0), To: netip.AddrPortFrom(to, 0)}
	if continues || protocol != protocolTCP && protocol != protocolUDP || len(payload) < 4 {
		return at, payload, continues
	}
	at.flow = Flow{From: netip.AddrPortFrom(from, u16(payload)), To: netip.AddrPortFrom(to, u16(payload[2:]))}
	if protocol == protocolUDP || len(payload) < 20 || len(payload) < int(payload[12]>>4)*4 {
		return at, payload, false
	}
	at.offset = u32(payload[4:])
	if syn := payload[13]&2 != 0; syn {
		at.offset++
	}
	return at, payload[int(payload[12]>>4)*4:], true
}
