package capture

import (
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/federator/federator/dataplane/sidecar"
)

// redirectToLoopback serves a program that listens only on loopback. Its sidecar still connects to the address that the caller
// has dialed, and the kernel changes that. So the program sees the machine's address as the source, and not one that it may trust.
func (r *programRules) redirectToLoopback(served match) {
	toEndpoint := slices.Concat(served, toAddress(r.Address), toLocalAddress())
	// No socket of the program matches these connections.
	add := r.chain("loopback_inbound", nftables.ChainTypeNAT, nftables.ChainHookPrerouting, r.natPriority(1))
	add(toEndpoint, goTo(&nftables.Chain{Name: inboundChain}))

	lastHop := slices.Concat(served, metaIs(expr.MetaKeyPRIORITY, sidecar.ProgramPriority))
	add = r.chain("loopback_last_hop", nftables.ChainTypeNAT, nftables.ChainHookOutput, r.natPriority(-2))
	r.ifSocket(r.SidecarCgroup, add, slices.Concat(lastHop, toLocalAddress()), append(overProtocol(unix.IPPROTO_TCP), &expr.Redir{}))

	// Another user could take the port while the program does not listen.
	add = r.chain("loopback_listener", nftables.ChainTypeFilter, nftables.ChainHookInput, nftables.ChainPriorityFilter)
	arriving := slices.Concat(lastHop, inState(expr.CtStateBitNEW), redirected(true))
	r.ifSocket(r.Cgroup, add, arriving, accept())
	add(arriving, hasOpenSocket(), reset())
}
