// Package deadnodes finds the dead nodes of a Kubernetes cluster in two seconds. Kubernetes keeps their pods ready for 40 to 50.
//
// A node's witnesses are its kubelet's port, and one ready, exported pod from each of a few namespaces. A witness is trusted only
// after it has answered, and a refusal is an answer. Each round probes one trusted witness of a node. If that is unanswered, the next
// rounds probe all of them. The node is dead after four unanswered rounds, until any witness answers. Two rules prevent mistakes. At
// least two witnesses must be trusted, because a deleted pod, a NetworkPolicy or a firewall rule silences only one. And a round
// counts only if at least half of its nodes answer, because otherwise the fault is probably the prober's own.
//
// Every replica of the cluster probes, and decides for itself. The health owner or the writer of the imports may die together with
// the node, and its successor could no longer learn which witnesses to trust.
package deadnodes

import (
	"cmp"
	"hash/crc32"
	"maps"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
)

const (
	// unansweredRounds makes the probes of a dead node span 1.2 s, so that an outage of a second withdraws nothing.
	unansweredRounds = 4
	// maxMissed ends a withdrawal after two minutes. If Kubernetes still has ready pods on the node, it is in contact with it.
	maxMissed = 300
	// nodesPerRound limits the cost. A larger cluster's nodes take turns, so that a death is noticed later.
	nodesPerRound = 200
	maxWitnesses  = 4
	// reviewEvery is the number of a node's turns after which all its witnesses are probed again.
	reviewEvery = 25
)

// Location says where a service has ready pods: the address of one of them, by node.
type Location map[Node]netip.AddrPort

// Node identifies a node. Kubelet is zero if it must not be probed.
type Node struct {
	Name    string
	Kubelet netip.AddrPort
}

// node is what the detector knows of a [Node].
type node struct {
	Node
	pods    map[catalog.ServiceName]netip.AddrPort
	trusted []netip.AddrPort // the witnesses that answered the last review in which any did
	// untilReview counts the turns in which one witness is enough. A review probes all witnesses.
	untilReview int
	missed      int // consecutive unanswered rounds
}

func (n *node) isDead() bool    { return n.missed >= unansweredRounds }
func (n *node) isSuspect() bool { return n.missed > 0 && !n.isDead() }

// witnesses returns the addresses for a review. Pods on the host's network share the kubelet's address, and add nothing.
func (n *node) witnesses() (all []netip.AddrPort) {
	namespaces, addresses := map[string]bool{}, map[netip.Addr]bool{n.Kubelet.Addr(): true}
	for _, service := range slices.SortedFunc(maps.Keys(n.pods), catalog.ServiceName.Compare) {
		if pod := n.pods[service]; len(all) < maxWitnesses-1 && !namespaces[service.Namespace] && !addresses[pod.Addr()] {
			namespaces[service.Namespace], addresses[pod.Addr()] = true, true
			all = append(all, pod)
		}
	}
	if n.Kubelet.IsValid() {
		all = append(all, n.Kubelet)
	}
	return all
}

// visit is the probes of one node in one round.
type visit struct {
	node      *node
	isReview  bool
	addresses []netip.AddrPort
}

// detector decides which nodes are dead. It has no clock and does no I/O: its caller alternates between plan and record.
type detector struct {
	locations map[catalog.ServiceName]Location
	nodes     map[Node]*node
	waiting   []*node // the nodes that have not had their turn in this pass
}

func newDetector() detector {
	return detector{locations: map[catalog.ServiceName]Location{}, nodes: map[Node]*node{}}
}

// locate replaces the ready pods of a service. A node without any is forgotten.
func (d *detector) locate(service catalog.ServiceName, next Location) {
	for key, pod := range next {
		if d.nodes[key] == nil {
			d.nodes[key] = &node{Node: key, pods: map[catalog.ServiceName]netip.AddrPort{}}
		}
		if n := d.nodes[key]; n.pods[service] != pod {
			n.pods[service], n.untilReview = pod, 0
		}
	}
	for key := range d.locations[service] {
		if _, stays := next[key]; !stays {
			n := d.nodes[key]
			delete(n.pods, service)
			n.untilReview = 0
			if len(n.pods) == 0 {
				delete(d.nodes, key)
			}
		}
	}
	d.locations[service] = next
	if len(next) == 0 {
		delete(d.locations, service)
	}
}

// plan returns the probes of the next round. sample has the nodes whose turn it is, and suspects the others that were just unanswered.
func (d *detector) plan() (sample, suspects []visit) {
	if len(d.waiting) < nodesPerRound { // a few remaining nodes would be no sample of the cluster
		// Names often sort by zone, and a dead zone must not fill a sample.
		hash := func(n *node) uint32 { return crc32.ChecksumIEEE([]byte(n.Name)) }
		rest := slices.DeleteFunc(slices.Collect(maps.Values(d.nodes)), func(n *node) bool { return slices.Contains(d.waiting, n) })
		slices.SortFunc(rest, func(a, b *node) int { return cmp.Compare(hash(a), hash(b)) })
		d.waiting = append(d.waiting, rest...)
	}
	turn := d.waiting[:min(len(d.waiting), nodesPerRound)]
	d.waiting = d.waiting[len(turn):]
	for _, n := range turn {
		if len(n.pods) > 0 {
			sample = append(sample, n.visit())
		}
	}
	for _, n := range d.nodes {
		if n.isSuspect() && !slices.Contains(turn, n) {
			suspects = append(suspects, n.visit())
		}
	}
	return sample, suspects
}

func (n *node) visit() visit {
	v := visit{node: n, isReview: n.untilReview == 0}
	if v.isReview {
		v.addresses, n.untilReview = n.witnesses(), reviewEvery
	} else {
		v.addresses = n.trusted[:min(1, len(n.trusted))]
		n.untilReview--
	}
	return v
}

// record takes the results of a round, and returns the nodes that have died or returned.
func (d *detector) record(sample, suspects []visit, answers func(netip.AddrPort) bool) (changed []*node) {
	balance := 0 // the nodes that answer, less those that have stopped answering
	for _, v := range sample {
		if slices.ContainsFunc(v.addresses, answers) {
			balance++
		} else if len(v.node.trusted) > 0 {
			balance--
		}
	}
	for _, v := range slices.Concat(sample, suspects) {
		wasDead := v.node.isDead()
		v.node.record(v, answers, balance >= 0)
		if v.node.isDead() != wasDead {
			changed = append(changed, v.node)
		}
	}
	return changed
}

func (n *node) record(v visit, answers func(netip.AddrPort) bool, othersAnswer bool) {
	var answered []netip.AddrPort
	trusted := 0 // the trusted witnesses that still exist, if this is a review
	for _, address := range v.addresses {
		if answers(address) {
			answered = append(answered, address)
		}
		if slices.Contains(n.trusted, address) {
			trusted++
		}
	}
	switch {
	case len(answered) > 0:
		n.missed = 0
		if v.isReview {
			n.trusted = answered
		}
	case trusted == 0 || n.missed >= maxMissed: // the witnesses were never reachable, are gone, or are wrong
		n.missed, n.trusted = 0, nil
	case !n.isDead() && (!othersAnswer || v.isReview && trusted < 2):
		n.missed, n.untilReview = 0, 0
	default:
		n.missed, n.untilReview = n.missed+1, 0
	}
}
