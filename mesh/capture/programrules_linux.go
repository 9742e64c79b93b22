package capture

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/federator/federator/dataplane/sidecar"
)

// programRules writes one table of a program. nft must be able to load every rule as it lists it, even after a boot.
type programRules struct {
	ruleset
	Program
	// owned is true for the table that ends with this process, and hashed if the kernel can compute hashes.
	owned, hashed bool
	// zoned is true if its connection tracking has zones.
	zoned              bool
	firstEphemeralPort uint16
}

// inboundChain sends a connection to the sidecar's inbound port.
const inboundChain = "program_inbound"

// toMeshedPort is the packet priority by which the table of a server tells that of a caller on the same machine that a
// connection must pass the caller's sidecar. A process needs NET_ADMIN to choose such a priority.
const toMeshedPort = 0xfed0_0001

// natPriority comes before the rules of Docker and of kube-proxy, which would otherwise translate a connection first.
// The owned table comes before the lasting ones, which may be outdated copies from a saved ruleset.
func (r *programRules) natPriority(offset nftables.ChainPriority) *nftables.ChainPriority {
	if r.owned {
		offset -= 10
	}
	return nftables.ChainPriorityRef(*nftables.ChainPriorityNATDest - 10 + offset)
}

func (r *programRules) write() error {
	served, err := r.portSet("served", r.Ports)
	if err != nil {
		return err
	}
	excluded, err := r.portSet("excluded_outbound", r.ExcludeOutboundPorts)
	if err != nil {
		return err
	}
	r.redirectQueries()
	r.redirectOutbound(excluded)
	if len(r.Ports) > 0 {
		r.redirectInbound(served)
		r.redirectNeighbours(served)
		if r.Loopback && r.owned { // after a crash, nothing may lead to the program, or keep its ports from another one
			r.redirectToLoopback(served)
		}
	}
	r.guardInput(served)
	r.guardOutput(excluded)
	if !r.owned { // once is enough, and twice would double a delay
		return nil
	}
	if r.zoned {
		r.trackQueriesApart()
	}
	r.setTimeouts("", r.OutboundPort)
	return r.guideOpenings(r.InboundPort)
}

// redirectTo repeats the protocol, because nft refuses a port in a rule that has none.
func redirectTo(protocol byte, port uint16) match {
	return slices.Concat(overProtocol(protocol), loadPort(port), match{&expr.Redir{RegisterProtoMin: register}})
}

// redirectInboundTo keeps the address. It names no single family, because nft cannot read such a rule without an address.
func redirectInboundTo(port uint16) match {
	nat := &expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_INET, RegProtoMin: register}
	return slices.Concat(overProtocol(unix.IPPROTO_TCP), loadPort(port), match{nat})
}

func toAddress(a netip.Addr) match { return toNetwork(netip.PrefixFrom(a.WithZone(""), a.BitLen())) }

func overProtocol(protocol byte) match {
	return match{&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: register}, equals(protocol)}
}

const dnsPort = 53

// redirectQueries has a chain of its own because it also applies to UDP. It comes before that for outbound connections.
func (r *programRules) redirectQueries() {
	enter, queries := r.subchain("program_queries")
	protocols := []byte{unix.IPPROTO_UDP, unix.IPPROTO_TCP}
	for _, server := range r.Nameservers {
		for _, protocol := range protocols {
			queries(toAddress(server), redirectTo(protocol, r.DNSPort))
		}
	}
	chain := r.conn.AddChain(&nftables.Chain{
		Table: r.table, Name: "queries", Type: nftables.ChainTypeNAT, Hooknum: nftables.ChainHookOutput,
		Priority: r.natPriority(-1),
	})
	add := func(parts ...match) { r.rule(chain, parts...) }
	for _, protocol := range protocols {
		r.ifSocket(r.Cgroup, add, slices.Concat(overProtocol(protocol), toPort(dnsPort)), enter)
	}
}

// trackQueriesApart gives the program's queries over UDP, and their answers, a zone of connection tracking of their own.
//
// The kernel remembers a query for 30 seconds, and translates a later one from the same port in the same way. Without a zone,
// a query of the program would reach the name server whenever another process has just used its port, and the reverse.
func (r *programRules) trackQueriesApart() {
	inZone := match{
		&expr.Immediate{Register: register, Data: binaryutil.NativeEndian.PutUint16(r.DNSPort)},
		&expr.Ct{Key: expr.CtKeyZONE, SourceRegister: true, Register: register},
	}
	enter, queries := r.subchain("program_query_zone")
	for _, server := range r.Nameservers {
		queries(toAddress(server), inZone)
	}
	chain := r.conn.AddChain(&nftables.Chain{
		Table: r.table, Name: "query_zone", Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookOutput,
		Priority: nftables.ChainPriorityRaw,
	})
	add := func(parts ...match) { r.rule(chain, parts...) }
	add(overProtocol(unix.IPPROTO_UDP), fromPort(r.DNSPort), metaIs(expr.MetaKeyOIF, loopbackIndex), inZone)
	r.ifSocket(r.Cgroup, add, slices.Concat(overProtocol(unix.IPPROTO_UDP), toPort(dnsPort)), enter)
}

// ifCaptured fills a chain that applies an action to the program's packets for its sidecar, and accepts its other ones.
func (r *programRules) ifCaptured(add func(...match), excluded, action match) {
	add(toNetwork(sidecar.VirtualNetwork()), action)
	add(excluded, accept())
	for _, network := range r.ExcludeOutboundNetworks {
		add(toNetwork(network), accept())
	}
	add(metaIs(expr.MetaKeyPRIORITY, toMeshedPort), action)
	add(metaIs(expr.MetaKeyOIF, loopbackIndex), accept())
	add(action)
}

func (r *programRules) redirectOutbound(excluded match) {
	enter, program := r.subchain("program_outbound")
	r.ifCaptured(program, excluded, redirectTo(unix.IPPROTO_TCP, r.OutboundPort))
	r.ifSocket(r.Cgroup, r.chain("outbound", nftables.ChainTypeNAT, nftables.ChainHookOutput, r.natPriority(0)), nil, enter)

	// While the sidecar restarts, a call is dropped, and succeeds when its SYN is retransmitted.
	add := r.chain("sidecar_listens", nftables.ChainTypeFilter, nftables.ChainHookPrerouting, nftables.ChainPriorityMangle)
	call := slices.Concat(metaIs(expr.MetaKeyIIF, loopbackIndex), toPort(r.OutboundPort), inState(expr.CtStateBitNEW), redirected(true))
	r.ifSocket(r.SidecarCgroup, add, call, accept())
	add(call, hasOpenSocket(), drop())
	add(call, hasSocket(), accept())
	add(call, drop())
}

// redirectInbound captures a connection only if the program listens for it. So a caller is refused while nothing does.
func (r *programRules) redirectInbound(served match) {
	enter, toSidecar := r.subchain(inboundChain)
	toSidecar(redirectInboundTo(r.InboundPort))
	add := r.chain("inbound", nftables.ChainTypeNAT, nftables.ChainHookPrerouting, r.natPriority(0))
	r.ifSocket(r.Cgroup, add, slices.Concat(served, toLocalAddress()), enter)
	if r.owned { // a connection in TIME-WAIT, from before the program had a sidecar, hides the listener
		add(hasOpenSocket(), accept())
		add(served, toAddress(r.Address), toLocalAddress(), hasSocket(), enter)
	}

	// The connection of any sidecar on this machine is an inbound one too, unless it is the last hop to the program.
	add = r.chain("local_sidecars", nftables.ChainTypeNAT, nftables.ChainHookOutput, r.natPriority(0))
	fromSidecar := metaIs(expr.MetaKeySKUID, sidecar.User)
	add(fromSidecar, metaIs(expr.MetaKeyPRIORITY, sidecar.ProgramPriority), accept())
	add(fromSidecar, served, toAddress(r.Address), toLocalAddress(), enter)
}

// redirectNeighbours treats the other programs of the machine like any caller when they dial the endpoint's address.
//
// The first chain marks their connections. The table of a caller with a sidecar then redirects them to that sidecar, which uses
// mTLS. The last chain gets the rest. The program itself and its health checks stay direct.
func (r *programRules) redirectNeighbours(served match) {
	enter, mark := r.subchain("mark_neighbours")
	for _, user := range []uint32{0, sidecar.User} {
		mark(metaIs(expr.MetaKeySKUID, user), metaIs(expr.MetaKeyPRIORITY, sidecar.ProgramPriority), accept())
	}
	r.ifSocket(r.Cgroup, mark, nil, accept())
	r.ifSocket(r.CheckCgroup, mark, nil, accept())
	mark(match{
		&expr.Immediate{Register: register, Data: native(toMeshedPort)},
		&expr.Meta{Key: expr.MetaKeyPRIORITY, SourceRegister: true, Register: register},
	})
	toProgram := slices.Concat(served, toAddress(r.Address), toLocalAddress())
	add := r.chain("find_neighbours", nftables.ChainTypeFilter, nftables.ChainHookOutput, nftables.ChainPriorityMangle)
	for _, unseen := range []match{opening(), inState(expr.CtStateBitNEW), inState(expr.CtStateBitUNTRACKED)} {
		add(unseen, toProgram, enter)
	}

	if r.owned { // after a crash, another program may have the ports
		add = r.chain("neighbours", nftables.ChainTypeNAT, nftables.ChainHookOutput, r.natPriority(1))
		add(metaIs(expr.MetaKeyPRIORITY, toMeshedPort), toProgram, goTo(&nftables.Chain{Name: inboundChain}))
	}
}

// guardInput keeps whatever was not redirected from the ports of the sidecar and of the resolver. It also keeps other
// programs and machines from the program's ports. Invalid packets, which NAT leaves unchanged, would get a reset.
func (r *programRules) guardInput(served match) {
	chain := r.conn.AddChain(&nftables.Chain{
		Table: r.table, Name: "guard_input", Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookInput,
		Priority: nftables.ChainPriorityFilter,
	})
	add := func(parts ...match) { r.rule(chain, parts...) }
	direct := slices.Concat(inState(expr.CtStateBitNEW), redirected(false))
	add(overProtocol(unix.IPPROTO_UDP), toPort(r.DNSPort), metaIs(expr.MetaKeyIIF, loopbackIndex), direct, drop())
	add(notTCP(), accept())
	add(toPort(r.OutboundPort), direct, reset())
	add(toPort(r.DNSPort), direct, reset())
	if len(r.Ports) == 0 {
		return
	}
	inbound := slices.Concat(toPort(r.InboundPort), inState(expr.CtStateBitNEW))
	r.ifSocket(r.SidecarCgroup, add, slices.Concat(inbound, redirected(true)), accept())
	add(inbound, redirected(false), reset())
	add(inbound, hasOpenSocket(), reset())
	ofNeighbour := slices.Concat(served, metaIs(expr.MetaKeyPRIORITY, toMeshedPort))
	if r.owned {
		add(ofNeighbour, reset())
	} else {
		r.ifSocket(r.Cgroup, add, ofNeighbour, reset())
	}
	add(metaIs(expr.MetaKeyIIF, loopbackIndex), accept())
	r.ifSocket(r.Cgroup, add, served, drop())
}

// guardOutput drops the packets that NAT leaves unchanged, which would leave the machine in plaintext: invalid ones, those
// that another rule exempts from connection tracking, and a SYN that Linux takes for part of an earlier connection with the same
// addresses and ports. The answers from a port on which the program listens may be untracked.
func (r *programRules) guardOutput(excluded match) {
	enter, untranslated := r.subchain("program_untranslated")
	r.ifCaptured(untranslated, excluded, drop())
	add := r.chain("guard_output", nftables.ChainTypeFilter, nftables.ChainHookOutput, nftables.ChainPriorityFilter)
	r.ifSocket(r.Cgroup, add, inState(expr.CtStateBitINVALID), drop())
	r.ifSocket(r.SidecarCgroup, add, inState(expr.CtStateBitINVALID), drop())
	ofProgram, program := r.subchain("program_guard")
	ifUntranslated(program, enter)
	program(inState(expr.CtStateBitUNTRACKED), fromPortAtLeast(r.firstEphemeralPort), enter)
	for _, ofCall := range []match{opening(), inState(expr.CtStateBitUNTRACKED)} {
		r.ifSocket(r.Cgroup, add, ofCall, ofProgram)
	}
}

// hasOpenSocket is like [hasSocket], but does not match the remains of a connection in the state TIME-WAIT. The kernel finds
// those instead of the listener when a caller uses a source port again. They have no cgroup, and must not get it refused.
func hasOpenSocket() match {
	return match{
		&expr.Socket{Key: expr.SocketKeyWildcard, Register: register},
		&expr.Cmp{Op: expr.CmpOpLte, Register: register, Data: []byte{1}}, // always true
	}
}

func fromPortAtLeast(port uint16) match {
	return match{
		&expr.Payload{DestRegister: register, Base: expr.PayloadBaseTransportHeader, Len: 2},
		&expr.Cmp{Op: expr.CmpOpGte, Register: register, Data: binaryutil.BigEndian.PutUint16(port)},
	}
}
