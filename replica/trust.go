package replica

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/failover/drill/drillstore"
	"github.com/federator/federator/federation/ca/federatedbundles"
	"github.com/federator/federator/federation/ca/issuer"
	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/ca/workloads"
	"github.com/federator/federator/federation/clock"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/internal/host/sockets"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/replica/admission"
	"github.com/federator/federator/replica/operator"
)

// trust is the first stage of a [Replica]: who it is, whom it knows, and the certificates with which they authenticate each other.
type trust struct {
	*launch

	info     datadir.ReplicaInfo
	names    names
	founding *datadir.Founding // the initial state of a new or restored region; otherwise nil
	founded  chan struct{}     // closed once founding is committed to Raft, or at the start if it is nil

	log        *slog.Logger
	metrics    *prometheus.Registry
	clock      *clock.Clock // checks this machine's time against the times in other replicas' heartbeats
	lateGossip lateGossip

	catalog *catalog.Catalog
	members *membership.Members
	peers   *membership.Peers
	region  *consensus.Region // the local region's Raft group, which the stage storage starts

	keys       datadir.Keys
	keystore   *keystore.Store
	verifier   *identity.Verifier
	guard      *identity.Guard
	certs      *issuer.Issuer
	provenance *provenance.Tracker
	workloads  *workloads.Workloads
	refusals   *admission.Refusals        // audits refused requests for certificates
	endpoint   *federatedbundles.Endpoint // nil without a bundle endpoint
}

func openTrust(ctx context.Context, l *launch, log *slog.Logger) (*trust, error) {
	r := &trust{launch: l, founded: make(chan struct{})}
	if err := r.openDirectory(log); err != nil {
		return nil, err
	}
	return r, r.openIdentity(ctx)
}

// openDirectory locks the data directory and reads the replica's record.
func (r *trust) openDirectory(log *slog.Logger) (err error) {
	if r.info, err = r.dir.ReplicaInfo(); err != nil {
		return err
	}
	r.log = log.With("region", r.info.Replica.Region, "replica", r.info.Replica.Name)
	// replica.json has the version that created it. The binary may have been upgraded since.
	r.info.Replica.Build = cmp.Or(operator.Build(), r.info.Replica.Build)
	lock, err := r.dir.Lock() // before anything is written, so that two processes never share a Raft log
	if err != nil {
		return err
	}
	r.closeQuietly(lock)
	if err := r.dir.Restored(); err != nil { // fails if a restore was interrupted
		return err
	}
	// replica.json may be older than a rotation of the replica's key, or than the new disk ID after a lost Raft log.
	if err := errors.Join(r.dir.FollowKey(&r.info.Replica), r.dir.AdoptDiskID(&r.info)); err != nil {
		return err
	}
	if err := r.moveTo(r.cfg.Advertise); files.NoRoom(err) { // a full disk must not prevent the start
		r.log.Warn("the new address of this replica could not be written to its data directory", "error", err)
	} else if err != nil {
		return err
	}
	r.addrs.Info, r.addrs.Dir = &r.info, r.dir
	r.addrs.Fixed = r.cfg.Listen.Peer != "" || r.cfg.Listen.Gossip != "" // the listeners then do not follow a host name
	// The tracker follows changes of the machine's address, unless the advertised addresses are set explicitly.
	// A pod's always count as set, because they may be unreachable from inside the pod.
	r.addrs.Configured = r.pod != nil || r.cfg.Advertise.Peer != "" || r.cfg.Advertise.Gossip != ""
	r.addrs.At = r.info.Replica // the tracker keeps the machine's current addresses in this copy, which the replica announces
	if r.pod != nil {
		// The other replicas of the region test a replica's addresses only if it announces both. They must not test a pod's, which
		// may be unreachable from inside the cluster. But they need its peer address if it moves while the region has no leader.
		r.addrs.At.GossipAddress = ""
	}
	if !r.addrs.Configured {
		_, _ = r.addrs.LocateSelf() // an error can be ignored, because the tracker tries again every second
	}
	if err := os.MkdirAll(r.dir.Raft(), 0o700); err != nil {
		return err
	}
	r.catalog = drillstore.NewCatalog(r.info.Replica.Region, r.info.Authority)
	r.catalog.DoubtTerms()
	r.members = &membership.Members{
		Self: r.info.Replica, TrustDomain: r.info.TrustDomain, Seeds: r.info.Seeds,
		Nearby: r.cfg.Advertise.Siblings, Catalog: r.catalog,
		HostOf: func(name string) string { return kubenames.PodOf(r.info.Replica.Cluster, name) },
	}
	r.founding, err = r.dir.Founding() // the initial state of a new or restored region; otherwise nil
	return err
}

// openIdentity loads the keys, the trust list and the sealed secrets, and builds the components that use them.
func (r *trust) openIdentity(ctx context.Context) (err error) {
	r.names = namesOf(r.cfg, r.info.Replica, r.pod)
	r.metrics = prometheus.NewRegistry()
	r.metrics.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	if r.process.Metrics != nil {
		if err := r.metrics.Register(r.process.Metrics); err != nil {
			return err
		}
	}
	if r.keys, err = r.dir.Keys(); err != nil {
		return err
	}
	if err := r.dir.CheckConsistent(r.info, r.keys); err != nil {
		return err
	}
	if err := r.dir.RemoveFoundingKey(); err != nil { // an interrupted join may have left its temporary CA key
		return err
	}
	if r.verifier, err = identity.LoadVerifier(r.info.TrustDomain, r.dir.TrustList()); err != nil {
		return err
	}
	ring, err := r.dir.Ring(r.keys.Seal) // the gossip keys; Seal is the key to which this replica's secrets are encrypted
	if err != nil {
		return err
	}
	r.keystore = keystore.New(r.keys.Seal, r.dir.SealedFiles(), ring)
	if err := r.keystore.OpenFiles(); err != nil {
		r.log.Warn("a certificate authority on disk cannot be unsealed", "error", err)
	}
	r.clock = clock.New(r.info.Replica.Region, r.wallClock, r.lateGossip.clocks)
	r.guard = identity.NewGuard(r.verifier) // closes the connections of peers that are revoked later
	dialer := &port.Dialer{Guard: r.guard, Firewall: &port.Firewall{}, TLS: r.tls()}
	r.peers = membership.NewPeers(r.info.TrustDomain, dialer, r.members.InnerAddress)
	r.peers.Network = sockets.From(ctx)
	r.onClose(func() error {
		r.peers.Close()
		return nil
	})
	if gossip.TCPOnly(r.info.Replica.GossipAddress) {
		// Gossip over TCP alone suggests a load balancer that all replicas share. Dial the siblings only at their pods,
		// so that the quorum does not depend on it.
		r.peers.Only = r.members.PodAddresses
	}
	r.addrs.Members, r.addrs.Peers, r.addrs.Log = r.members, r.peers, r.log
	r.region = consensus.New(r.members, r.peers, r.log)
	r.certs = &issuer.Issuer{
		Members: r.members, Region: r.region, Peers: r.peers, Keystore: r.keystore, Source: r.keys.Source, Verifier: r.verifier,
		Dir: r.dir, Clock: r.clock, Founded: r.founded, Log: r.log,
		LeafLifetime: time.Duration(r.cfg.LeafLifetime), WorkloadLifetime: time.Duration(r.cfg.Kubernetes.SVIDLifetime),
		SharedName: r.names.xds, XDSAddress: r.names.xdsAddress, WebhookName: r.names.webhook,
		GatewayNamespace: r.names.namespace, SidecarLifetime: r.cfg.Kubernetes.Sidecars.Lifetime(),
	}
	// The tracker records which certificates created each credential, so that those from a stolen CA can be revoked.
	r.provenance = &provenance.Tracker{Members: r.members, Region: r.region, Plan: r.certs.Plan, Now: r.certs.Clock.Now}
	r.provenance.Start = provenance.NewStart(r.clock.Now())
	r.workloads = &workloads.Workloads{Members: r.members, Region: r.region, Peers: r.peers, Certs: r.certs, Provenance: r.provenance, Log: r.log}
	if b := r.cfg.BundleEndpoint; b.Listen != "" {
		r.endpoint = &federatedbundles.Endpoint{Address: b.Listen, CertFile: b.Certificate, KeyFile: b.Key, Certs: r.certs, Log: r.log}
	}
	r.refusals = admission.NewRefusals(r.region) // writes refused certificate requests to the audit trail
	r.certs.Open(r.metrics)
	return nil
}

func (r *trust) tls() identity.TLS {
	return identity.TLS{Source: r.keys.Source, Verifier: r.verifier, Now: r.wallClock, Skew: r.lateGossip.skew}
}
