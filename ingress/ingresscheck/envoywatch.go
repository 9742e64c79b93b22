package ingresscheck

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/publicdns"
)

const (
	// PresenceKind is that of the record of the Gateways that have, or have had, an Envoy in a cluster.
	PresenceKind catalog.ObjectKind = "gatewayenvoys"
	// maxPresences keeps that record within [catalog.MaxSpec].
	maxPresences = 130

	// lostAfter is how long a Gateway may be without an Envoy, so that one can restart.
	lostAfter = 10 * time.Second
	// reconnectWithin replaces it if the Envoy's replica may be the one that has gone.
	reconnectWithin = 45 * time.Second
)

// Presence says that a Gateway has had an Envoy in a cluster.
type Presence struct {
	Gateway traffic.Name `json:"gateway"`
	// OfCluster is true for a Gateway from Kubernetes, which no other cluster can serve.
	OfCluster bool `json:"ofCluster,omitempty"`
	// Lost is when the last Envoy went, and Last is its address if that is known. Both are zero while there is one.
	Lost time.Time  `json:"lost,omitzero"`
	Last netip.Addr `json:"last,omitzero"`
}

// EnvoyWatch tells all regions which Gateways have Envoys in a cluster, and which have lost them. Only the replica that
// owns the cluster's health does so.
type EnvoyWatch struct {
	Self    catalog.Replica
	Catalog *catalog.Catalog
	Store   *compile.Store
	// Envoys returns those that are connected to a replica of the cluster.
	Envoys func(context.Context) []publicdns.Connection
	// AllAlive reports whether all replicas of the cluster answer heartbeats.
	AllAlive func() bool
	Raft     feature.Raft
	Log      *slog.Logger

	sightings map[traffic.Name]sighting
}

// sighting is what the watch knows of the Envoys of one Gateway.
type sighting struct {
	last netip.Addr
	// missing is when the watch first found no Envoy, or zero. They count as lost after the patience.
	missing  time.Time
	patience time.Duration
}

// Feature runs the watch, and reports the Gateways without Envoys.
func (w *EnvoyWatch) Feature() feature.Feature {
	return feature.Feature{
		Run:      []func(context.Context) error{w.run},
		Snapshot: func() feature.Snapshot { return Unserved{Gateways: w.Store.Gateways} },
	}
}

func (w *EnvoyWatch) run(ctx context.Context) error {
	key := catalog.ObjectKey{Kind: PresenceKind, Name: w.Self.Cluster}
	failures := feature.ErrorLog{Log: w.Log, Message: "could not record which Gateways have Envoys; trying again"}
	feature.Loop(ctx, failures, func(ctx context.Context) (feature.Next, error) {
		next := feature.Next{Poll: watchEvery}
		if !w.Store.Ready() || !ownsHealth(w.Catalog, w.Self) {
			w.sightings = nil
			return next, nil
		}
		var envoys []publicdns.Connection
		gateways := w.Store.Gateways()
		if len(gateways) > 0 {
			envoys = w.Envoys(ctx)
		}
		presences := w.observe(feature.ReadRecord[Presence](w.Raft, key), gateways, envoys, time.Now())
		return next, feature.WriteRecord(ctx, w.Raft, key, presences)
	})
	return nil
}

// observe returns the next record, with the losses first.
func (w *EnvoyWatch) observe(
	stored []Presence, gateways []*ingress.Gateway, envoys []publicdns.Connection, now time.Time,
) (all []Presence) {
	known := map[traffic.Name]sighting{}
	for _, p := range stored {
		known[p.Gateway] = sighting{last: p.Last, missing: p.Lost}
		if p.Lost.IsZero() { // its Envoys may have been connected to the previous owner
			known[p.Gateway] = sighting{patience: reconnectWithin}
		}
	}
	maps.Copy(known, w.sightings)
	connected := map[traffic.Name]bool{}
	for _, e := range envoys {
		known[e.Gateway] = sighting{last: e.Status.Addr(), patience: lostAfter}
		connected[e.Gateway] = true
	}
	w.sightings = map[traffic.Name]sighting{}
	for _, g := range gateways {
		s, hasHadEnvoy := known[g.Name]
		if !hasHadEnvoy {
			continue
		}
		p := Presence{Gateway: g.Name, OfCluster: g.Cluster != ""}
		if !connected[g.Name] {
			s.missing = cmp.Or(s.missing, now)
			if now.Sub(s.missing) >= s.patience {
				p.Lost = s.missing.UTC().Truncate(time.Second)
				p.Last = s.last
			} else if !w.AllAlive() {
				s.patience = reconnectWithin
			}
		}
		w.sightings[g.Name] = s
		all = append(all, p)
	}
	slices.SortFunc(all, func(a, b Presence) int { return cmp.Or(b.Lost.Compare(a.Lost), a.Gateway.Compare(b.Gateway)) })
	return all[:min(len(all), maxPresences)]
}
