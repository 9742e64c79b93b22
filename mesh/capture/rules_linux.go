package capture

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"

	"github.com/federator/federator/dataplane/sidecar"
)

// features are the optional parts of nftables that a kernel has.
type features struct {
	// socket is the lookup of a listening socket, with a TCP reset in the prerouting hook.
	socket bool
	// rewrite is changing a packet, which some kernels forbid in a user namespace.
	rewrite bool
	// sets are those that packets change.
	sets bool
	// fib is the lookup of whether an address is local.
	fib bool
}

// fallbacks returns the features to offer a kernel, the best first. Talos lacks socket, and GKE's Container-Optimized OS lacks fib.
func fallbacks() (all []features) {
	for _, kernel := range []features{{socket: true, rewrite: true, sets: true}, {socket: true, sets: true}, {sets: true}, {}} {
		withFIB := kernel
		withFIB.fib = true
		all = append(all, withFIB, kernel)
	}
	return all
}

func (f features) gaps() (gaps []Gap) {
	if !f.socket {
		gaps = append(gaps, withoutSocket)
	}
	if !f.sets {
		gaps = append(gaps, withoutSets)
	}
	if !f.fib {
		gaps = append(gaps, withoutFIB)
	}
	return gaps
}

// toPod matches the packets for the pod itself. Without fib it matches all, so that none escapes capture.
func (f features) toPod() match {
	if f.fib {
		return toLocalAddress()
	}
	return nil
}

// ruleset adds the chains of the table to a transaction.
type ruleset struct {
	conn  *nftables.Conn
	table *nftables.Table
	// sets numbers the sets. The library would use a global counter without a lock.
	sets uint32
	// user is [Config.User].
	user uint32
}

// ofSidecar matches the packets of the sidecar's sockets.
func (r *ruleset) ofSidecar() match { return metaIs(expr.MetaKeySKUID, cmp.Or(r.user, sidecar.User)) }

func (r *ruleset) write(c Config, kernel features) error {
	own := []uint16{sidecar.OutboundPort, sidecar.InboundPort, sidecar.StatusPort, sidecar.ProbePort}
	excludedInbound, err := r.portSet("excluded_inbound", slices.Concat(own, c.ExcludeInboundPorts))
	if err != nil {
		return err
	}
	excludedOutbound, err := r.portSet("excluded_outbound", c.ExcludeOutboundPorts)
	if err != nil {
		return err
	}
	r.redirectOutbound(excludedInbound, excludedOutbound, c.ExcludeOutboundNetworks, kernel.gaps())
	r.redirectInbound(excludedInbound, kernel)
	r.guard()
	r.requireRedirection(excludedInbound, excludedOutbound, c.ExcludeOutboundNetworks)
	r.setTimeouts(c.Namespace, sidecar.OutboundPort)
	if kernel.socket {
		r.checkListeners(excludedInbound, kernel)
	}
	if !kernel.sets {
		return nil
	}
	return r.guideOpenings(sidecar.InboundPort)
}

func (r *ruleset) redirectOutbound(excludedInbound, excludedOutbound match, excludedNetworks []netip.Prefix, gaps []Gap) {
	add := r.chain("outbound", nftables.ChainTypeNAT, nftables.ChainHookOutput, nftables.ChainPriorityNATDest)
	add(toNetwork(netip.PrefixFrom(beacon, 32)), match{&expr.Redir{}})
	for _, gap := range gaps {
		add(toNetwork(netip.PrefixFrom(gap.beacon, 32)), match{&expr.Redir{}})
	}
	add(toNetwork(netip.MustParsePrefix("127.0.0.0/8")), accept())
	add(toNetwork(netip.MustParsePrefix("::1/128")), accept())

	// The sidecar's connection to its own pod is an inbound one, unless it is marked as the last hop to the program.
	fromSidecar := r.ofSidecar()
	overLoopback := metaIs(expr.MetaKeyOIF, loopbackIndex)
	add(fromSidecar, metaIs(expr.MetaKeyPRIORITY, sidecar.ProgramPriority), accept())
	add(overLoopback, excludedInbound, accept())
	for _, family := range families {
		add(fromSidecar, overLoopback, translatePort(family, sidecar.InboundPort))
	}
	add(fromSidecar, accept())
	add(overLoopback, accept())

	add(excludedOutbound, accept())
	for _, network := range excludedNetworks {
		add(toNetwork(network), accept())
	}
	add(loadPort(sidecar.OutboundPort), match{&expr.Redir{RegisterProtoMin: register}})
}

func (r *ruleset) redirectInbound(excluded match, kernel features) {
	add := r.chain("inbound", nftables.ChainTypeNAT, nftables.ChainHookPrerouting, nftables.ChainPriorityNATDest)
	add(excluded, accept())
	for _, family := range families {
		add(kernel.toPod(), translatePort(family, sidecar.InboundPort)) // what a pod forwards, as a VPN does, is left alone
	}
}

// guard refuses direct connections to the sidecar's listeners, which would loop. It also drops invalid packets,
// which NAT leaves unchanged: an inbound one would get a reset, and an outbound one would leave in plaintext.
func (r *ruleset) guard() {
	add := r.chain("guard_input", nftables.ChainTypeFilter, nftables.ChainHookInput, nftables.ChainPriorityFilter)
	add(inState(expr.CtStateBitINVALID), drop())
	for _, port := range []uint16{sidecar.OutboundPort, sidecar.InboundPort} {
		add(inState(expr.CtStateBitNEW), toPort(port), redirected(false), reset())
	}
	add = r.chain("guard_output", nftables.ChainTypeFilter, nftables.ChainHookOutput, nftables.ChainPriorityFilter)
	add(inState(expr.CtStateBitINVALID), drop())
}

// requireRedirection drops the SYN of a connection that should be captured, but has not passed the NAT rules.
func (r *ruleset) requireRedirection(excludedInbound, excludedOutbound match, excludedNetworks []netip.Prefix) {
	enter, inbound := r.subchain("untranslated_inbound")
	inbound(metaIs(expr.MetaKeyIIF, loopbackIndex), accept())
	inbound(excludedInbound, accept())
	inbound(drop())
	ifUntranslated(r.chain("require_inbound", nftables.ChainTypeFilter, nftables.ChainHookInput, nftables.ChainPriorityFilter), enter)

	enter, outbound := r.subchain("untranslated_outbound")
	outbound(r.ofSidecar(), accept())
	outbound(metaIs(expr.MetaKeyOIF, loopbackIndex), accept())
	outbound(excludedOutbound, accept())
	for _, network := range excludedNetworks {
		outbound(toNetwork(network), accept())
	}
	outbound(drop())
	ifUntranslated(r.chain("require_outbound", nftables.ChainTypeFilter, nftables.ChainHookOutput, nftables.ChainPriorityFilter), enter)
}

// ifUntranslated adds the rules that apply an action to a SYN whose destination is unchanged. The NAT rules never see a SYN
// that is exempt from tracking, or one that Linux takes for part of an earlier connection with the same addresses and ports.
func ifUntranslated(add func(...match), action match) {
	add(opening(), inState(expr.CtStateBitUNTRACKED), action)
	add(opening(), redirected(false), action)
}

// checkListeners treats the first packet of a connection by whether anything listens for it.
//
// A caller is refused if the program does not listen, as it is without a sidecar, so that it can try another pod.
// A program's call is dropped while the sidecar does not listen, so that it succeeds when the SYN is retransmitted.
func (r *ruleset) checkListeners(excludedInbound match, kernel features) {
	add := r.chain("listeners", nftables.ChainTypeFilter, nftables.ChainHookPrerouting, nftables.ChainPriorityMangle)
	add(inState(^expr.CtStateBitNEW), accept())

	// These packets come over loopback, and were translated in the output hook, where no socket can be looked up.
	outbound := slices.Concat(metaIs(expr.MetaKeyIIF, loopbackIndex), redirected(true), toPort(sidecar.OutboundPort))
	add(outbound, hasSocket(), accept())
	add(outbound, drop())
	if kernel.rewrite {
		// The packet gets its original port back for the duration of the lookup.
		own := r.conn.AddChain(&nftables.Chain{Table: r.table, Name: "own_listener"})
		restore := slices.Concat(loadPort(sidecar.InboundPort), storePort())
		r.rule(own, loadOriginalPort(), storePort(), hasSocket(), restore, accept())
		r.rule(own, restore, reset())
		add(metaIs(expr.MetaKeyIIF, loopbackIndex), redirected(true), toPort(sidecar.InboundPort), goTo(own))
	}
	add(metaIs(expr.MetaKeyIIF, loopbackIndex), accept())

	add(excludedInbound, accept())
	add(hasSocket(), accept())
	add(kernel.toPod(), reset())
}

// chain adds a base chain that accepts everything but TCP, and returns the function that appends a rule to it.
func (r *ruleset) chain(name string, kind nftables.ChainType, hook *nftables.ChainHook, priority *nftables.ChainPriority) func(...match) {
	chain := r.conn.AddChain(&nftables.Chain{Table: r.table, Name: name, Type: kind, Hooknum: hook, Priority: priority})
	r.rule(chain, notTCP(), accept())
	return func(parts ...match) { r.rule(chain, parts...) }
}

// subchain adds a chain that others go to, and returns the function that appends a rule to it.
func (r *ruleset) subchain(name string) (enter match, add func(...match)) {
	chain := r.conn.AddChain(&nftables.Chain{Table: r.table, Name: name})
	return goTo(chain), func(parts ...match) { r.rule(chain, parts...) }
}

func (r *ruleset) rule(chain *nftables.Chain, parts ...match) {
	r.conn.AddRule(&nftables.Rule{Table: r.table, Chain: chain, Exprs: slices.Concat(parts...)})
}

// portSet adds a set, and returns the match of the packets whose destination port is in it.
func (r *ruleset) portSet(name string, ports []uint16) (match, error) {
	var elements []nftables.SetElement
	for _, port := range slices.Compact(slices.Sorted(slices.Values(ports))) {
		elements = append(elements, nftables.SetElement{Key: binaryutil.BigEndian.PutUint16(port)})
	}
	r.sets++
	set := &nftables.Set{Table: r.table, ID: r.sets, Name: name, KeyType: nftables.TypeInetService}
	if err := r.conn.AddSet(set, elements); err != nil {
		return nil, err
	}
	return match{destinationPort(), &expr.Lookup{SourceRegister: register, SetName: set.Name, SetID: set.ID}}, nil
}
