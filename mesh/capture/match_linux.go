package capture

import (
	"net"
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// match is one condition or action of a rule.
type match = []expr.Any

const (
	// register holds every value, because none is needed after the next expression.
	register = 1
	// loopbackIndex is the index of the loopback interface in every network namespace.
	loopbackIndex = 1
	// statusDestinationNAT is IPS_DST_NAT in the status of a tracked connection.
	statusDestinationNAT = 1 << 5
)

var families = []byte{unix.NFPROTO_IPV4, unix.NFPROTO_IPV6}

func equals(value ...byte) expr.Any {
	return &expr.Cmp{Op: expr.CmpOpEq, Register: register, Data: value}
}

func differs(value ...byte) expr.Any {
	return &expr.Cmp{Op: expr.CmpOpNeq, Register: register, Data: value}
}

func masked(mask []byte) expr.Any {
	return &expr.Bitwise{SourceRegister: register, DestRegister: register, Len: uint32(len(mask)), Mask: mask, Xor: make([]byte, len(mask))}
}

func native(value uint32) []byte { return binaryutil.NativeEndian.PutUint32(value) }

func notTCP() match {
	return match{&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: register}, differs(unix.IPPROTO_TCP)}
}

func metaIs(key expr.MetaKey, value uint32) match {
	return match{&expr.Meta{Key: key, Register: register}, equals(native(value)...)}
}

func ofFamily(family byte) match {
	return match{&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: register}, equals(family)}
}

func toNetwork(network netip.Prefix) match {
	family, offset := byte(unix.NFPROTO_IPV6), uint32(24)
	if network.Addr().Is4() {
		family = unix.NFPROTO_IPV4
		offset = 16
	}
	address := network.Masked().Addr().AsSlice()
	return append(ofFamily(family),
		&expr.Payload{DestRegister: register, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: uint32(len(address))},
		masked(net.CIDRMask(network.Bits(), network.Addr().BitLen())),
		equals(address...))
}

func toLocalAddress() match {
	return match{&expr.Fib{Register: register, FlagDADDR: true, ResultADDRTYPE: true}, equals(native(unix.RTN_LOCAL)...)}
}

func destinationPort() expr.Any {
	return &expr.Payload{DestRegister: register, Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2}
}

func toPort(port uint16) match {
	return match{destinationPort(), equals(binaryutil.BigEndian.PutUint16(port)...)}
}

func sourcePort() expr.Any {
	return &expr.Payload{DestRegister: register, Base: expr.PayloadBaseTransportHeader, Offset: 0, Len: 2}
}

func fromPort(port uint16) match {
	return match{sourcePort(), equals(binaryutil.BigEndian.PutUint16(port)...)}
}

func loadFlags(mask byte) match {
	flags := &expr.Payload{DestRegister: register, Base: expr.PayloadBaseTransportHeader, Offset: 13, Len: 1}
	return match{flags, masked([]byte{mask})}
}

// withFlags matches a packet that has exactly the wanted ones of some flags of TCP.
func withFlags(among, want byte) match { return append(loadFlags(among), equals(want)) }

// opening matches the first packet of a TCP connection, whatever its state in connection tracking is.
func opening() match {
	return append(overProtocol(unix.IPPROTO_TCP), withFlags(flagSYN|flagACK, flagSYN)...)
}

func withAnyFlag(flags byte) match { return append(loadFlags(flags), differs(0)) }

// shorterThan matches by the length of a packet, which must be a power of two.
func shorterThan(length uint32) match {
	return match{&expr.Meta{Key: expr.MetaKeyLEN, Register: register}, masked(native(^(length - 1))), equals(native(0)...)}
}

// inState matches a packet in any of the given states of connection tracking.
func inState(states uint32) match {
	return match{&expr.Ct{Key: expr.CtKeySTATE, Register: register}, masked(native(states)), differs(native(0)...)}
}

// redirected matches by whether the connection's destination was translated.
func redirected(want bool) match {
	compare := equals
	if want {
		compare = differs
	}
	return match{&expr.Ct{Key: expr.CtKeySTATUS, Register: register}, masked(native(statusDestinationNAT)), compare(native(0)...)}
}

// hasSocket matches a packet that a socket would receive. Loading any property of the socket ends the rule otherwise.
func hasSocket() match {
	return match{
		&expr.Socket{Key: expr.SocketKeyTransparent, Register: register},
		&expr.Cmp{Op: expr.CmpOpLte, Register: register, Data: []byte{1}}, // always true, but nft cannot list the rule without it
	}
}

func loadPort(port uint16) match {
	return match{&expr.Immediate{Register: register, Data: binaryutil.BigEndian.PutUint16(port)}}
}

func loadOriginalPort() match {
	return match{&expr.Ct{Key: expr.CtKeyPROTODST, Register: register}}
}

// storePort overwrites the packet's destination port, and leaves its checksum as it is.
func storePort() match {
	return match{&expr.Payload{
		OperationType:  expr.PayloadWrite,
		SourceRegister: register,
		Base:           expr.PayloadBaseTransportHeader,
		Offset:         2,
		Len:            2,
	}}
}

// translatePort changes the destination port of a connection, and keeps its address.
func translatePort(family byte, port uint16) match {
	nat := &expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(family), RegProtoMin: register}
	return append(append(ofFamily(family), loadPort(port)...), nat)
}

func accept() match { return match{&expr.Verdict{Kind: expr.VerdictAccept}} }

func drop() match { return match{&expr.Verdict{Kind: expr.VerdictDrop}} }

func reset() match { return match{&expr.Reject{Type: unix.NFT_REJECT_TCP_RST}} }

// back returns to the chain that has jumped to this one.
func back() match { return match{&expr.Verdict{Kind: expr.VerdictReturn}} }

func jumpTo(chain *nftables.Chain) match {
	return match{&expr.Verdict{Kind: expr.VerdictJump, Chain: chain.Name}}
}

func goTo(chain *nftables.Chain) match {
	return match{&expr.Verdict{Kind: expr.VerdictGoto, Chain: chain.Name}}
}
