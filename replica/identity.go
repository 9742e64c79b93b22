package replica

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/federator/federator/federation/ca/federatedbundles"
	"github.com/federator/federator/federation/ca/issuer"
	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/ca/rotator"
	"github.com/federator/federator/federation/ca/workloads"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/registry"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/replica/admission"
	"github.com/federator/federator/replica/readiness"
)

// openIdentity loads the keys, the trust list and the sealed secrets, and builds the components that use them.
func (r *Replica) openIdentity() (err error) {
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
	r.openClock()
	r.guard = identity.NewGuard(r.verifier) // closes the connections of peers that are revoked later
	r.peers = membership.NewPeers(r.info.TrustDomain, &port.Dialer{Guard: r.guard, Gate: &port.Gate{}, TLS: r.tls()}, r.members.InnerAddress)
	if gossip.TCPOnly(r.info.Replica.GossipAddress) {
		// Gossip over TCP alone suggests a load balancer that all replicas share. Dial the siblings only at their pods,
		// so that the quorum does not depend on it.
		r.peers.Only = r.members.PodAddresses
	}
	r.addrs.Members, r.addrs.Peers, r.addrs.Log = r.members, r.peers, r.log
	r.region = consensus.New(r.members, r.peers, r.log)
	r.departure = &departure{dir: r.dir, region: r.region, members: r.members, log: r.log, hasLeft: make(chan struct{})}
	r.ready = &readiness.Readiness{Region: r.region, Where: &r.addrs, Log: r.log}
	if r.pod != nil {
		r.ready.Restarting = r.pod.Restarting
	}
	// r.founded is closed once the region exists in its Raft log.
	r.certs = &issuer.Issuer{
		Members: r.members, Region: r.region, Peers: r.peers, Keystore: r.keystore, Source: r.keys.Source, Verifier: r.verifier,
		Dir: r.dir, Clock: r.clock, Founded: r.founded, Log: r.log,
		LeafLifetime: time.Duration(r.cfg.LeafLifetime), WorkloadLifetime: time.Duration(r.cfg.Kubernetes.SVIDLifetime),
		SharedName: r.names.xds, XDSAddress: r.names.xdsAddress, WebhookName: r.names.webhook,
		GatewayNamespace: r.names.namespace, GatewayLifetime: r.cfg.Kubernetes.Sidecars.Lifetime(),
	}
	r.authority = &registry.Registry{
		Members: r.members, Region: r.region, Peers: r.peers, Keystore: r.keystore, Verifier: r.verifier, Certs: r.certs,
		Answers: r.reach.answers, Silent: r.reach.silent, Log: r.log,
	}
	r.rotator = &rotator.Rotator{
		Members: r.members, Region: r.region, Peers: r.peers, Keystore: r.keystore, Certs: r.certs, Authority: r.authority,
		Seal: r.keys.Seal, Founded: r.founded, Log: r.log,
	}
	// The tracker records which certificates created each credential, so that those from a stolen CA can be revoked.
	r.provenance = &provenance.Tracker{Members: r.members, Region: r.region, Plan: r.certs.Plan, Now: r.certs.Clock.Now}
	r.rotator.DescribeRevocations = r.provenance.Describe
	r.workloads = &workloads.Workloads{Members: r.members, Region: r.region, Peers: r.peers, Certs: r.certs, Provenance: r.provenance, Log: r.log}
	if b := r.cfg.BundleEndpoint; b.Listen != "" {
		r.endpoint = &federatedbundles.Endpoint{Address: b.Listen, CertFile: b.Certificate, KeyFile: b.Key, Certs: r.certs, Log: r.log}
	}
	r.refusals = admission.NewRefusals(r.region) // writes refused certificate requests to the audit trail
	r.certs.Open(r.metrics)
	return r.metrics.Register(r.rotator.Metrics())
}

func (r *Replica) tls() identity.TLS {
	return identity.TLS{Source: r.keys.Source, Verifier: r.verifier, Now: r.wallClock, Skew: r.clockSkew}
}
