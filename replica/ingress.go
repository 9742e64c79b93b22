package replica

import (
	"slices"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dns"
	"github.com/federator/federator/federation/addresses"
	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/ingress/acme"
	"github.com/federator/federator/ingress/ingresscheck"
	"github.com/federator/federator/ingress/ratelimit"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/replica/xdsserver"
)

// ingressFeatures connects the checks of Gateways, regional rate limits, the reports on JWKS, and ACME challenges.
func (r *Replica) ingressFeatures() []feature.Feature {
	gateways := &ingresscheck.Gateways{Follower: r.ingress, Faults: r.xds.IngressFaults}
	expiries := &ingresscheck.ExpiryWatch{
		Self:    r.info.Replica,
		Catalog: r.catalog,
		Store:   r.ingress.Store,
		Envoys:  r.publicZone.Replicas.Envoys,
		Raft:    r.region,
		Log:     r.log,
	}
	isDeadInCluster := func(s catalog.Replica) bool { return s.Cluster == r.info.Replica.Cluster && !r.gossip.Alive(s.Name) }
	envoys := &ingresscheck.EnvoyWatch{
		Self:     r.info.Replica,
		Catalog:  r.catalog,
		Store:    r.ingress.Store,
		Envoys:   r.publicZone.Replicas.Envoys,
		AllAlive: func() bool { return !slices.ContainsFunc(r.members.Siblings(), isDeadInCluster) },
		Raft:     r.region,
		Log:      r.log,
	}
	limits := ratelimit.New(ratelimit.Config{
		Self:         r.info.Replica.Name,
		Region:       ratelimit.Region{Siblings: r.members.Siblings, Dial: r.peers.Dial},
		Gateways:     r.ingress.Store,
		ServerLimits: r.xds.RateLimitsOf,
		Caller:       xdsserver.CallerOf,
		Metrics:      r.metrics,
	})
	connectSiblings := func() (conns []grpc.ClientConnInterface) {
		for _, sibling := range r.members.Siblings() {
			if conn, err := r.peers.Client(sibling); err == nil {
				conns = append(conns, conn)
			}
		}
		return conns
	}
	keySets := ingresscheck.KeySetConfig{Gateway: r.ingress.Store.Gateway, Siblings: connectSiblings, Caller: xdsserver.CallerOf}
	challenges := acme.New(acme.Config{
		Self:       r.info.Replica,
		Zone:       r.cfg.PublicDNS,
		Catalog:    r.catalog,
		Table:      r.publicZone.Records,
		Gateways:   r.ingress.Store.Gateways,
		Raft:       r.region,
		Vault:      keystore.UpdateKeys{Store: r.keystore, Region: r.region},
		Caller:     provenance.Callers{Replica: r.info.Replica.Name, Tracker: r.provenance}.Meta,
		Provenance: r.provenance,
		Replicas:   r.members.All,
		Connect:    r.peers.Client,
		Log:        r.log,
	})
	return []feature.Feature{
		ingresscheck.Feature(gateways, expiries, r.ready.Loaded),
		envoys.Feature(),
		limits.Feature(),
		ingresscheck.NewKeySetReports(keySets).Feature(),
		r.publicZone.Records.Feature(),
		challenges.Feature(),
	}
}

// openPublicDNS creates the server of the public zone, if this replica has one.
func (r *Replica) openPublicDNS() (err error) {
	if len(r.cfg.PublicDNS.Listen) == 0 {
		return nil
	}
	reportBindErrors := func(refusals []dns.Refusal) {
		var obstacles []string
		for _, refusal := range refusals {
			obstacle := addresses.Obstacle("public DNS", refusal.Address.String(), "choose another address", refusal.Err, interfaces.HolderOf)
			obstacles = append(obstacles, "waiting for "+obstacle)
		}
		r.publicZone.SetObstacles(obstacles)
	}
	base := dns.Config{
		Own:          catalog.Locality{Region: r.info.Replica.Region},
		Refused:      reportBindErrors,
		Completeness: r.publicCompleteness,
		Logger:       r.log.With("zone", r.cfg.PublicDNS.Zone),
		Registerer:   r.metrics,
	}
	zone := r.cfg.PublicDNS
	zone.Records = r.publicZone.Records.Records
	r.publicDNS, err = dns.NewPublic(zone, base, r.catalog)
	return err
}
