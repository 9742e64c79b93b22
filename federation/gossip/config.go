package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
)

// Config is what a [Gossip] needs. Fields marked optional may be zero.
type Config struct {
	// Region and Name identify this replica. TrustDomain keeps federations apart.
	Region, Name, TrustDomain string
	// Conn is the UDP socket, which Run closes. Advertise is its address as other replicas
	// reach it, by default the local address of Conn. Peers use Advertise unless this
	// replica's record has a host name that they have resolved. PeerAddress is the advertised
	// host:port of the mTLS port, which is sent in the node's metadata.
	Conn        net.PacketConn
	Advertise   netip.AddrPort
	PeerAddress string
	// Keyring seals every packet.
	Keyring *Keyring
	// Dial opens an authenticated stream to the gossip service at the TCP address
	// of a peer, and Listener accepts them; Run closes the Listener.
	Dial     func(ctx context.Context, address string) (net.Conn, error)
	Listener Listener
	// DialReplica replaces Dial if either replica is TCP-only, which it is if its gossip
	// address has [TCPOnlyPort]. It may reach the peer at another address. Optional.
	DialReplica func(ctx context.Context, peer NodeName, address string) (net.Conn, error)
	// Proven returns the authenticated replica at the other end of a stream from Dial or
	// Listener. ok is false if that is unknown. Optional.
	Proven func(net.Conn) (region, name string, ok bool)
	// Peers lists all known replicas of all regions that are not removed, with or
	// without this one. It is asked about once a second.
	Peers func() []catalog.Replica
	// Allowed refuses replicas of removed regions; optional.
	Allowed func(region, name string) error
	// Shut reports whether an isolation drill is running. Packets are then exchanged only
	// within the local region. Dial and Listener must refuse streams themselves. Optional.
	Shut func() bool
	// StreamEvidence is when a region's replication stream last brought bytes, and
	// Synced whether it has caught up; optional.
	StreamEvidence func(region string) time.Time
	Synced         func(region string) bool
	// Starting reports whether a region has just joined, so that its first replica may not run yet. Until it answers, such a
	// region is neither reachable nor unreachable. Optional.
	Starting func(region string) bool

	// ApplyHealth merges changes into the catalog and returns the new ones. Pending returns a
	// cluster's unconfirmed changes, and Digest summarizes them for every cluster. All three
	// are called concurrently and must not block.
	ApplyHealth func(catalog.HealthDelta) []catalog.HealthChange
	Pending     func(cluster string) []catalog.HealthChange
	Digest      func() []catalog.HealthDigest

	// OnReach is called when the reachability of a region or a cluster changes, and OnRTT when a round-trip
	// time changes noticeably. Both are called from one goroutine. Optional.
	OnReach func(Reach)
	OnRTT   func(region string, rtt time.Duration)
	// OnReply is called for each reply to a heartbeat from another region, and must not block. Optional.
	OnReply func(region string)

	// Clock is time.Now unless a test needs another; it must be monotonic.
	Clock func() time.Time
	// WallClock is the time that heartbeats report, and may jump. It defaults to Clock.
	WallClock func() time.Time
	// Rand returns random bits for jitter and choice; optional. It is called from
	// several goroutines.
	Rand       func() uint64
	Logger     *slog.Logger          // optional
	Registerer prometheus.Registerer // optional
}

// Listener accepts streams; a net.Listener is one.
type Listener interface {
	Accept() (net.Conn, error)
	Close() error
}

// Validate reports everything that is wrong with the configuration.
func (c *Config) Validate() error {
	var errs []error
	need := func(ok bool, what string) {
		if !ok {
			errs = append(errs, fmt.Errorf("gossip: %s is required", what))
		}
	}
	errs = append(errs, catalog.ValidateLabel("region", c.Region), catalog.ValidateLabel("replica", c.Name))
	if len(c.TrustDomain) == 0 || len(c.TrustDomain) > maxString {
		errs = append(errs, fmt.Errorf("gossip: trust domain: expected 1 to %d bytes, found %d", maxString, len(c.TrustDomain)))
	}
	if len(c.PeerAddress) > maxString {
		errs = append(errs, fmt.Errorf("gossip: peer address: expected at most %d bytes, found %d", maxString, len(c.PeerAddress)))
	}
	need(c.Conn != nil, "Conn")
	need(c.Keyring != nil, "Keyring")
	need(c.Dial != nil, "Dial")
	need(c.Listener != nil, "Listener")
	need(c.Peers != nil, "Peers")
	need(c.ApplyHealth != nil, "ApplyHealth")
	need(c.Pending != nil, "Pending")
	need(c.Digest != nil, "Digest")
	return errors.Join(errs...)
}

// withDefaults returns the configuration with its optional fields filled in.
func (c Config) withDefaults(random func() uint64) (Config, error) {
	if !c.Advertise.IsValid() {
		a, err := netip.ParseAddrPort(c.Conn.LocalAddr().String())
		if err != nil {
			return c, fmt.Errorf("gossip: local address %s: %w; set Advertise", c.Conn.LocalAddr(), err)
		}
		c.Advertise = a
	}
	if c.Advertise.Port() == discardPort { // this port marks a TCP-only replica; see [TCPOnlyPort]
		c.Advertise = noUDP()
	}
	if c.Advertise.Addr().IsUnspecified() {
		return c, fmt.Errorf("gossip: expected an address that other replicas can reach, found %s; set the advertised gossip address with --gossip-address", c.Advertise)
	}
	if c.Allowed == nil {
		c.Allowed = func(string, string) error { return nil }
	}
	if c.Proven == nil {
		c.Proven = func(net.Conn) (string, string, bool) { return "", "", false }
	}
	if c.Shut == nil {
		c.Shut = func() bool { return false }
	}
	if c.StreamEvidence == nil {
		c.StreamEvidence = func(string) time.Time { return time.Time{} }
	}
	if c.Synced == nil {
		c.Synced = func(string) bool { return true }
	}
	if c.OnReach == nil {
		c.OnReach = func(Reach) {}
	}
	if c.OnRTT == nil {
		c.OnRTT = func(string, time.Duration) {}
	}
	if c.Clock == nil {
		c.Clock = time.Now
	}
	if c.WallClock == nil {
		c.WallClock = c.Clock
	}
	if c.Rand == nil {
		c.Rand = random
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c, nil
}
