package capture

import (
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/federator/federator/dataplane/sidecar"
)

// Envoy inspects the first bytes of an inbound connection to tell a sidecar from other callers. It takes a connection for
// plaintext if those bytes are late, and closes it if the caller half-closes before they were inspected. The rules in this
// file delay one packet in each case, by dropping it until TCP sends it again or replaces it.
const (
	// firstBytesTimeout is how long an announced connection is kept from Envoy. The kernel gives up on it after 63 s.
	firstBytesTimeout = 70 * time.Second
	// acceptTimeout is how long a half-close waits for Envoy to accept the connection.
	acceptTimeout = 5 * time.Second
	// inspectionTime is how long it waits after that. It is well above the timeout of the listener's filters, because an
	// Envoy that is short of CPU gets to the connection late.
	inspectionTime = time.Second

	// leastDataLength is more than the headers of a packet can take.
	leastDataLength = 128
)

// The flags of TCP.
const flagFIN, flagSYN, flagRST, flagPSH, flagACK = 0x01, 0x02, 0x04, 0x08, 0x10

// guideOpenings adds those rules for a sidecar. inboundPort is zero if it serves nothing. They require Linux 5.4.
func (r *ruleset) guideOpenings(inboundPort uint16) error {
	sent := r.chain("openings_output", nftables.ChainTypeFilter, nftables.ChainHookOutput, nftables.ChainPriorityFilter)
	var received func(...match)
	if inboundPort != 0 {
		received = r.chain("openings_input", nftables.ChainTypeFilter, nftables.ChainHookInput, nftables.ChainPriorityFilter)
	}
	for _, ip := range ipHeaders() {
		announced, err := r.connectionSet("announced", ip, firstBytesTimeout) // their callers have announced a TLS handshake
		if err != nil {
			return err
		}
		await := r.awaitFirstBytes(announced)
		certain := slices.Concat(ip.ttlBetween(sidecar.CertainTTL, sidecar.CertainTTL), r.ofSidecar())
		// The server would take a caller that has given up before its handshake for one that uses plaintext.
		sent(certain, withFlags(flagFIN|flagPSH, flagFIN), announced.contains(), reset())
		sent(certain, jumpTo(await))
		sent(certain, withFlags(flagSYN, 0), announced.remove(fromCaller))
		if inboundPort == 0 {
			continue
		}
		received(ip.ttlBetween(sidecar.LeastAnnouncingTTL, sidecar.CertainTTL), toPort(inboundPort), jumpTo(await))
		// The kernel drops the first bytes while Envoy's accept queue is full. So they have arrived only when it acknowledges them.
		sent(ofFamily(ip.family), fromPort(inboundPort), withFlags(flagSYN, 0), announced.remove(toCaller))
		if err := r.delayEarlyClose(ip, inboundPort, received, sent); err != nil {
			return err
		}
	}
	return nil
}

// awaitFirstBytes returns a chain for a caller's packets that drops the last packet of the TCP handshake. The first
// packet with data then completes the handshake, so the server accepts the connection together with that data.
func (r *ruleset) awaitFirstBytes(announced connectionSet) *nftables.Chain {
	chain := r.conn.AddChain(&nftables.Chain{Table: r.table, Name: "await_first_bytes_" + announced.ip.name})
	r.rule(chain, withFlags(flagSYN|flagACK, flagSYN), announced.add(), back())
	r.rule(chain, withFlags(flagPSH|flagRST, 0), shorterThan(leastDataLength), announced.contains(), drop())
	return chain
}

// delayEarlyClose drops a caller's FIN until Envoy has inspected the connection. That is certain once Envoy has answered.
func (r *ruleset) delayEarlyClose(ip ipHeader, inboundPort uint16, received, sent func(...match)) error {
	unanswered, err := r.connectionSet("unanswered", ip, acceptTimeout)
	if err != nil {
		return err
	}
	closing, err := r.connectionSet("closing", ip, inspectionTime)
	if err != nil {
		return err
	}
	inbound := slices.Concat(ofFamily(ip.family), toPort(inboundPort))
	received(inbound, withFlags(flagSYN|flagACK, flagSYN), unanswered.add())

	chain := r.conn.AddChain(&nftables.Chain{Table: r.table, Name: "delay_early_close_" + ip.name})
	received(inbound, withFlags(flagFIN, flagFIN), jumpTo(chain))
	r.rule(chain, unanswered.contains(), closing.add())
	// A socket has an owner once it is accepted. A packet from loopback does not know its socket yet.
	r.rule(chain, r.ofSidecar(), unanswered.remove(fromCaller))
	r.rule(chain, metaIs(expr.MetaKeyIIF, loopbackIndex), unanswered.remove(fromCaller))
	r.rule(chain, closing.contains(), drop())

	answer := slices.Concat(ofFamily(ip.family), fromPort(inboundPort), withAnyFlag(flagPSH|flagFIN))
	sent(answer, unanswered.remove(toCaller), closing.remove(toCaller))
	return nil
}

// ipHeader says where a version of IP has its fields. The destination address follows the source address.
type ipHeader struct {
	name        string
	family      byte
	addressType nftables.SetDatatype
	ttl, source uint32
}

func ipHeaders() []ipHeader {
	return []ipHeader{
		{name: "ipv4", family: unix.NFPROTO_IPV4, addressType: nftables.TypeIPAddr, ttl: 8, source: 12},
		{name: "ipv6", family: unix.NFPROTO_IPV6, addressType: nftables.TypeIP6Addr, ttl: 7, source: 8},
	}
}

func (h ipHeader) ttlBetween(least, most byte) match {
	return append(ofFamily(h.family),
		&expr.Payload{DestRegister: register, Base: expr.PayloadBaseNetworkHeader, Offset: h.ttl, Len: 1},
		&expr.Range{Op: expr.CmpOpEq, Register: register, FromData: []byte{least}, ToData: []byte{most}})
}

// connectionSet is a set of the connections of one family, each of which expires.
type connectionSet struct {
	*nftables.Set
	ip ipHeader
}

// direction is the way in which a packet travels.
type direction bool

const fromCaller, toCaller direction = true, false

func (r *ruleset) connectionSet(name string, ip ipHeader, timeout time.Duration) (connectionSet, error) {
	key, err := nftables.ConcatSetType(ip.addressType, nftables.TypeInetService, ip.addressType, nftables.TypeInetService)
	if err != nil {
		return connectionSet{}, err
	}
	r.sets++
	set := &nftables.Set{Table: r.table, ID: r.sets, Name: name + "_" + ip.name, KeyType: key, Dynamic: true, HasTimeout: true, Timeout: timeout}
	return connectionSet{Set: set, ip: ip}, r.conn.AddSet(set, nil)
}

// loadKey loads the address and the port of the caller, and then those of the server. Each takes whole registers of four bytes.
//
// The server's port is the one that the caller has dialed. After their redirection, the connections from one source port
// to different ports would have the same key.
func (s connectionSet) loadKey(d direction) match {
	size := s.ip.addressType.Bytes
	var caller, server uint32 = 0, 1 // the source comes first in each header
	if d == toCaller {
		caller, server = server, caller
	}
	address := func(register, end uint32) expr.Any {
		return &expr.Payload{DestRegister: register, Base: expr.PayloadBaseNetworkHeader, Offset: s.ip.source + end*size, Len: size}
	}
	const first = unix.NFT_REG32_00
	words := size / 4
	return slices.Concat(ofFamily(s.ip.family), overProtocol(unix.IPPROTO_TCP), match{
		address(first, caller),
		&expr.Payload{DestRegister: first + words, Base: expr.PayloadBaseTransportHeader, Offset: 2 * caller, Len: 2},
		address(first+words+1, server),
		&expr.Ct{Register: first + 2*words + 1, Key: expr.CtKeyPROTODST},
	})
}

func (s connectionSet) contains() match {
	return append(s.loadKey(fromCaller), &expr.Lookup{SourceRegister: unix.NFT_REG32_00, SetName: s.Name, SetID: s.ID})
}

// add also renews the timeout.
func (s connectionSet) add() match { return s.change(fromCaller, unix.NFT_DYNSET_OP_UPDATE) }

func (s connectionSet) remove(d direction) match {
	const deleteElement = 2 // NFT_DYNSET_OP_DELETE
	return s.change(d, deleteElement)
}

func (s connectionSet) change(d direction, operation uint32) match {
	return append(s.loadKey(d), &expr.Dynset{SrcRegKey: unix.NFT_REG32_00, SetName: s.Name, SetID: s.ID, Operation: operation})
}
