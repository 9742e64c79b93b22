package federation

import (
	"cmp"
	"context"
	"net/netip"
	"sync/atomic"

	"github.com/federator/federator/dns"
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/addresses"
	"github.com/federator/federator/federation/internal/publisher"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/internal/ingress/publicdns"
	"github.com/federator/federator/internal/ingress/publiczone"
)

// publicZone is the replica's part in public DNS.
type publicZone struct {
	replicas publicdns.Replicas
	source   publicdns.Source
	// server is nil unless the replica serves the zone. obstacles say where it cannot listen.
	server    *dns.Server
	obstacles atomic.Pointer[[]string]
}

// publicFeeds returns the source of the cluster's public host names, if there is a public zone.
func (r *Replica) publicFeeds() []*publisher.Feed {
	p := &r.public
	p.replicas = publicdns.Replicas{Self: r.info.Replica, All: r.members.All, Connect: r.peers.Client, Own: r.ingressEnvoys}
	p.source = publicdns.Source{
		Zone:      r.cfg.PublicDNS.Zone,
		Region:    r.info.Replica.Region,
		Cluster:   r.info.Replica.Cluster,
		Directory: r.ingress,
		Catalog:   r.catalog,
		Envoys:    p.replicas.Envoys,
	}
	if r.cfg.PublicDNS.Zone == "" {
		return nil
	}
	return []*publisher.Feed{{Origin: publiczone.Source, Source: &p.source}}
}

func (r *Replica) ingressEnvoys() (envoys []publicdns.Connection) {
	for _, e := range r.xds.Ingresses() {
		envoy := publicdns.Envoy{
			Gateway:       e.Gateway,
			Status:        netip.AddrPortFrom(e.Node.Address, e.Node.StatusPort),
			Address:       cmp.Or(e.Node.Advertise, e.Node.Address),
			SecondAddress: e.Node.AdvertiseSecond,
			Advertised:    e.Node.Advertise.IsValid(),
			Listeners:     e.Node.ListenersAddress(),
		}
		envoys = append(envoys, publicdns.Connection{Envoy: envoy, UnloadedSecrets: e.UnloadedSecrets})
	}
	return envoys
}

func (r *Replica) openPublicDNS() (err error) {
	if len(r.cfg.PublicDNS.Listen) == 0 {
		return nil
	}
	base := dns.Config{
		Own: catalog.Locality{Region: r.info.Replica.Region}, Refused: r.notePublicRefusals,
		Logger: r.log.With("zone", r.cfg.PublicDNS.Zone), Registerer: r.metrics,
	}
	r.public.server, err = dns.NewPublic(r.cfg.PublicDNS, base, r.catalog)
	return err
}

func (r *Replica) notePublicRefusals(refusals []dns.Refusal) {
	var obstacles []string
	for _, refusal := range refusals {
		obstacle := addresses.Obstacle("public DNS", refusal.Address.String(), "choose another address", refusal.Err, interfaces.HolderOf)
		obstacles = append(obstacles, "waiting for "+obstacle)
	}
	if before := r.public.obstacles.Swap(&obstacles); before == nil && len(obstacles) > 0 {
		r.log.Error("public DNS cannot listen; retrying while everything else runs", "reason", obstacles[0])
	}
}

func (r *Replica) publicDNSFeature() feature.Feature {
	var loops []func(context.Context) error
	if zone := r.cfg.PublicDNS.Zone; zone != "" {
		loops = append(loops, publicdns.Remote{Zone: zone, Catalog: r.catalog}.Run)
	}
	return feature.Feature{
		Run:      loops,
		Register: r.public.replicas.Register,
		Snapshot: func() feature.Snapshot {
			s := publicdns.Snapshot{Config: r.cfg.PublicDNS, Replica: r.info.Replica.Name, Report: r.public.source.Report()}
			if obstacles := r.public.obstacles.Load(); obstacles != nil {
				s.Obstacles = *obstacles
			}
			return s
		},
	}
}
