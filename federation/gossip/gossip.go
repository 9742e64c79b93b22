package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/gossip/verdict"
	"github.com/federator/federator/internal/host/rawio"
	"github.com/federator/federator/internal/wait"
)

// Gossip exchanges health changes and heartbeats with all other replicas of the federation. Each replica runs one.
type Gossip struct {
	cfg       Config
	self      NodeName
	log       *slog.Logger
	metrics   *metrics
	began     time.Time
	observer  *observer
	directory *directory
	transport *transport
	outbox    *outbox
	puller    *puller
	limiter   sourceLimiter
	trials    trials // the heartbeats that [Gossip.Try] waits for
	tunnels   tunnels
	tcpPeers  atomic.Pointer[[]target] // see [Gossip.noteTCPPeers]
	list      atomic.Pointer[memberlist.Memberlist]
}

// New prepares the gossip; [Gossip.Run] starts it.
func New(cfg Config) (*Gossip, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg, err := cfg.withDefaults(rand.Uint64)
	if err != nil {
		return nil, err
	}
	self := NodeName{Region: cfg.Region, Name: cfg.Name}
	g := &Gossip{
		cfg:       cfg,
		self:      self,
		log:       cfg.Logger,
		began:     cfg.Clock(),
		observer:  newObserver(self, verdict.Standard(), randomNonce),
		directory: newDirectory(self),
		puller:    newPuller(),
	}
	if cfg.Starting != nil {
		g.observer.starting = cfg.Starting
	}
	g.noteTCPPeers(nil)
	g.outbox = newOutbox(g.directory.size)
	if g.metrics, err = newMetrics(cfg.Registerer, g.outbox.pending); err != nil {
		return nil, fmt.Errorf("gossip metrics: %w", err)
	}
	g.transport = &transport{
		conn: rawio.PacketConn(cfg.Conn), listener: cfg.Listener, dial: g.dialStream, resolve: g.directory.dial,
		udpAddress: g.directory.udpAddress, passes: g.passes, tunnelPasses: g.tunnelPasses,
		advertise: cfg.Advertise, keyring: cfg.Keyring, domain: []byte(cfg.TrustDomain),
		tunnels: &g.tunnels, onHeartbeat: g.handleHeartbeat, servePull: g.answer, serveTunnel: g.acceptTunnel,
		log: g.log, metrics: g.metrics,
	}
	return g, nil
}

// Run gossips until ctx is done. It must be called once, and closes Config.Conn and
// Config.Listener before it returns. memberlist's idle probe goroutines can take up to two
// more seconds to exit.
func (g *Gossip) Run(ctx context.Context) error {
	g.transport.start(ctx)
	list, err := memberlist.Create(g.memberlistConfig())
	if err != nil {
		return errors.Join(fmt.Errorf("gossip: %w", err), g.transport.Shutdown())
	}
	wait.Realign(ctx) // align with the tickers that memberlist has just started
	g.list.Store(list)
	var work sync.WaitGroup
	for _, loop := range []func(context.Context){g.observe, g.keepDirectory, g.join, g.pull, g.keepTunnels} {
		work.Go(func() { loop(ctx) })
	}
	<-ctx.Done()
	err = list.Shutdown()
	work.Wait()
	return err
}

// Leave announces that this replica is leaving, permanently or for a restart, and waits at
// most until ctx is done. Run continues, but gossips nothing more.
func (g *Gossip) Leave(ctx context.Context) error {
	list := g.list.Load()
	if list == nil || g.transport.ctx.Err() != nil {
		return nil // gossip has not started, or has already stopped
	}
	timeout := 5 * time.Second
	if deadline, ok := ctx.Deadline(); ok {
		timeout = time.Until(deadline)
	}
	if err := list.Leave(timeout); err != nil {
		return fmt.Errorf("leave the gossip: %w", err)
	}
	return nil
}

// memberlistConfig tunes memberlist for a WAN. It spreads messages quickly, and is slow to
// declare a node dead, because its failure detection is not used.
func (g *Gossip) memberlistConfig() *memberlist.Config {
	c := memberlist.DefaultWANConfig()
	c.Name = g.self.String()
	c.Transport = g.transport
	c.Logger = memberlistLogger(g.log)
	d := delegate{g}
	c.Delegate, c.Events, c.Alive, c.Conflict = d, d, d, d
	c.DelegateProtocolVersion, c.DelegateProtocolMin, c.DelegateProtocolMax = wireVersion, wireVersion, wireVersion
	c.AdvertiseAddr, c.AdvertisePort = g.cfg.Advertise.Addr().String(), int(g.cfg.Advertise.Port())
	c.BindAddr, c.BindPort = c.AdvertiseAddr, c.AdvertisePort
	c.UDPBufferSize = maxMemberlistPacket
	c.EnableCompression = false
	c.TCPTimeout = 5 * time.Second
	c.GossipInterval = 100 * time.Millisecond
	c.GossipNodes = 4
	c.ProbeInterval = 5 * time.Second
	c.ProbeTimeout = 600 * time.Millisecond
	c.AwarenessMaxMultiplier = 2
	c.DisableTcpPings = true
	c.PushPullInterval = 2 * time.Minute // it costs a TLS handshake, and the owners repeat unconfirmed changes anyway
	// After a crash, memberlist accepts a replica's new address only once it has declared the old one dead. Until then, that
	// replica learns of health changes from the streams.
	c.DeadNodeReclaimTime = time.Second
	c.HandoffQueueDepth = 4096
	return c
}

// passes reports whether packets from or to the address are allowed. An isolation drill (cfg.Shut) allows only the local region.
func (g *Gossip) passes(a netip.AddrPort) bool { return !g.cfg.Shut() || g.directory.isLocalReplica(a) }

// since converts a time to the observer's monotonic clock.
func (g *Gossip) since(t time.Time) time.Duration { return t.Sub(g.began) }

// readClocks returns the current time on the observer's monotonic clock and on the wall clock.
func (g *Gossip) readClocks() (now time.Duration, clock int64) {
	return g.since(g.cfg.Clock()), g.cfg.WallClock().UnixNano()
}

// keepDirectory renews the directory, and the metric of clock skew, every second.
func (g *Gossip) keepDirectory(ctx context.Context) {
	for {
		g.refresh(ctx)
		for region, skew := range g.observer.skews() {
			g.metrics.setSkew(region, skew)
		}
		if !wait.Poll(ctx, time.Second) {
			return
		}
	}
}

func (g *Gossip) refresh(ctx context.Context) {
	records := g.cfg.Peers()
	targets := make([]target, len(records))
	var lookups errgroup.Group
	lookups.SetLimit(resolveAtOnce)
	for i, r := range records {
		if _, err := netip.ParseAddrPort(r.GossipAddress); err == nil { // needs no lookup
			targets[i] = g.locate(ctx, r)
			continue
		}
		lookups.Go(func() error {
			targets[i] = g.locate(ctx, r)
			return nil
		})
	}
	_ = lookups.Wait() // a name that does not resolve is logged, and tried again
	g.directory.record(targets)
	now, _ := g.readClocks()
	peers := g.permitted()
	g.observer.setPeers(now, peers)
	g.observer.setClusters(now, records)
	g.noteTCPPeers(peers)
}

// locate resolves the addresses of a replica. A replica whose name does not resolve is still
// monitored, and counts as unreachable.
func (g *Gossip) locate(ctx context.Context, r catalog.Replica) target {
	n := NodeName{Region: r.Region, Name: r.Name}
	if TCPOnly(r.GossipAddress) || g.cfg.Advertise == noUDP() { // that replica or this one gossips only over TCP
		return target{NodeName: n, UDP: noUDP(), TCP: r.PeerAddress}
	}
	udp, err := g.directory.locate(ctx, g.cfg.Clock(), r.GossipAddress)
	if err != nil {
		g.log.Debug("cannot resolve a replica's gossip address", "peer", n.String(), "address", r.GossipAddress, "error", err)
		return target{NodeName: n, TCP: r.PeerAddress}
	}
	_, parseErr := netip.ParseAddrPort(r.GossipAddress)
	return target{
		NodeName: n, UDP: netip.AddrPortFrom(udp.Addr().Unmap(), udp.Port()), TCP: r.PeerAddress, Named: parseErr != nil,
	}
}

// permitted returns the replicas in the directory that Config.Allowed accepts.
func (g *Gossip) permitted() []target {
	var list []target
	for _, t := range g.directory.all() {
		if g.cfg.Allowed(t.Region, t.Name) == nil {
			list = append(list, t)
		}
	}
	return list
}
