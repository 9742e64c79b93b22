package diagnose

import (
	"fmt"
	"strings"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var (
	codeAddressUnreached = problem.Networks.Declare("address-unreached", problem.Warning, "Replica's address is unreachable",
		problem.Follows(problem.PausedReplica))
	codeUDPBlocked = problem.Networks.Declare("udp-blocked", problem.Warning, "UDP between replicas is blocked",
		problem.Follows(problem.PausedReplica))
)

// Unreached records that one replica could not reach another replica of its region at an address.
type Unreached struct {
	Replica string
	By      string // the replica that tried to connect
	Address string
	Error   string
}

func (u Unreached) String() string {
	return "replica " + u.By + " does not reach replica " + u.Replica + " at " + u.Address + ": " + u.Error
}

// checkReplicaAddresses reports replicas of this region that are unreachable at their advertised addresses.
func (v *View) checkReplicaAddresses() (out []feature.Problem) {
	for _, u := range v.Unreached {
		// Advice belongs in the action, which check hides if the problem has another cause.
		found, _, _ := strings.Cut(u.Error, "; check that ")
		out = append(out, feature.Problem{Code: codeAddressUnreached, Subject: "replica " + u.Replica,
			Expected: "replica " + u.By + " can reach it at " + u.Address, Found: found,
			Action: "if it is running, allow TCP to its peer address and UDP to its gossip address in all firewalls; " +
				"if these addresses are wrong, start the replica with --peer-address and --gossip-address"})
	}
	return out
}

// LacksOnlyUDP reports whether a replica is unreachable only because UDP is blocked between it and
// this replica. checkUDP reports that case instead.
func (v *View) LacksOnlyUDP(u Unreached) bool {
	other := u.Replica
	if other == v.Self.Name {
		other = u.By
	}
	m := v.regionReplica(other)
	udpBlocked := m != nil && (m.LostThere || m.LostHere) // in either direction
	return udpBlocked && (u.Address == m.GossipAddress || u.Address == v.Self.GossipAddress)
}

// checkUDP reports the replicas, in any region, that are reachable over TCP but not over UDP.
func (v *View) checkUDP() []feature.Problem {
	var blockedTo, blockedFrom []string // the replicas that get no UDP from this one, and those from which it gets none
	for _, m := range v.Members {
		name := m.Replica.Region + "/" + m.Replica.Name + " (" + m.GossipAddress + ")"
		if m.LostThere {
			blockedTo = append(blockedTo, name)
		}
		if m.LostHere {
			blockedFrom = append(blockedFrom, name)
		}
	}
	var out []feature.Problem
	report := func(from, to string) {
		out = append(out, feature.Problem{Code: codeUDPBlocked, Subject: v.replicaSubject(),
			Expected: "UDP reaches the gossip addresses of all replicas",
			Found:    fmt.Sprintf("UDP from %s to %s does not arrive; TCP does, and is used for health and membership meanwhile", from, to),
			Action:   "allow UDP in both directions in all firewalls; no data is lost, and no recovery is needed. If a replica's address is wrong, start it with --gossip-address"})
	}
	if len(blockedTo) > 0 {
		report("this replica", strings.Join(brief.Most(blockedTo, 3), ", "))
	}
	if len(blockedFrom) > 0 {
		report(strings.Join(brief.Most(blockedFrom, 3), ", "), "this replica ("+v.Self.GossipAddress+")")
	}
	return out
}
