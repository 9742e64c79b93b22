package dns

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"net/netip"
)

// C libraries sort an answer by the length of the prefix that each address has in common with the client's own (RFC 6724, rule 9).
// That would undo the random order, and send all calls to one endpoint. An answer therefore has only addresses that are as near to
// the client as its first one, which was chosen by weight. The shares then hold whether a client sorts the addresses, takes the
// first, or uses them in turn.

// largestSubnet is the prefix length of the largest IPv4 subnet that is expected. glibc sorts only the IPv4 addresses of the
// client's own subnet, whose size the server does not know.
const largestSubnet = 16

// keepSharesFromSorting removes the picks that the client would not treat like the first one.
func (w *worker) keepSharesFromSorting() {
	p := &w.picks
	if !w.isResolver && w.q.qtype == typeA && w.from.Is4() && !p.mayBeInSubnetOf(w.from.As4()) {
		return
	}
	client := w.clientAddress()
	if !client.IsValid() {
		return
	}
	first, kept := nearness(p.records[0], client.Addr()), 1
	// With more equal bits, the order depends on a part of the client's address that the server does not know.
	if first < client.Bits() {
		for _, r := range p.records[1:p.n] {
			if nearness(r, client.Addr()) == first {
				p.records[kept] = r
				kept++
			}
		}
	}
	if kept < p.n {
		p.n = kept
		p.dropUnusedSources(w.q.qtype)
		if w.isTrusted {
			w.scope = max(w.scope, client.Bits())
		}
	}
}

// clientAddress returns what is known of the address of the program that asks. The result is invalid if that is nothing.
func (w *worker) clientAddress() netip.Prefix {
	switch {
	case w.q.ecs.raw != nil && w.q.ecs.prefix.Bits() <= 0: // an empty subnet means "do not use my address" (RFC 7871, 7.1.2)
		return netip.Prefix{}
	case w.isTrusted:
		return w.q.ecs.prefix
	case w.isResolver:
		return netip.Prefix{}
	}
	return netip.PrefixFrom(w.from, w.from.BitLen())
}

// mayBeInSubnetOf is a fast path for A records. If it is false, their nearness is 0.
func (p *picks) mayBeInSubnetOf(client [4]byte) bool {
	for _, r := range p.records[:p.n] {
		if [largestSubnet / 8]byte(r[recordOverhead:]) == [largestSubnet / 8]byte(client[:]) {
			return true
		}
	}
	return false
}

// nearness returns the number of leading bits that a record's address has in common with the client's, or 0 for an IPv4 address
// of another subnet. For a client of the other family it returns the maximum.
func nearness(record []byte, client netip.Addr) int {
	address := record[recordOverhead:]
	switch is4 := client.Is4(); {
	case is4 != (len(address) == 4):
		return 128
	case !is4:
		return commonBits(netip.AddrFrom16([16]byte(address)), client)
	}
	own := client.As4()
	if n := bits.LeadingZeros32(binary.BigEndian.Uint32(address) ^ binary.BigEndian.Uint32(own[:])); n >= largestSubnet {
		return n
	}
	return 0
}

// dropUnusedSources forgets the localities of which no record is left.
func (p *picks) dropUnusedSources(qtype uint16) {
	if p.sourceCount == 1 {
		return
	}
	kept := 0
	for i, source := range p.sources[:p.sourceCount] {
		for _, r := range p.records[:p.n] {
			if bytes.Contains(source.family(qtype).records, r) {
				p.sources[kept] = source
				p.counters[kept] = p.counters[i]
				kept++
				break
			}
		}
	}
	p.sourceCount = kept
}
