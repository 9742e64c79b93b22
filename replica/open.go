package replica

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/dns"
	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/federation/addresses"
	"github.com/federator/federator/federation/feature/hide"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/publisher"
	"github.com/federator/federator/federation/reachability"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/internal/api/supportpb"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/internal/host/sockets"
	"github.com/federator/federator/kube"
	kubeexports "github.com/federator/federator/kube/exports"
	"github.com/federator/federator/machine/hostendpoints"
	"github.com/federator/federator/machine/leases"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/replica/admission"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/replica/kubecluster"
	"github.com/federator/federator/replica/xdsserver"
	"github.com/federator/federator/source/file"
	"github.com/federator/federator/source/hostnames/lookup"
	"github.com/federator/federator/source/probe"
)

// openPort listens on the mTLS peer port. Like the other open methods here, it is one step of [Replica.open].
func (r *Replica) openPort(ctx context.Context) (err error) {
	address, err := r.addrs.ListenAddress(ctx, r.cfg.Listen.Peer, r.info.Replica.PeerAddress)
	if err != nil {
		return err
	}
	r.peers.Network = sockets.From(ctx)
	r.port, err = port.ListenContext(ctx, port.Options{Address: address, TLS: r.tls(), Protocols: r.protocols(),
		Guard: r.guard, Gate: r.peers.Dialer.Gate, Log: r.log, Metrics: r.metrics})
	if err != nil {
		return addresses.Occupied(err, interfaces.HolderOf) // says what holds the port, if it is in use
	}
	r.addrs.Bound = append(r.addrs.Bound, r.port.Addr())
	return nil
}

func (r *Replica) openImports() (err error) {
	self := r.info.Replica
	r.importer, err = replication.NewImporter(replication.ImporterConfig{
		Region: self.Region, Sink: r.tee, Dial: r.peers.Dial,
		Slow:        r.isSlow,
		PeerAddress: self.PeerAddress, GossipAddress: self.GossipAddress, Protocol: state.Protocol,
		Epoch:     func() uint64 { return r.catalog.Version(self.Region).Epoch },
		Directory: r.follower.imports, Changed: r.follower.importsChanged, Removed: r.members.Removed,
		Logger: r.log.WithGroup("link"), Registerer: r.metrics,
	})
	return err
}

func (r *Replica) openGossip(ctx context.Context) error {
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
		Refuses:     addresses.Refuses, // refused TCP connections reveal a stopped region sooner
		Peers:       r.members.All, Allowed: r.members.Allowed, Shut: isolatedByDrill,
		StreamEvidence: r.importer.Evidence, Synced: r.importer.Synced, Starting: r.members.IsStarting,
		ApplyHealth: func(d catalog.HealthDelta) []catalog.HealthChange { return r.catalog.ApplyHealth(d, time.Now()) },
		Pending:     r.catalog.PendingHealth,
		Digest:      r.catalog.HealthDigests,
		WallClock:   r.wallClock,
		Logger:      r.log, Registerer: r.metrics,
	})
	if err != nil {
		_ = conn.Close()
	}
	r.addrs.Gossip = r.gossip
	r.reach = reach{members: r.members, gossip: r.gossip, importer: r.importer}
	r.gossipOnceOpen.Store(r.gossip) // for TLS handshakes, which Raft may already be making
	return err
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

// openPublisher builds the health checks, the sources of the cluster's services, and the publisher that writes both to Raft.
func (r *Replica) openPublisher() error {
	// Go loads the system's CAs once, and caches a failure. Load them now, because no file descriptor may be
	// free at the first TLS health check.
	_, _ = x509.SystemCertPool()
	checker := probe.NewChecker()
	if r.peers.Network != nil {
		checker.Dial = r.peers.Network.DialContext
	}
	// A check that fails because this machine has lost its address must not mark an endpoint as unhealthy.
	checker.Dial = r.addrs.MarkOffline(checker.Dial)
	checkOnce := r.probeFault.watch(ignoreInterrupted(checker.Once, r.addrs.AddressLost))
	// The observer decides which regions are reachable. Its probes fail on purpose while a drill isolates this region.
	r.observer = reachability.New(r.catalog, &r.reach, r.drills.UnlessCutOff(checkOnce), r.log)
	r.observer.Tunnels = r.tunnelTo
	r.observer.SilentClusters = r.reach.silentClusters
	r.observer.InOwnRegion = checkOnce
	c := publisher.Config{
		Self: r.info.Replica, Catalog: r.catalog, Ledger: publisher.NewRaftLedger(r.info.Replica.Name, r.region.Write), Gossip: r.gossip,
		Alive:       r.gossip.Alive,
		HaveLeader:  func() bool { _, ok := r.region.Leader(); return ok },
		Understands: r.region.Understands, // whether the region's replicas support a protocol version
		CatchUp:     r.follower.catchUp,
		Log:         r.log,
	}
	if r.cfg.Services != "" {
		r.services = file.New(r.cfg.Services, r.info.Replica.Cluster, r.log)
		// To save memory, the file source reuses equal endpoint sets of the Raft state.
		r.services.ShareWith(func(name catalog.ServiceName) (set *catalog.EndpointSet) {
			r.region.Read(func(s *state.State) { set = s.Set(catalog.SetKey{Cluster: c.Self.Cluster, Service: name}) })
			return set
		})
		r.fileHosts = hostendpoints.NewSource(r.services, lookup.System, r.log)
		c.Feeds = append(c.Feeds, &publisher.Feed{Origin: file.SourceName, Source: r.fileHosts})
	}
	if k := r.cfg.Kubernetes; k.Enabled {
		var err error
		r.kube, err = kubecluster.Open(kubecluster.Config{
			Access: kube.Access{Kubeconfig: k.Kubeconfig, Context: k.Context}, Namespace: k.Namespace,
			Rights: cmp.Or(r.pod, &Pod{}).Rights, Sidecars: k.Sidecars.Enabled,
			Ingress: r.ingress.Store, External: r.external, TLS: r.tls(), Resolvers: r.cfg.DNS.ClusterResolvers,
			Region: r.region, Members: r.members, Drills: r.drills, Rollouts: r.rollouts, Catalog: r.catalog, Loaded: r.ready.Loaded,
			PathsKnown: r.gateways.Settled, FoundationFile: r.dir.FoundationFile(), Log: r.log, Metrics: r.metrics,
		})
		if err != nil {
			return err
		}
		c.Feeds = append(c.Feeds, &publisher.Feed{Origin: kubeexports.Origin, Source: r.kube.ExportsSource()})
	}
	if r.cfg.PublicDNS.Zone != "" {
		c.Feeds = append(c.Feeds, &publisher.Feed{Origin: publiczone.Source, Source: &r.publicZone.Source})
	}
	if err := r.openLeases(&c, checkOnce); err != nil {
		return err
	}
	r.publisher = publisher.New(c, checkOnce, r.metrics)
	return nil
}

func (r *Replica) openXDS() error {
	host, _, err := net.SplitHostPort(r.port.Addr().String())
	r.xds = &xdsserver.Port{
		Members: r.members, Peers: r.peers, TLS: r.tls(), Guard: r.guard, Host: host, Number: r.names.xdsPort,
		SharedName: r.names.xds, InPod: r.pod != nil, Advertised: r.names.xdsAddress,
		Removed: func() bool { return r.departure.isRemoved() || r.isObsolete() },
	}
	r.queues = newCallQueues()
	r.xds.Server = xdsserver.New(xdsserver.Config{
		Self: r.info.Replica, TrustDomain: r.info.TrustDomain, Zone: r.cfg.Zone, Catalog: r.catalog, Log: r.log, Metrics: r.metrics,
		Reported:         r.countLoad,
		ServerOptions:    r.queues.streams.ServerOptions(),
		GatewayNamespace: r.names.namespace, Local: r.kube.Directory(), Ingress: r.ingress.Store, External: r.external,
		Signals: r.load.ReceiveGolden, SyncIngress: r.ingress.Sync, PodZone: r.kube.PodZone,
	})
	if r.kube != nil {
		r.xds.Refused = r.kube.TellRefusal
	}
	return err
}

// callWorkers is the number of gRPC workers, which keep their stacks between calls. Growing a new stack is a twentieth of the cost
// of issuing a certificate. When all workers are busy, gRPC starts a goroutine as usual. A call keeps its worker while it waits in
// the queue of an overloaded replica, so there are more than the shortest such queue holds.
const callWorkers = 96

// openServers builds the features and two gRPC servers: Main for replicas and operators, and Enroll for callers that join.
func (r *Replica) openServers() (err error) {
	access := &rpc.Access{TrustDomain: r.info.TrustDomain, Region: r.info.Replica.Region, Role: r.members.OperatorRole,
		Trusts: r.catalog.Trusts, Revoked: r.provenance.CheckPeer, Refused: r.refusals.Note, Log: r.log}
	intercept := grpc.ChainUnaryInterceptor(r.region.MarkStaleReads, hide.FromViewers(access.RequireRole))
	options := []grpc.ServerOption{grpc.NumStreamWorkers(callWorkers), intercept, grpc.ChainStreamInterceptor(onSchedule(&r.schedule))}
	options = append(options, r.queues.certificates.ServerOptions()...)
	if r.servers, err = rpc.NewServersWith(access, r.metrics, options...); err != nil {
		return err
	}
	server, err := replication.NewServer(replication.ServerConfig{
		Region: r.info.Replica.Region, Replica: r.info.Replica.Name,
		Exports: exports{Feed: r.tee.Feed, localRegion: r.info.Replica.Region, region: r.region, rollback: r.follower.rollback},
		Caller:  replicationCaller, Removed: r.members.Removed, Heard: func(c replication.Caller, peerAddress, gossipAddress string) {
			r.members.Heard(catalog.Replica{Name: c.Replica, Region: c.Region, PeerAddress: peerAddress, GossipAddress: gossipAddress})
		},
		Evidence: r.importer.Evidence, Leaderless: r.isLeaderless,
		Unheard:      r.observer.Silent,                // streams to an unreachable region are closed
		Contradicted: r.follower.rollback.Contradicted, // a caller has newer or different data of this region
		Logger:       r.log, Registerer: r.metrics,
	})
	if err != nil {
		return err
	}
	if err := r.openAdmission(); err != nil {
		return err
	}
	pb.RegisterReplicationServer(r.servers.Main, server)
	pb.RegisterSiblingsServer(r.servers.Main, &siblingsServer{r: r})
	pb.RegisterFederationServer(r.servers.Main, &federationServer{r: r})
	r.features = r.listFeatures()
	for _, f := range r.features {
		if f.Register != nil {
			f.Register(r.servers.Main)
		}
		if f.RegisterForEnvoys != nil {
			r.xds.Register = append(r.xds.Register, f.RegisterForEnvoys)
		}
	}
	operators := r.operatorServer()
	pb.RegisterOperatorServer(r.servers.Main, operators)
	kindspb.RegisterObjectsServer(r.servers.Main, operators.Objects(builtin.Kinds(), access.RequireRole))
	config, _ := json.Marshal(r.cfg) // cannot fail: Config has only plain values
	supportpb.RegisterSupportServer(r.servers.Main, &supportServer{Config: config, Metrics: r.metrics})
	routespb.RegisterRoutesServer(r.servers.Main, operators.RoutesServer())
	r.openLive(operators, access)
	enrollment := enroll.NewServer(r.admission, time.Now, r.log.WithGroup("join"))
	enrollment.Reports, enrollment.Workloads = r.rotator.ReportedUnauthenticated, r.workloads
	enrollment.XDSAddress = r.xds.AddressForMachines()
	pb.RegisterEnrollmentServer(r.servers.Enroll, enrollment)
	return nil
}

func (r *Replica) openAdmission() error {
	r.admission = &admission.Admission{
		Members: r.members, Region: r.region, Peers: r.peers, Keystore: r.keystore, Verifier: r.verifier, Certs: r.certs,
		Authority: r.authority, Gossip: r.gossip, Provenance: r.provenance, Log: r.log, Ingress: r.cfg.Kubernetes.Ingress.Enabled,
	}
	if r.kube == nil {
		return nil
	}
	err := errors.Join(r.admission.Attest(r.kube.API.Core, r.metrics), r.kube.OpenSigner(r.admission, r.verifier, r.refusals.Note))
	r.rotator.Delivered = r.kube.Signer.Delivered // tells by when all pods have the current bundle
	return err
}

func replicationCaller(ctx context.Context) (replication.Caller, error) {
	id, ok := rpc.PeerID(ctx)
	if !ok || id.Kind != identity.Replica {
		return replication.Caller{}, errors.New("the caller is not a replica")
	}
	return replication.Caller{Region: id.Region, Replica: id.Name}, nil
}

// openListeners opens the listeners for operators and clients: the Unix socket, HTTP and DNS.
func (r *Replica) openListeners(ctx context.Context) (err error) {
	r.socket = localSocket{path: r.cfg.Listen.Socket, log: r.log}
	if err := r.socket.open(); err != nil {
		return err
	}
	if r.cfg.Listen.HTTP != "off" {
		r.http = r.ready.Listen(r.cfg.Listen.HTTP)
	}
	if err := r.openPublicDNS(); err != nil {
		return err
	}
	var dnsServers drillrun.Tallies // drills are judged by the answers that these servers count
	if r.publicDNS != nil {
		dnsServers = append(dnsServers, r.publicDNS)
	}
	listen := r.cfg.Listen.DNS
	if len(listen) == 0 && r.info.Replica.DNSAddress != "" {
		address, err := r.addrs.DNSAddress(ctx)
		if err != nil {
			return err
		}
		listen = []string{address}
	}
	if len(listen) == 0 {
		r.drills.Sampler = drillrun.NewSampler(dnsServers, r.catalog, r.load.Store)
		return nil
	}
	config := dns.Config{
		Zone: r.cfg.Zone, Own: catalog.Locality{Region: r.info.Replica.Region, Zone: r.info.Replica.Zone},
		Listen: listen, Announced: r.addrs.AnnouncedDNS(ctx), TTL: time.Duration(*r.cfg.DNS.TTL),
		TrustedECS: r.cfg.DNS.TrustedECS, Resolvers: r.cfg.DNS.Resolvers,
		Machine: r.addrs.OwnAddresses, Refused: r.ready.SetDNSRefusals, LocalCluster: r.info.Replica.Cluster,
		Completeness: r.completeness, Lookups: r.lookups.Counter, Logger: r.log, Registerer: r.metrics,
	}
	if r.kube != nil {
		config.Cluster, config.VIPs = r.info.Replica.Cluster, r.kube.VIPs
		config.PodZone = r.kube.PodZone
		config.Withheld = r.kube.Withheld.Note
	}
	if r.xds.Number != 0 && r.pod == nil { // Number is the xDS port; in Kubernetes, a Service lists the xDS servers
		config.XDS = r.xds.Replicas
	}
	r.dns, err = dns.New(config, r.catalog)
	if err == nil {
		r.ready.DNS = r.dns
		r.ready.AwaitsCluster = r.awaitsCluster
		r.drills.Sampler = drillrun.NewSampler(append(dnsServers, r.dns), r.catalog, r.load.Store)
	}
	return err
}

// protocols returns the protocols of the peer port, and who may use each.
func (r *Replica) protocols() map[string]identity.Authoriser {
	td := r.info.TrustDomain
	return map[string]identity.Authoriser{
		port.Raft:   identity.AllowRegion(td, r.info.Replica.Region),
		port.Gossip: identity.AllowReplica(td),
		port.GRPC:   identity.AllowAny(identity.AllowReplica(td), identity.AllowOperator(td)),
	}
}

// openLeases adds the machines that register themselves to the sources of a publisher.
func (r *Replica) openLeases(c *publisher.Config, checkOnce checkFunc) error {
	r.leases = leases.New(leases.Config{
		Crashed: func(set catalog.SetKey, id string, address netip.Addr) {
			r.history.NoteCrash(set, id, address, r.clock.Now())
		},
		Self:      r.info.Replica,
		Catalog:   r.catalog,
		Tokens:    r.workloads,
		Owner:     func() string { return r.publisher.Owner() },
		Upgraded:  func() bool { return r.region.Understands(state.MachineProtocol) },
		HasLeader: c.HaveLeader,
		CatchUp:   r.follower.catchUp,
		Probe:     checkOnce,
		Raft:      r.region,
		TTL:       time.Duration(*r.cfg.DNS.TTL),
		Log:       r.log,
	})
	c.Machines = r.leases
	c.MergeKubernetes = r.cfg.Kubernetes.MergeWithServicesFile
	return r.metrics.Register(r.leases.Collector())
}
