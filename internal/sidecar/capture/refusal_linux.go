package capture

import (
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// A program repeats a SYN that Envoy's full accept queue has dropped. That lets a burst through. Under a lasting overload, however,
// most SYNs are repeated ones, and the connections that get in have already used up their callers' patience. The rules in this
// file then reset a repeated SYN. Only new connections are admitted, and the others fail after one second.
//
// Loopback loses no packet, so a SYN that follows an unanswered one shows that the queue was full.
const (
	// repeatedWithin covers the first repetition of a SYN, which comes after one second, and no later one.
	repeatedWithin = 1500 * time.Millisecond
	// An overload ends when no SYN is repeated for overloadGap. The SYNs of a burst are repeated together, with longer pauses.
	overloadGap = 500 * time.Millisecond
	// overloadGrace is how long an overload lasts before connections are refused.
	overloadGrace = 3 * time.Second
)

// refuseInLastingOverload adds those rules. sent appends to a chain that has already dropped the answers with a SYN cookie.
//
// The rules are in the input hook, so they do not see the SYNs that are dropped while the sidecar restarts.
func (r *ruleset) refuseInLastingOverload(outboundPort uint16, sent func(...match)) error {
	overloaded, err := r.expiringPorts("overloaded", overloadGap)
	if err != nil {
		return err
	}
	inGrace, err := r.expiringPorts("overload_in_grace", overloadGrace)
	if err != nil {
		return err
	}
	received := r.chain("overload_input", nftables.ChainTypeFilter, nftables.ChainHookInput, nftables.ChainPriorityFilter)
	enter, call := r.subchain("call_to_sidecar")
	received(opening(), toPort(outboundPort), metaIs(expr.MetaKeyIIF, loopbackIndex), enter)
	port := destinationPort()
	for _, ip := range ipHeaders() {
		unanswered, err := r.connectionSet("unanswered_calls", ip, repeatedWithin)
		if err != nil {
			return err
		}
		enter, repeated := r.subchain("repeated_call_" + ip.name)
		call(unanswered.contains(), enter)
		call(unanswered.change(fromCaller, unix.NFT_DYNSET_OP_ADD))
		sent(synACK(), fromPort(outboundPort), metaIs(expr.MetaKeyOIF, loopbackIndex), unanswered.remove(toCaller))

		repeated(overloaded.lacks(port), inGrace.add(port))
		repeated(overloaded.add(port))
		repeated(inGrace.lacks(port), unanswered.remove(fromCaller), reset())
	}
	return nil
}

// expiringPorts is a set in which rules note for a while that something has happened at a port.
type expiringPorts struct{ *nftables.Set }

func (r *ruleset) expiringPorts(name string, timeout time.Duration) (expiringPorts, error) {
	r.sets++
	set := &nftables.Set{
		Table:      r.table,
		ID:         r.sets,
		Name:       name,
		KeyType:    nftables.TypeInetService,
		Dynamic:    true,
		HasTimeout: true,
		Timeout:    timeout,
	}
	return expiringPorts{set}, r.conn.AddSet(set, nil)
}

// add also renews the timeout.
func (s expiringPorts) add(port expr.Any) match {
	return match{port, &expr.Dynset{SrcRegKey: register, SetName: s.Name, SetID: s.ID, Operation: unix.NFT_DYNSET_OP_UPDATE}}
}

func (s expiringPorts) lacks(port expr.Any) match {
	return match{port, &expr.Lookup{SourceRegister: register, SetName: s.Name, SetID: s.ID, Invert: true}}
}
