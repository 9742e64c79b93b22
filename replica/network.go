package replica

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/addresses"
	"github.com/federator/federator/federation/ca/rotator"
	"github.com/federator/federator/federation/closewatch"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/registry"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/internal/host/sockets"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/takeback"
	"github.com/federator/federator/peering/exchange"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/replication"
)

// network is the third stage of a [Replica]: its links to the other regions, and the decisions that need to know which of them answer.
type network struct {
	*storage

	applied    *takeback.Applied     // takes back the applied services after a restore
	superseded *takeback.Superseded  // keeps those of other regions for them
	importer   *replication.Importer // replicates the other regions
	gossip     *gossip.Gossip
	reach      *reach
	closeWatch *closewatch.Watcher
	exchange   *exchange.Exchange
	authority  *registry.Registry // the registry of regions, which the authority region keeps
	rotator    *rotator.Rotator
}

func openNetwork(ctx context.Context, s *storage) (*network, error) {
	r := &network{storage: s, closeWatch: closewatch.New(s.metrics)}
	if err := r.openImports(); err != nil {
		return nil, err
	}
	if err := r.openGossip(ctx); err != nil {
		return nil, err
	}
	r.reach = &reach{members: r.members, gossip: r.gossip, importer: r.importer, changed: make(chan struct{}, 1)}
	r.exchange = &exchange.Exchange{Members: r.members, Peers: r.peers, Alive: r.gossip.Alive}
	r.authority = &registry.Registry{
		Members: r.members, Region: r.region, Peers: r.peers, Keystore: r.keystore, Verifier: r.verifier, Certs: r.certs,
		Answers: r.reach.answers, Silent: r.reach.silent, Log: r.log,
	}
	r.applied = takeback.NewApplied(r.authority, r.dir)
	r.rotator = &rotator.Rotator{
		Members: r.members, Region: r.region, Peers: r.peers, Keystore: r.keystore, Certs: r.certs, Authority: r.authority,
		Seal: r.keys.Seal, Founded: r.founded, NewJWTKey: r.newJWTKey, Log: r.log,
	}
	r.rotator.DescribeRevocations = r.provenance.Describe
	return r, r.metrics.Register(r.rotator.Metrics())
}

func (r *network) openImports() (err error) {
	self := r.info.Replica
	r.superseded = takeback.NewSuperseded(r.members, r.dir, r.log)
	r.importer, err = replication.NewImporter(replication.ImporterConfig{
		Region: self.Region, Sink: r.tee, BeforeSnapshot: r.superseded.Keep, Dial: r.peers.Dial,
		Slow: r.lateGossip.isSlow, Broke: r.closeWatch.StreamBroke,
		PeerAddress: self.PeerAddress, GossipAddress: self.GossipAddress, Protocol: state.Protocol,
		Epoch:     func() uint64 { return r.catalog.Version(self.Region).Epoch },
		Directory: r.follower.imports, Changed: r.follower.importsChanged, Removed: r.members.Removed,
		Logger: r.log.WithGroup("link"), Registerer: r.metrics,
	})
	return err
}

func (r *network) openGossip(ctx context.Context) error {
	self := r.info.Replica
	address, err := r.addrs.ListenAddress(ctx, r.cfg.Listen.Gossip, self.GossipAddress)
	if err != nil {
		return err
	}
	conn, err := sockets.ListenPacket(ctx, "udp", address)
	if err != nil {
		return fmt.Errorf("gossip: %w", addresses.Occupied(err, interfaces.HolderOf))
	}
	r.addrs.Bound = append(r.addrs.Bound, conn.LocalAddr())
	advertise := r.addrs.Advertised(ctx, conn.LocalAddr())
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return r.peers.Dialer.Dial(ctx, port.Gossip, address, identity.AllowReplica(r.info.TrustDomain))
	}
	isolatedByDrill := func() bool { return r.catalog.Conditions().CutOff != "" }
	r.gossip, err = gossip.New(gossip.Config{
		Region: self.Region, Name: self.Name, TrustDomain: r.info.TrustDomain,
		Conn: conn, Advertise: advertise, PeerAddress: self.PeerAddress,
		Keyring: r.keystore.Ring, Dial: dial, Listener: r.port.Listener(port.Gossip), Proven: peerReplica,
		DialReplica: r.addrs.DialGossip,
		Peers:       r.members.All, Allowed: r.members.Allowed, Shut: isolatedByDrill,
		StreamEvidence: r.importer.Evidence, Synced: r.importer.Synced, Starting: r.members.IsStarting,
		ApplyHealth: func(d catalog.HealthDelta) []catalog.HealthChange { return r.catalog.ApplyHealth(d, time.Now()) },
		Pending:     r.catalog.PendingHealth,
		Digest:      r.catalog.HealthDigests,
		OnReach:     func(gossip.Reach) { wait.Wake(r.reach.changed) },
		OnRTT:       func(string, time.Duration) { wait.Wake(r.reach.changed) },
		OnReply:     r.closeWatch.Replied,
		WallClock:   r.wallClock,
		Logger:      r.log, Registerer: r.metrics,
	})
	if err != nil {
		_ = conn.Close()
		return err
	}
	r.addrs.Gossip = r.gossip
	r.lateGossip.open.Store(r.gossip)
	return nil
}

// peerReplica returns the replica whose certificate the peer of a connection presented.
func peerReplica(c net.Conn) (region, name string, ok bool) {
	conn, ok := c.(*port.Conn)
	if !ok {
		return "", "", false
	}
	id, ok := conn.Peer()
	return id.Region, id.Name, ok
}
