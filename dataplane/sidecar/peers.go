package sidecar

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
)

const (
	// RememberPeersFor is how long a port still needs mTLS after its endpoint has left the catalog. The program may still
	// run: it drains, it has lost its lease, or it has restarted and has not passed its checks yet.
	RememberPeersFor = 15 * time.Minute
	// maxFormerPeers limits the ports that are remembered.
	maxFormerPeers = 100_000
	// sweepEvery is the least time between two searches for those that have expired.
	sweepEvery = time.Minute
)

// Peer is one TCP port of an endpoint with a sidecar.
type Peer struct {
	At      netip.AddrPort
	Service catalog.ServiceName
	Account string
	// OnMachine is false for a pod.
	OnMachine bool
}

// OnMachine reports whether a machine has registered an endpoint. Its sidecar captures only the endpoint's ports.
func OnMachine(e *catalog.Endpoint) bool { return e.Origin != "" && e.Origin != "kube" }

// Peers indexes the endpoints of the federation that have a sidecar, for the programs that dial their addresses.
// It includes those in maintenance, and those that have left recently. It is not safe for concurrent use.
type Peers struct {
	// changed is called when a peer is added or forgotten.
	changed   func(p Peer, present bool)
	byService map[catalog.ServiceName]listing
	byAddress map[netip.AddrPort][]Peer
	// former says when each peer expires that no service lists.
	former map[Peer]time.Time
	swept  time.Time
}

// listing is what one service has added to the index.
type listing struct {
	// sets are those that it was read from. A change of health keeps them.
	sets  []*catalog.EndpointSet
	peers map[Peer]bool
}

// NewPeers returns an empty index that reports its changes to a function.
func NewPeers(changed func(p Peer, present bool)) *Peers {
	return &Peers{
		changed:   changed,
		byService: map[catalog.ServiceName]listing{},
		byAddress: map[netip.AddrPort][]Peer{},
		former:    map[Peer]time.Time{},
	}
}

// Services returns the names of the services that have backends in the index.
func (x *Peers) Services() []catalog.ServiceName { return slices.Collect(maps.Keys(x.byService)) }

// Set replaces the backends of a service. They must be in the caller's network. keep selects among their endpoints with a sidecar.
func (x *Peers) Set(name catalog.ServiceName, backends []catalog.Backend, keep func(*catalog.EndpointSet, Peer) bool, now time.Time) {
	old, next := x.byService[name], listing{}
	next.sets = lists.Map(backends, func(b catalog.Backend) *catalog.EndpointSet { return b.Set })
	if slices.Equal(old.sets, next.sets) {
		return
	}
	next.peers = peersOf(name, backends, keep)
	for p := range next.peers {
		if _, remembered := x.former[p]; !remembered && !old.peers[p] {
			x.byAddress[p.At] = append(x.byAddress[p.At], p)
			x.changed(p, true)
		}
		delete(x.former, p)
	}
	for p := range old.peers {
		if !next.peers[p] {
			x.remember(p, now)
		}
	}
	x.forgetReplaced(name.Namespace, old.sets, next.sets)
	x.byService[name] = next
	if len(backends) == 0 {
		delete(x.byService, name)
	}
}

// remember keeps a peer that has left. At the limit it forgets the older half, whose programs are the least likely to run.
func (x *Peers) remember(p Peer, now time.Time) {
	if len(x.former) >= maxFormerPeers {
		byAge := slices.SortedFunc(maps.Keys(x.former), func(a, b Peer) int { return x.former[a].Compare(x.former[b]) })
		for _, older := range byAge[:len(byAge)/2] {
			x.forget(older)
		}
	}
	x.former[p] = now.Add(RememberPeersFor)
}

func peersOf(name catalog.ServiceName, backends []catalog.Backend, keep func(*catalog.EndpointSet, Peer) bool) map[Peer]bool {
	found := map[Peer]bool{}
	add := func(set *catalog.EndpointSet, e *catalog.Endpoint) {
		if e.Sidecar == "" {
			return
		}
		for _, at := range TCPPorts(set, e) {
			if p := (Peer{At: at, Service: name, Account: e.Sidecar, OnMachine: OnMachine(e)}); keep(set, p) {
				found[p] = true
			}
		}
	}
	for _, b := range backends {
		for i := range b.Set.Endpoints {
			add(b.Set, &b.Set.Endpoints[i])
		}
		for _, w := range b.Withheld {
			add(b.Set, w.Endpoint)
		}
	}
	return found
}

// TCPPorts returns where an endpoint of a set serves TCP to other machines.
func TCPPorts(set *catalog.EndpointSet, e *catalog.Endpoint) (all []netip.AddrPort) {
	if !e.Address.IsValid() || e.Address.IsLoopback() {
		return nil
	}
	for _, p := range set.Ports {
		if p.Protocol == catalog.TCP {
			all = append(all, netip.AddrPortFrom(e.Address, e.PortNumber(p)))
		}
	}
	return all
}

// forgetReplaced forgets the former peers of a namespace whose port its new endpoint without a sidecar has taken. An endpoint
// that was listed all along says nothing about that. Neither does one of another namespace, which can list any address.
func (x *Peers) forgetReplaced(namespace string, before, after []*catalog.EndpointSet) {
	if len(x.former) == 0 {
		return
	}
	listed := x.listedWithoutSidecar(before)
	for at := range x.listedWithoutSidecar(after) {
		for _, p := range slices.Clone(x.byAddress[at]) {
			if _, remembered := x.former[p]; remembered && !listed[at] && p.Service.Namespace == namespace {
				x.forget(p)
			}
		}
	}
}

// listedWithoutSidecar returns the ports of peers that some sets list without a sidecar.
func (x *Peers) listedWithoutSidecar(sets []*catalog.EndpointSet) map[netip.AddrPort]bool {
	found := map[netip.AddrPort]bool{}
	for _, set := range sets {
		for i := range set.Endpoints {
			if set.Endpoints[i].Sidecar != "" {
				continue
			}
			for _, at := range TCPPorts(set, &set.Endpoints[i]) {
				if len(x.byAddress[at]) > 0 {
					found[at] = true
				}
			}
		}
	}
	return found
}

// Expire forgets the peers that have left long enough ago. It may be called often.
func (x *Peers) Expire(now time.Time) {
	if now.Sub(x.swept) < sweepEvery {
		return
	}
	x.swept = now
	for p, expires := range x.former {
		if !now.Before(expires) {
			x.forget(p)
		}
	}
}

func (x *Peers) forget(p Peer) {
	delete(x.former, p)
	x.byAddress[p.At] = slices.DeleteFunc(x.byAddress[p.At], func(other Peer) bool { return other == p })
	if len(x.byAddress[p.At]) == 0 {
		delete(x.byAddress, p.At)
	}
	x.changed(p, false)
}

// At returns the peers at an address. The caller must not change the result.
func (x *Peers) At(at netip.AddrPort) []Peer { return x.byAddress[at] }

// Encrypt adds the peers at an address to its destination.
func (x *Peers) Encrypt(at netip.AddrPort, d Destination) Destination {
	for _, p := range x.byAddress[at] {
		d.Kind = Direct
		d.Servers = append(d.Servers, p.Service.Namespace+"/"+p.Account)
	}
	slices.Sort(d.Servers)
	d.Servers = slices.Compact(d.Servers)
	return d
}

// InNetwork returns those backends of a service, which may be nil, whose addresses are valid in the local network.
func InNetwork(s *catalog.Service, topology *catalog.Topology) []catalog.Backend {
	if s == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(s.Backends), func(b catalog.Backend) bool { return topology.Remote(b.Region) })
}

// A permissive port waits only briefly for a TLS handshake, because a caller without a sidecar may be waiting for the
// server's greeting. So an Envoy that is going to speak first says that in the TTL of its packets, and the capture rules keep
// the connection from being accepted until its first bytes have arrived. The TTL grants nothing, and needs no other port.
const (
	// AnnouncingTTL says that the caller speaks first if the server has a sidecar.
	//
	// A handshake that passes gateways can still be late, if the caller lacks CPU or the service has just got its first sidecar. A
	// strict port never has to guess.
	AnnouncingTTL = 200
	// CertainTTL says that the caller speaks first to any server. Its own capture rules then also delay the connection,
	// which a gateway cannot do.
	CertainTTL = AnnouncingTTL + 1
	// LeastAnnouncingTTL is what may be left of these on arrival. Systems start with 64, 128 or 255.
	LeastAnnouncingTTL = 160
)
