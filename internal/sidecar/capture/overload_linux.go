package capture

import (
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/federator/federator/internal/dataplane/sidecar"
)

// An overloaded Envoy relies on its short accept queues. But Linux answers every SYN while such a queue has a single free place,
// and then drops the packets of the callers that do not fit. Their kernels repeat those packets for a minute, also after the callers
// have given up. That would be a second queue without a limit, and the rules in this file prevent it.

// limitWaitingConnections adds those rules for a sidecar.
func (r *ruleset) limitWaitingConnections(outboundPort uint16) error {
	sent := r.chain("overload_output", nftables.ChainTypeFilter, nftables.ChainHookOutput, nftables.ChainPriorityFilter)
	abandoned := r.endAbandonedHandshake()
	for _, ip := range ipHeaders() {
		sent(ip.ttlBetween(sidecar.AnnouncingTTL, sidecar.CertainTTL), overProtocol(unix.IPPROTO_TCP), jumpTo(abandoned))
	}
	cookies, err := r.dropSYNCookies()
	if err != nil {
		return err
	}
	answer := slices.Concat(overProtocol(unix.IPPROTO_TCP), withFlags(flagSYN|flagACK, flagSYN|flagACK))
	sent(answer, fromPort(outboundPort), metaIs(expr.MetaKeyOIF, loopbackIndex), jumpTo(cookies))
	return nil
}

// dropSYNCookies returns a chain for SYN-ACKs that drops those with a cookie, which belong to no socket. The program's connect then
// waits until the kernel has room to remember it. Cookies protect against forged SYNs, which cannot reach a port on loopback.
//
// With net.ipv4.tcp_syncookies=2 every answer has a cookie. So the chain acts only on a port that has lately answered without one.
func (r *ruleset) dropSYNCookies() (*nftables.Chain, error) {
	r.sets++
	ports := &nftables.Set{
		Table:      r.table,
		ID:         r.sets,
		Name:       "answers_without_cookies",
		KeyType:    nftables.TypeInetService,
		Dynamic:    true,
		HasTimeout: true,
		Timeout:    10 * time.Second,
	}
	if err := r.conn.AddSet(ports, nil); err != nil {
		return nil, err
	}
	add := &expr.Dynset{SrcRegKey: register, SetName: ports.Name, SetID: ports.ID, Operation: unix.NFT_DYNSET_OP_UPDATE}
	contains := &expr.Lookup{SourceRegister: register, SetName: ports.Name, SetID: ports.ID}
	chain := r.conn.AddChain(&nftables.Chain{Table: r.table, Name: "drop_syn_cookies"})
	r.rule(chain, ofOpenSocket(), match{sourcePort(), add}, back())
	r.rule(chain, match{sourcePort(), contains}, drop())
	return chain, nil
}

// endAbandonedHandshake returns a chain that resets a closed socket which repeats its ClientHello. Other data must still arrive.
func (r *ruleset) endAbandonedHandshake() *nftables.Chain {
	chain := r.conn.AddChain(&nftables.Chain{Table: r.table, Name: "end_abandoned_handshake"})
	r.rule(chain, ofOpenSocket(), back())
	// Before Linux 5.16, a rule can only find the data if it knows the length of the TCP header.
	const leastWords, mostWords = 5, 15
	for words := byte(leastWords); words <= mostWords; words++ {
		r.rule(chain, clientHelloAfter(words), reset())
	}
	return chain
}

// clientHelloAfter matches a packet whose TCP header has so many words of four bytes, and is followed by a ClientHello.
func clientHelloAfter(words byte) match {
	load := func(offset, length uint32) expr.Any {
		return &expr.Payload{DestRegister: register, Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: length}
	}
	const headerLength = 12
	data := 4 * uint32(words)
	return match{
		load(headerLength, 1), masked([]byte{0xf0}), equals(words << 4),
		load(data, 3), equals(22, 3, 1), // the first handshake record
		load(data+5, 2), equals(1, 0), // a ClientHello of less than 64 KiB
		load(data+9, 2), equals(3, 3), // TLS 1.2 or 1.3
	}
}
