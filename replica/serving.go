package replica

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dns"
	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/failover/drillrun/testrequests"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/failover/outside"
	"github.com/federator/federator/federation/feature/hide"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/internal/api/supportpb"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/replica/admission"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/replica/settings"
)

// openServing builds the last stage of a [Replica]: the servers for clients, operators and other replicas.
func openServing(ctx context.Context, s *sources) (*Replica, error) {
	r := &Replica{sources: s}
	r.settings = &settings.Service{Exchange: r.exchange, Zone: r.cfg.Zone, TTL: time.Duration(*r.cfg.DNS.TTL), InPod: r.pod != nil}
	r.settings.Set(r.cfg.sharedSettings())
	return r, inOrder(r.openOutside, func() error { return r.openDNS(ctx) }, r.openDrills, r.openAdmission, r.openServers, r.openListeners)
}

// openOutside builds the server that a team's own DNS provider polls.
func (r *Replica) openOutside() error {
	r.outside = &outside.Service{Server: outside.NewServer(r.catalog, r.allGaps, r.log), Exchange: r.exchange}
	return r.metrics.Register(r.outside.Server.Collector())
}

// openDrills builds the runner of drills, which judges them by the answers of the DNS servers.
func (r *Replica) openDrills() error {
	var servers drillrun.Tallies
	for _, server := range []*dns.Server{r.publicDNS, r.dns} {
		if server != nil {
			servers = append(servers, server)
		}
	}
	var keptNames func(catalog.Scope) catalog.SampleBucket
	if r.kube != nil {
		keptNames = r.kube.Writer.LookUpKeptNames
	}
	r.drills = &drillrun.Runner{
		Proposer:         drillrun.Proposer{Region: r.region, Members: r.members, Catalog: r.catalog},
		Peers:            r.peers,
		Log:              r.log,
		Metrics:          r.isolation.Metrics,
		Isolation:        r.isolation,
		Sampler:          drillrun.NewSampler(servers, keptNames, r.catalog, r.signals),
		AlarmCredentials: r.cfg.AlarmCredentials,
		Calls:            r.calls,
		Callers:          ledger.NewReader(r.arrivals),
		Tests:            testrequests.NewSender(r.catalog, r.clustersetIPs),
		LookedUp:         r.lookedUp,
		TryFromPods:      r.nodes.TryStandbys,
		Polls:            r.outside.PollsOf,
	}
	return nil
}

// callWorkers is the number of gRPC workers, which keep their stacks between calls. Growing a new stack is a twentieth of the cost
// of issuing a certificate. When all workers are busy, gRPC starts a goroutine as usual. A call keeps its worker while it waits in
// the queue of an overloaded replica, so there are more than the shortest such queue holds.
const callWorkers = 96

// openServers builds the features and two gRPC servers: Main for replicas and operators, and Enroll for callers that join.
func (r *Replica) openServers() (err error) {
	access := &rpc.Access{TrustDomain: r.info.TrustDomain, Region: r.info.Replica.Region, Role: r.members.OperatorRole,
		Trusts: r.catalog.Trusts, Revoked: r.provenance.CheckPeer, Refused: r.refusals.Note,
		Log: r.log}
	intercept := grpc.ChainUnaryInterceptor(r.region.MarkStaleReads, hide.FromViewers(access.RequireRole))
	options := []grpc.ServerOption{grpc.NumStreamWorkers(callWorkers), intercept, grpc.ChainStreamInterceptor(withClock(&r.running))}
	options = append(options, r.queues.certificates.ServerOptions()...)
	if r.servers, err = rpc.NewServers(access, r.metrics, options...); err != nil {
		return err
	}
	r.onClose(func() error { // the servers have stopped already, unless the replica failed to open
		r.servers.Main.Stop()
		r.servers.Enroll.Stop()
		return nil
	})
	server, err := replication.NewServer(replication.ServerConfig{
		Region: r.info.Replica.Region, Replica: r.info.Replica.Name,
		Exports: exports{Feed: r.tee.Feed, localRegion: r.info.Replica.Region, region: r.region, rollback: r.follower.rollback},
		Caller:  replicationCaller, Removed: r.members.Removed, Heard: func(c replication.Caller, peerAddress, gossipAddress string) {
			r.members.Heard(catalog.Replica{Name: c.Replica, Region: c.Region, PeerAddress: peerAddress, GossipAddress: gossipAddress})
		},
		Evidence: r.importer.Evidence, Leaderless: r.isLeaderless,
		Unheard:      r.observer.Silent,                // streams to an unreachable region are closed
		Contradicted: r.follower.rollback.Contradicted, // a caller has newer or different data of this region
		NeverSent:    r.follower.rollback.Unserved.NeverSent,
		Logger:       r.log, Registerer: r.metrics,
	})
	if err != nil {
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
	r.operator = r.operatorServer()
	pb.RegisterOperatorServer(r.servers.Main, r.operator)
	kindspb.RegisterObjectsServer(r.servers.Main, r.operator.Objects(builtin.Kinds(), access.RequireRole))
	config, _ := json.Marshal(r.cfg) // cannot fail: Config has only plain values
	supportpb.RegisterSupportServer(r.servers.Main, &supportServer{Config: config, Metrics: r.metrics})
	routespb.RegisterRoutesServer(r.servers.Main, r.operator.Explainer)
	r.openLive(r.operator, access)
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
	if r.cfg.Kubernetes.Sidecars.Enabled {
		r.admission.Sidecars = r.cfg.Kubernetes.Sidecars // admission issues their long-lived certificates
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

// openListeners opens the Unix socket and the HTTP port.
func (r *Replica) openListeners() error {
	r.socket = localSocket{path: r.cfg.Listen.Socket, log: r.log}
	if err := r.socket.open(); err != nil {
		return err
	}
	if r.cfg.Listen.HTTP != "off" {
		r.http = r.ready.Listen(r.cfg.Listen.HTTP)
	}
	r.onClose(func() error {
		for _, l := range []net.Listener{r.socket.listener, r.http} {
			if l != nil {
				_ = l.Close() // a server that ran has closed it already
			}
		}
		return nil
	})
	return nil
}

// openDNS builds the servers of the internal and of the public zone.
func (r *Replica) openDNS(ctx context.Context) (err error) {
	if err := r.openPublicDNS(); err != nil {
		return err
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
		return nil
	}
	config := dns.Config{
		Zone: r.cfg.Zone, Own: catalog.Locality{Region: r.info.Replica.Region, Zone: r.info.Replica.Zone},
		Listen: listen, Announced: r.addrs.AnnouncedDNS(ctx), TTL: time.Duration(*r.cfg.DNS.TTL),
		TrustedECS: r.cfg.DNS.TrustedECS, Resolvers: r.cfg.DNS.Resolvers,
		Machine: r.addrs.OwnAddresses, Refused: r.ready.SetDNSRefusals, LocalCluster: r.info.Replica.Cluster,
		Watch:        func(region string) dns.Region { return r.closeWatch.Region(region) },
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
	}
	return err
}
