package capture

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/federator/federator/internal/sidecar"
)

// programTable starts the name of a program's table, which ends with its slot.
const programTable = "federator_mesh_"

// InstallProgram captures a program in the caller's network namespace. It replaces an earlier table of the slot in one
// transaction. It requires CAP_NET_ADMIN.
func InstallProgram(p Program) error {
	err := Config{ExcludeOutboundPorts: p.ExcludeOutboundPorts, ExcludeOutboundNetworks: p.ExcludeOutboundNetworks}.Validate()
	if err != nil {
		return err
	}
	err = transact("", func(conn *nftables.Conn) error {
		table := conn.AddTable(deleteTable(conn, programTable+strconv.Itoa(p.Slot)))
		return (&programRules{ruleset: ruleset{conn: conn, table: table}, Program: p}).write()
	})
	return explainProgram("writing", err)
}

// RemoveProgram removes the table of a slot, if there is one.
func RemoveProgram(slot int) error {
	err := transact("", func(conn *nftables.Conn) error {
		deleteTable(conn, programTable+strconv.Itoa(slot))
		return nil
	})
	return explainProgram("removing", err)
}

// ProgramSlots returns the slots that have a table.
func ProgramSlots() (slots []int, err error) {
	err = transact("", func(conn *nftables.Conn) error {
		tables, err := conn.ListTablesOfFamily(nftables.TableFamilyINet)
		for _, t := range tables {
			number, ours := strings.CutPrefix(t.Name, programTable)
			if slot, err := strconv.Atoi(number); ours && err == nil {
				slots = append(slots, slot)
			}
		}
		return err
	})
	return slots, explainProgram("reading", err)
}

func explainProgram(doing string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, os.ErrPermission):
		return fmt.Errorf("%s nftables rules: %w; run as root with the capability NET_ADMIN", doing, err)
	}
	return fmt.Errorf("%s nftables rules: %.300s; this requires Linux 5.15 or later with the modules "+
		"nf_tables, nft_ct, nft_nat, nft_redir, nft_socket and nft_reject_inet", doing, err)
}

type programRules struct {
	ruleset
	Program
}

// natPriority comes before the rules of Docker and of kube-proxy, which would otherwise translate a connection first.
func natPriority() *nftables.ChainPriority {
	return nftables.ChainPriorityRef(*nftables.ChainPriorityNATDest - 10)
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
	}
	r.guardInput(served)
	r.guardOutput()
	return nil
}

// ifSocket adds the rule that applies an action to a packet that matches, and that belongs to a socket of the cgroup.
func (c Cgroup) ifSocket(add func(...match), condition, action match) {
	for level := c.MinLevel; level <= c.MaxLevel; level++ {
		socket := &expr.Socket{Key: expr.SocketKeyCgroupv2, Level: level, Register: register}
		add(condition, match{socket, equals(binaryutil.NativeEndian.PutUint64(c.ID)...)}, action)
	}
}

// subchain adds a chain that others go to, and returns the function that appends a rule to it.
func (r *programRules) subchain(name string) (enter match, add func(...match)) {
	chain := r.conn.AddChain(&nftables.Chain{Table: r.table, Name: name})
	return goTo(chain), func(parts ...match) { r.rule(chain, parts...) }
}

func redirectTo(port uint16) match {
	return append(loadPort(port), &expr.Redir{RegisterProtoMin: register})
}

func toAddress(a netip.Addr) match { return toNetwork(netip.PrefixFrom(a.WithZone(""), a.BitLen())) }

func overProtocol(protocol byte) match {
	return match{&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: register}, equals(protocol)}
}

// redirectQueries has a chain of its own because it also applies to UDP. It comes before that for outbound connections.
func (r *programRules) redirectQueries() {
	const dnsPort = 53
	enter, queries := r.subchain("program_queries")
	for _, server := range r.Nameservers {
		queries(toAddress(server), redirectTo(r.DNSPort))
	}
	chain := r.conn.AddChain(&nftables.Chain{
		Table: r.table, Name: "queries", Type: nftables.ChainTypeNAT, Hooknum: nftables.ChainHookOutput,
		Priority: nftables.ChainPriorityRef(*natPriority() - 1),
	})
	add := func(parts ...match) { r.rule(chain, parts...) }
	for _, protocol := range []byte{unix.IPPROTO_UDP, unix.IPPROTO_TCP} {
		r.Cgroup.ifSocket(add, slices.Concat(overProtocol(protocol), toPort(dnsPort)), enter)
	}
}

func (r *programRules) redirectOutbound(excluded match) {
	enter, program := r.subchain("program_outbound")
	program(toNetwork(sidecar.VirtualNetwork()), redirectTo(r.OutboundPort))
	program(metaIs(expr.MetaKeyOIF, loopbackIndex), accept())
	program(excluded, accept())
	for _, network := range r.ExcludeOutboundNetworks {
		program(toNetwork(network), accept())
	}
	program(redirectTo(r.OutboundPort))
	r.Cgroup.ifSocket(r.chain("outbound", nftables.ChainTypeNAT, nftables.ChainHookOutput, natPriority()), nil, enter)

	// While the sidecar restarts, a call is dropped, and succeeds when its SYN is retransmitted.
	add := r.chain("sidecar_listens", nftables.ChainTypeFilter, nftables.ChainHookPrerouting, nftables.ChainPriorityMangle)
	call := slices.Concat(metaIs(expr.MetaKeyIIF, loopbackIndex), toPort(r.OutboundPort), inState(expr.CtStateBitNEW), redirected(true))
	r.SidecarCgroup.ifSocket(add, call, accept())
	add(call, drop())
}

// redirectInbound captures a connection only if the program listens for it. So a caller is refused while nothing does.
func (r *programRules) redirectInbound(served match) {
	enter, toSidecar := r.subchain("program_inbound")
	for _, family := range families {
		toSidecar(translatePort(family, r.InboundPort))
	}
	add := r.chain("inbound", nftables.ChainTypeNAT, nftables.ChainHookPrerouting, natPriority())
	r.Cgroup.ifSocket(add, slices.Concat(served, toLocalAddress()), enter)

	// The connection of any sidecar on this machine is an inbound one too, unless it is the last hop to the program.
	add = r.chain("local_sidecars", nftables.ChainTypeNAT, nftables.ChainHookOutput, natPriority())
	fromSidecar := metaIs(expr.MetaKeySKUID, sidecar.User)
	add(fromSidecar, metaIs(expr.MetaKeyPRIORITY, sidecar.ProgramPriority), accept())
	add(fromSidecar, served, toAddress(r.Address), toLocalAddress(), enter)
}

// guardInput keeps whatever was not redirected from the ports of the sidecar and of the resolver. It also keeps other
// machines from the program's ports: their invalid packets, which NAT leaves unchanged, would get a reset.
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
	r.SidecarCgroup.ifSocket(add, slices.Concat(inbound, redirected(true)), accept())
	add(inbound, reset())
	add(metaIs(expr.MetaKeyIIF, loopbackIndex), accept())
	r.Cgroup.ifSocket(add, served, drop())
}

// guardOutput drops the invalid packets that NAT leaves unchanged, which would leave the machine in plaintext.
func (r *programRules) guardOutput() {
	add := r.chain("guard_output", nftables.ChainTypeFilter, nftables.ChainHookOutput, nftables.ChainPriorityFilter)
	r.Cgroup.ifSocket(add, inState(expr.CtStateBitINVALID), drop())
	r.SidecarCgroup.ifSocket(add, inState(expr.CtStateBitINVALID), drop())
}
