package replica

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/ingress/ingresscheck"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/mesh/strictmtls"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/replica/explain"
	"github.com/federator/federator/replica/operator"
	"github.com/federator/federator/replica/ui/live"
)

// operatorServer builds the operator API, which the command line calls, from the replica's components.
func (r *Replica) operatorServer() *operator.Server {
	store := r.operatorStore()
	sidecars := r.plaintextSurveyor()
	gateways := &ingresscheck.Gateways{Follower: r.ingress, Local: r.kube.Directory(), Faults: r.xds.IngressFaults}
	return operator.New(operator.Config{
		Store: store,
		Zone:  r.cfg.Zone,
		Log:   r.log,

		Raft:       r.region,
		Gossip:     r.gossip,
		XDS:        r.xds,
		Rotations:  r.rotator,
		Workloads:  r.workloads,
		Trust:      r.verifier,
		Provenance: r.provenance,
		Signer:     r.certs.Signer,

		Drills:    r.drillService(store),
		Rollouts:  r.rollouts,
		Explainer: r.explainer(sidecars, gateways),
		Sidecars:  sidecars,
		Ingress:   gateways,

		Facts:        newFacts(r),
		Health:       r.health,
		DialEndpoint: new(net.Dialer).DialContext,
		Links:        r.importer.Status,
		ReachSince:   r.observer.Since,
		Answering:    r.observer.Answering,

		RemoveRegion:  r.authority.Remove,
		Revoke:        r.authority.Revoke,
		BackupHead:    r.backupHead,
		BackupState:   r.writeBackupState,
		Keyring:       r.rotator.KeyringStatus,
		RotateKeyring: r.rotateKeyring,
		MarkLeft:      r.departure.markLeft,
		Left:          r.departure.finishLeaving,
	})
}

// operatorStore returns the region's state, for changes in the name of a caller.
func (r *Replica) operatorStore() *objectapi.Store {
	callers := provenance.Callers{Replica: r.info.Replica.Name, Tracker: r.provenance}
	return &objectapi.Store{
		Self: r.info.Replica, TrustDomain: r.info.TrustDomain, Started: r.started, Now: r.clock.Now,
		Catalog: r.catalog, Known: r.members, Raft: r.region, Proposer: r.region, Meta: callers.Meta,
	}
}

func (r *Replica) drillService(store *objectapi.Store) *drillrun.Service {
	return &drillrun.Service{
		Store:           store,
		Random:          rand.Reader,
		MeasuredTraffic: func() drill.Traffic { return drillrun.MeasuredTraffic(r.signals) },
		Callers:         r.drills.Callers,
		CallGraph:       r.calls.Graph,
		Polls:           r.drills.Polls,
		TestStandbys:    r.drills.TestStandbys,
	}
}

// explainer builds what answers "federator resolve" and "federator explain".
func (r *Replica) explainer(sidecars *strictmtls.Surveyor, gateways *ingresscheck.Gateways) *explain.Explainer {
	e := &explain.Explainer{
		Self:        r.info.Replica,
		TrustDomain: r.info.TrustDomain,
		Zone:        r.cfg.Zone,
		Catalog:     r.catalog,
		Known:       r.members,
		Now:         r.clock.Now,
		XDSClients:  r.xdsServersWithClients,
		Cluster:     sidecars.Cluster,
		External:    r.external,
		Ingress:     gateways,
		Withdrawal: func(name catalog.ServiceName) string {
			how, _ := r.history.Withdrawal(name)
			return how
		},
		Ramp: r.xds.Ramp,
	}
	if r.dns != nil { // DNS and xDS each track for their own answers how far traffic has returned to recovered localities
		e.Ramp = r.dns.Ramp
	}
	if r.kube != nil {
		e.VIPs = r.kube.VIPs.Lookup
		e.PodZone = r.kube.PodZone
	}
	return e
}

// rotateKeyring starts a rotation, and unseals the new keyring at once, so that the command's answer shows it.
func (r *Replica) rotateKeyring(ctx context.Context, without []string) error {
	if err := r.rotator.RotateKeyring(ctx, without); err != nil {
		return err
	}
	if err := r.region.CatchUp(ctx); err != nil { // the answer has the new keys
		return fmt.Errorf("the rotation has begun, but this replica cannot show it yet: %w", err)
	}
	_ = r.keystore.Refresh(r.region.Secrets()) // the rotation has begun, and check reports a secret that cannot be opened
	return nil
}

// openLive serves the streams behind the web page.
func (r *Replica) openLive(operators *operator.Server, access *rpc.Access) {
	c := live.Config{
		Catalog: r.catalog, Operator: operators, TrustDomain: r.info.TrustDomain,
		Ramp: operators.Explainer.Ramp, RequireRole: access.RequireRole, StaleReason: r.region.StaleReason,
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
