package xdsserver

import (
	"context"
	"crypto/x509"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/addresses"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/port"
)

const (
	defaultPeerPort, defaultXDSPort = "7443", 7444
	maxConnections                  = 16384
	listenRetryDelay                = 2 * time.Second
	// followEvery is short, so that the clients of a leaving replica have moved when "federator leave" returns.
	followEvery = 200 * time.Millisecond
)

// Number returns the xDS port, or 0 for none. A replica with a non-default peer port may share its machine
// with other replicas, so it opens an xDS port only if one is configured.
func Number(configured *int, peerAddress string) int {
	if configured != nil {
		return *configured
	}
	if _, peer, _ := net.SplitHostPort(peerAddress); peer == defaultPeerPort {
		return defaultXDSPort
	}
	return 0
}

// Port serves a [Server] on the xDS port of a replica, and asks the other replicas of the region about their clients.
// With Number 0 it does not listen, and only queries other replicas.
type Port struct {
	*Server
	Members *membership.Members
	Peers   *membership.Peers
	TLS     identity.TLS
	Guard   *identity.Guard
	// Host is where the peer port listens.
	Host   string
	Number int // the xDS port
	// SharedName is in the certificate of every replica, and DNS answers it with [Port.Replicas].
	SharedName string
	// InPod means that the cluster's DNS resolves SharedName instead, and that no other name is stable.
	InPod bool
	// Advertised is the address for clients, if they cannot use the host of the peer address.
	Advertised netip.Addr
	// Removed reports whether the replica gets no more changes, for example because it has left its region.
	Removed func() bool

	admission    admission
	rejections   rejections
	certificates certificates
	port         atomic.Pointer[port.Port]
	obstacle     atomic.Pointer[string]
	replicas     atomic.Pointer[[]netip.Addr]
}

// Run serves until ctx ends. If the port is taken it keeps retrying, and the rest of the replica keeps running.
func (p *Port) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	missing := p.updateFacts(p.Members.Others())
	g.Go(func() error { return p.followRegion(ctx, missing) })
	g.Go(func() error { return p.reviewSidecars(ctx) })
	xdsPort := p.listen()
	for xdsPort == nil && wait.For(ctx, listenRetryDelay) {
		xdsPort = p.listen()
	}
	if xdsPort != nil {
		p.port.Store(xdsPort)
		g.Go(func() error { return xdsPort.Run(ctx) })
		g.Go(func() error {
			return p.Serve(ctx, clientListener{xdsPort.Listener(port.GRPC), &p.admission, &p.certificates})
		})
	}
	return g.Wait()
}

// Overloaded is [port.Port.Overloaded] for the xDS port.
func (p *Port) Overloaded(within time.Duration) bool {
	open := p.port.Load()
	return open != nil && open.Overloaded(within)
}

// listen opens the port, or returns nil and notes why it cannot.
func (p *Port) listen() *port.Port {
	const remedy = "choose another port with --xds-port (listen.xdsPort), or disable xDS with 0"
	if slices.ContainsFunc(p.Members.All(), func(r catalog.Replica) bool { return r.PeerAddress == p.address() }) {
		p.noteObstacle("xDS to listen at " + p.address() + ": that is the peer address of a replica; " + remedy)
		return nil
	}
	address := net.JoinHostPort(p.listenHost(), strconv.Itoa(p.Number))
	xdsPort, err := port.Listen(port.Options{
		Address: address, TLS: p.TLS, Guard: p.Guard, Log: p.Log.With("port", "xds"), Workloads: true, MaxConnections: maxConnections,
		Protocols: map[string]identity.Authoriser{port.GRPC: identity.AllowWorkload(p.TrustDomain)},
		Rejected: func(from netip.Addr, leaf *x509.Certificate, reason error) {
			p.rejections.noteHandshake(from, leaf, reason, time.Now())
		},
		Distrusted: func(from netip.Addr) { p.certificates.noteAlert(from.Unmap(), time.Now()) },
	})
	if err != nil {
		p.noteObstacle(addresses.Obstacle("xDS", address, remedy, err, interfaces.HolderOf))
		return nil
	}
	p.obstacle.Store(nil)
	return xdsPort
}

// listenHost returns the host of the peer port, or "" (all interfaces) if clients are given another address. Clients that started
// before that address was configured still dial the peer host.
func (p *Port) listenHost() string {
	if p.Advertised.IsValid() {
		return ""
	}
	return p.Host
}

func (p *Port) noteObstacle(obstacle string) {
	if before := p.obstacle.Swap(&obstacle); before == nil || *before != obstacle {
		p.Log.Error("xDS cannot listen; retrying while everything else runs", "waitingFor", obstacle)
	}
}

// address returns the address for clients. Its host is the one in the replica's certificate.
func (p *Port) address() string {
	host, _, _ := net.SplitHostPort(p.Self.PeerAddress)
	switch {
	case p.Advertised.IsValid():
		host = p.Advertised.String()
	case p.InPod:
		host = p.SharedName
	}
	return net.JoinHostPort(host, strconv.Itoa(p.Number))
}

// AddressForMachines returns the xDS address for a client that has reached the peer port. Its host is empty if it is the same.
func (p *Port) AddressForMachines() string {
	switch {
	case p.Number == 0:
		return ""
	case p.Advertised.IsValid():
		return p.address()
	}
	return ":" + strconv.Itoa(p.Number)
}

// Replicas returns the IP addresses of the region's replicas. DNS calls it, which must not wait for the catalog's lock.
func (p *Port) Replicas() []netip.Addr {
	if known := p.replicas.Load(); known != nil {
		return *known
	}
	return p.replicaIPs()
}

func (p *Port) followRegion(ctx context.Context, missing []string) error {
	watch := p.Catalog.Watch()
	defer watch.Close()
	for wait.PollIf(ctx, watch.Changed(), followEvery) {
		watch.Take()
		missing = p.updateFacts(missing)
	}
	return nil
}

// updateFacts returns those of the regions whose data has not arrived yet. It passes them to xDS, with the addresses of the local
// region's replicas. Once this replica is removed, it also closes admission, which disconnects all clients.
func (p *Port) updateFacts(regions []string) (missing []string) {
	for _, region := range regions {
		if p.Catalog.Version(region) == (catalog.Version{}) && slices.Contains(p.Members.Others(), region) {
			missing = append(missing, region)
		}
	}
	p.admission.set(p.Removed())
	replicas := p.replicaIPs()
	p.replicas.Store(&replicas)
	facts := RegionFacts{Missing: missing}
	if !p.Advertised.IsValid() { // otherwise clients do not reach the peer addresses
		for _, ip := range replicas {
			facts.Replicas = append(facts.Replicas, netip.AddrPortFrom(ip, uint16(p.Number)).String())
		}
	}
	p.SetRegionFacts(facts)
	return missing
}

func (p *Port) replicaIPs() (out []netip.Addr) {
	replicas := p.Members.Siblings()
	if !p.Members.IsRemoved() {
		replicas = append(replicas, p.Self)
	}
	for _, r := range replicas {
		if at, err := netip.ParseAddrPort(r.PeerAddress); err == nil && !slices.Contains(out, at.Addr().Unmap()) {
			out = append(out, at.Addr().Unmap())
		}
	}
	return out
}
