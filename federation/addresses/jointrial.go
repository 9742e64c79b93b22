package addresses

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/peering/enroll"
)

// A replica can join over TCP while a firewall drops its UDP packets. The join therefore tests both
// directions while the operator is still watching: the admitting replica and the new replica each send to the
// other's gossip address.

// udpTimeout is how long the gossip of another replica may take to answer a joiner.
const udpTimeout = 2 * time.Second

// JoinTrial tests the connectivity of a replica while it joins.
type JoinTrial struct {
	Self catalog.Replica
	Dir  datadir.Dir
	Seal *identity.SealKey
	Log  *slog.Logger
}

// Listen listens at the replica's addresses, or returns nil if it cannot. Behind a NAT or a load balancer the
// listen address is not known yet, and the other replicas test it once the agent runs.
func (j JoinTrial) Listen(ctx context.Context) *enroll.Trial {
	if gossip.TCPOnly(j.Self.GossipAddress) {
		return nil
	}
	m, _ := interfaces.Look()
	peer, gossip := localListenAddress(ctx, m, j.Self.PeerAddress), localListenAddress(ctx, m, j.Self.GossipAddress)
	if peer == "" || gossip == "" {
		return nil
	}
	trial, err := enroll.ListenForTrial(peer, gossip)
	if err != nil {
		j.Log.Warn("skipping the connectivity test, because this machine cannot listen on its address", "error", Occupied(err, interfaces.HolderOf))
	}
	return trial
}

// localListenAddress returns the local listen address for an advertised address. A host name that resolves to this
// machine means every address, because it may resolve differently elsewhere. It returns "" if the address
// belongs to another machine.
func localListenAddress(ctx context.Context, m interfaces.Machine, address string) string {
	host, port, _ := net.SplitHostPort(address)
	if m.HasHost(host) {
		return address
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, LookupTimeout)
	defer cancel()
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil || !slices.ContainsFunc(found, m.Has) {
		return ""
	}
	return net.JoinHostPort("", port)
}

// TryUDP returns a warning for each direction in which UDP does not pass between this machine and the admitting replica. It
// closes the listeners and sends from the gossip port, because firewalls may match on that port.
func (j JoinTrial) TryUDP(ctx context.Context, trial *enroll.Trial, admission *enroll.Result, tokenRegion string) []string {
	if trial == nil {
		return nil
	}
	result := udpTrial{port: portOf(j.Self.GossipAddress)}
	result.arrived, result.inboundTested = trial.Arrived()
	localAddress := trial.GossipAddr().String()
	trial.Close()
	admitter, ok := admittedBy(admission, tokenRegion)
	if gossip.TCPOnly(admitter.GossipAddress) {
		return nil
	}
	if !ok {
		result.other = "the replica that admitted this one (" + admission.Address + ")"
		return result.warnings()
	}
	result.other = fmt.Sprintf("replica %s of %s (%s)", admitter.Name, admitter.Region, admitter.GossipAddress)
	ctx, cancel := context.WithTimeout(ctx, udpTimeout)
	defer cancel()
	var err error
	if result.asked, err = j.askGossip(ctx, localAddress, admission.TrustDomain, admitter); err != nil {
		j.Log.Debug("no UDP reply from the replica that admitted this one", "peer", admitter.Name, "error", err)
	}
	result.answered = err == nil
	return result.warnings()
}

// admittedBy returns the record of the admitting replica, if it can be identified.
func admittedBy(a *enroll.Result, region string) (catalog.Replica, bool) {
	others := slices.DeleteFunc(slices.Clone(a.Directory), func(r catalog.Replica) bool { return r.Region != region })
	if i := slices.IndexFunc(others, func(r catalog.Replica) bool { return r.PeerAddress == a.Address }); i >= 0 {
		return others[i], true
	}
	return catalog.Replica{}, false
}

// askGossip sends a heartbeat to a replica from this replica's gossip address, before gossip runs. asked is
// false if it could not be sent.
func (j JoinTrial) askGossip(ctx context.Context, localAddress, trustDomain string, other catalog.Replica) (asked bool, err error) {
	ring, err := j.Dir.Ring(j.Seal)
	if err != nil {
		return false, err
	}
	at, err := LookUp(ctx, net.DefaultResolver.LookupNetIP, other.GossipAddress)
	if err != nil {
		return false, err
	}
	conn, err := net.ListenPacket("udp", localAddress)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	name := func(r catalog.Replica) gossip.NodeName { return gossip.NodeName{Region: r.Region, Name: r.Name} }
	return true, gossip.Ask(ctx, conn, ring, trustDomain, name(j.Self), name(other), at)
}

// udpTrial is the result of a UDP test between this machine and another replica.
type udpTrial struct {
	port, other            string // the local gossip port, and a description of the other replica
	inboundTested, arrived bool   // whether the inbound direction was tested, and whether a packet arrived
	asked, answered        bool   // whether a heartbeat was sent to the other replica, and whether it replied
}

// warnings describes each direction in which UDP does not pass.
func (u udpTrial) warnings() (list []string) {
	const advice = ", while TCP does: open it in the firewalls between them, both ways; until then health and membership go over TCP"
	if u.inboundTested && !u.arrived {
		list = append(list, fmt.Sprintf("UDP %s from %s to this machine does not arrive%s", u.port, u.other, advice))
	}
	switch {
	case !u.asked || u.answered: // the outbound direction was not tested, or works
	case u.arrived:
		list = append(list, fmt.Sprintf("UDP from this machine to %s does not arrive%s", u.other, advice))
	default: // either the request or the reply may have been lost
		list = append(list, fmt.Sprintf("UDP from this machine to %s gets no answer%s", u.other, advice))
	}
	return list
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}
