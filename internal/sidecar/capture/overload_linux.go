package capture

import (
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/federator/federator/internal/dataplane/sidecar"
)

// An overloaded Envoy relies on its short accept queues. But Linux answers every SYN while such a queue has a single free place,
// and then drops the packets of the callers that do not fit. Their kernels repeat those packets for a minute, also after the callers
// have given up. That would be a second queue without a limit, and the rules in this file prevent it for the sidecar's own
// program and handshakes.

// limitWaitingConnections adds those rules for a sidecar. inboundPort is zero if it serves nothing.
func (r *ruleset) limitWaitingConnections(outboundPort, inboundPort uint16, announcedSets []connectionSet) error {
	sent := r.chain("overload_output", nftables.ChainTypeFilter, nftables.ChainHookOutput, nftables.ChainPriorityFilter)
	abandoned := r.endAbandonedHandshake()
	for _, ip := range ipHeaders() {
		sent(ip.ttlBetween(sidecar.AnnouncingTTL, sidecar.CertainTTL), overProtocol(unix.IPPROTO_TCP), jumpTo(abandoned))
	}
	cookies, err := r.onlySYNCookies()
	if err != nil {
		return err
	}
	// The program's connect waits until the kernel has room to remember it. Forged SYNs cannot reach a port on loopback.
	sent(synACK(), fromPort(outboundPort), metaIs(expr.MetaKeyOIF, loopbackIndex), jumpTo(cookies))
	r.rule(cookies, overProtocol(unix.IPPROTO_TCP), fromPort(outboundPort), drop())
	if err := r.refuseInLastingOverload(outboundPort, sent); err != nil {
		return err
	}
	if inboundPort == 0 {
		return nil
	}
	sent(synACK(), fromPort(inboundPort), jumpTo(cookies))
	// Another sidecar repeats its ClientHello, so a cookie is safe. A delay would leave it too little time for the handshake.
	for _, announced := range announcedSets {
		r.rule(cookies, announced.containsAs(toCaller), back())
	}
	return r.dropFirstCookie(cookies)
}

// dropFirstCookie makes a caller try again after a second, by when the handshakes of a burst have left the kernel's SYN queue.
// With a cookie, a caller that waits for a greeting would be lost if the accept queue is full. Forged SYNs must not block the
// port, so a caller's second cookie is always sent. While the set of delayed callers is full, no cookie is dropped.
func (r *ruleset) dropFirstCookie(cookies *nftables.Chain) error {
	for _, ip := range ipHeaders() {
		delayed, err := r.connectionSet("delayed", ip, 10*time.Second)
		if err != nil {
			return err
		}
		r.rule(cookies, delayed.containsAs(toCaller), back())
		r.rule(cookies, delayed.change(toCaller, unix.NFT_DYNSET_OP_ADD), drop())
	}
	return nil
}

// onlySYNCookies returns a chain for SYN-ACKs whose later rules see only those with a cookie, which belong to no socket.
//
// With net.ipv4.tcp_syncookies=2 every answer has a cookie. So the chain acts only on a port that has lately answered without one.
func (r *ruleset) onlySYNCookies() (*nftables.Chain, error) {
	ports, err := r.expiringPorts("answers_without_cookies", 10*time.Second)
	if err != nil {
		return nil, err
	}
	chain := r.conn.AddChain(&nftables.Chain{Table: r.table, Name: "syn_cookies"})
	r.rule(chain, ofOpenSocket(), ports.add(sourcePort()), back())
	r.rule(chain, ports.lacks(sourcePort()), back())
	return chain, nil
}

// endAbandonedHandshake returns a chain that resets a closed socket which repeats its ClientHello. Other data must still arrive.
func (r *ruleset) endAbandonedHandshake() *nftables.Chain {
	chain := r.conn.AddChain(&nftables.Chain{Table: r.table, Name: "end_abandoned_handshake"})
	r.rule(chain, ofOpenSocket(), back())
	r.onClientHello(chain, reset())
	return chain
}

// onClientHello adds the rules that take an action for a packet which begins a TLS handshake.
func (r *ruleset) onClientHello(chain *nftables.Chain, action match) {
	// Before Linux 5.16, a rule can only find the data if it knows the length of the TCP header.
	const leastWords, mostWords = 5, 15
	for words := byte(leastWords); words <= mostWords; words++ {
		r.rule(chain, clientHelloAfter(words), action)
	}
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
