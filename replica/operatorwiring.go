package replica

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/ingress/ingresscheck"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/replica/diagnose"
	"github.com/federator/federator/replica/operator"
	"github.com/federator/federator/replica/ui/live"
)

// operatorServer builds the operator API, which the command line calls, from the replica's components.
func (r *Replica) operatorServer() *operator.Server {
	c := operator.Config{
		Self: r.info.Replica, TrustDomain: r.info.TrustDomain, Authority: r.info.Authority,
		Zone: r.cfg.Zone, DNS: len(r.cfg.Listen.DNS) > 0 || r.info.Replica.DNSAddress != "", Started: r.started,

		Known: r.members, Catalog: r.catalog, Raft: r.region, Proposer: r.region, Gossip: r.gossip, Trust: r.verifier,
		XDS: r.xds, Rotations: r.rotator, Workloads: r.workloads,
		RecentCalls:     r.recentCalls,
		MeasuredTraffic: r.drills.MeasuredTraffic,
		CallGraph:       r.drills.Calls.Graph,
		Polls:           r.drills.Polls,

		Links: r.importer.Status, ReachSince: r.observer.Since, Answering: r.observer.Answering, WaitingFor: r.ready.WaitingFor,
		CacheError: r.cache.Err, Unreached: r.unreached, Strangers: r.rotator.UnregisteredRegions, ProbeFault: r.probeFault.current,
		Renewal: r.certs.Renewer.State, Chain: r.keys.Source.Chain, Signer: r.certs.Signer, LockedOut: r.keystore.Locked,
		Attesting: r.admission.Attesting(), Upstream: r.verifier.Upstream, Provenance: r.provenance, DialEndpoint: new(net.Dialer).DialContext,

		BackupHead: r.backupHead, RemoveRegion: r.authority.Remove, Revoke: r.authority.Revoke,
		Keyring: r.rotator.KeyringStatus, RotateKeyring: r.rotateKeyring,
		Diagnostics: &diagnose.Diagnostics{Members: r.members, Peers: r.peers, Alive: r.gossip.Alive, Publisher: r.publisher,
			Panics: &r.panics, Features: r.features},

		Health:   r.health,
		Traffic:  r.traffic,
		Rollouts: r.rollouts,
		Sidecars: r.plaintextSurveyor(),
		External: r.external,
		Ingress:  &ingresscheck.Gateways{Follower: r.ingress, Local: r.kube.Directory(), Faults: r.xds.IngressFaults},

		MarkLeft: r.departure.markLeft, Left: r.departure.finishLeaving,
		Now: r.clock.Now, Log: r.log,
	}
	// Ramp says how far traffic has returned to recovered localities. DNS and xDS each track that for their own answers.
	c.Ramp = r.xds.Ramp
	if r.dns != nil {
		c.Ramp = r.dns.Ramp
	}
	rights := cmp.Or(r.pod, &Pod{}).Rights // tracks denied RBAC permissions; nil outside a pod
	if r.kube != nil {
		rights = r.kube.Rights
		c.VIPs, c.Signing = r.kube.VIPs.Lookup, r.kube.Signer.Fault
		c.PodZone = r.kube.PodZone
		c.Imports = func() operator.Imports { return operator.Imports(r.kube.Writer.Status()) }
	}
	if r.endpoint != nil {
		c.EndpointFault = r.endpoint.Fault
	}
	if r.pod != nil {
		c.Pods = operator.Pods{Namespace: r.pod.Namespace, StatefulSet: r.pod.StatefulSet}
	}
	if rights != nil {
		c.MissingRights = func() []operator.MissingRight { return missingPermissions(rights) }
	}
	return operator.New(c)
}

// rotateKeyring starts a rotation, and unseals the new keyring at once, so that the command's answer shows it.
func (r *Replica) rotateKeyring(ctx context.Context, without []string) error {
	if err := r.rotator.RotateKeyring(ctx, without); err != nil {
		return err
	}
	_ = r.keystore.Refresh(r.region.Secrets()) // the rotation has begun, and check reports a secret that cannot be opened
	return nil
}

// missingPermissions returns the permissions that the Kubernetes API server denies to this replica.
func missingPermissions(rights *kube.Rights) (out []operator.MissingRight) {
	for _, d := range rights.Denied() {
		out = append(out, operator.MissingRight{Right: d.Right(), Where: strings.Trim(d.Namespace+"/"+d.Name, "/"), Role: d.Role(), Since: d.Since})
	}
	return out
}

// unreached returns the replicas of the region that are unreachable at their advertised addresses. It
// combines this replica's connection tests with the results that other replicas reported for it.
func (r *Replica) unreached() (out []operator.Unreached) {
	add := func(replica, by, address, err string) {
		if err != "" {
			out = append(out, operator.Unreached{Replica: replica, By: by, Address: address, Error: err})
		}
	}
	self := r.info.Replica.Name
	for sibling, f := range r.addrs.Findings(time.Now()) { // other replicas' connections to this one
		add(self, sibling, f.GetPeerAddress(), f.GetPeerError())
		add(self, sibling, f.GetGossipAddress(), f.GetGossipError())
	}
	records := r.members.Siblings()
	for _, trial := range r.addrs.Trials.List() { // this replica's connections to the other ones
		add(trial.Replica, self, trial.Peer, trial.PeerErr)
		add(trial.Replica, self, trial.Gossip, trial.GossipErr)
		i := slices.IndexFunc(records, func(s catalog.Replica) bool { return s.Name == trial.Replica })
		if i >= 0 && records[i].PeerAddress != trial.Peer { // the region's record still has an old address
			add(trial.Replica, self, records[i].PeerAddress, "it advertises the address "+trial.Peer+" now")
		}
	}
	slices.SortFunc(out, operator.Unreached.Compare)
	return out
}

// openLive serves the streams behind the web page.
func (r *Replica) openLive(operators *operator.Server, access *rpc.Access) {
	c := live.Config{
		Catalog: r.catalog, Operator: operators, TrustDomain: r.info.TrustDomain,
		Ramp: operators.Ramp, RequireRole: access.RequireRole, StaleReason: r.region.StaleReason,
		Zone: r.cfg.Zone, Health: r.health, Ingress: r.ingress.Store, External: r.external, Plaintext: r.load.PlaintextCalls,
		PlaintextCallers: r.plaintextSurveyor().Callers,
		XDSServers:       r.xdsServersWithClients,
	}
	if r.kube != nil && r.cfg.Kubernetes.Sidecars.Enabled {
		c.Pods = r.kube.Local.Catalog
	}
	server := live.New(c)
	livepb.RegisterLiveServer(r.servers.Main, server)
	r.features = append(r.features, feature.Feature{Run: []func(context.Context) error{server.Run}})
}
