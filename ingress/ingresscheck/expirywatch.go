package ingresscheck

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/publicdns"
)

const (
	// expiringKind is that of the object with the certificates that expire soon in one cluster, whose name it has.
	// It exists only while there are some. Earlier releases pass it on unread.
	expiringKind catalog.ObjectKind = "expiringcertificates"
	// maxExpiring keeps that object within [catalog.MaxSpec].
	maxExpiring = 50

	watchEvery = 2 * time.Second
	// Envoy walks all its statistics for each answer. It is asked more often while an operator waits for a warning to end.
	readEvery          = 30 * time.Second
	readExpiringEvery  = 5 * time.Second
	readTimeout        = 5 * time.Second
	maxConcurrentReads = 16
)

// Expiring is a certificate that expires soon.
type Expiring struct {
	Name traffic.Name `json:"name"`
	At   time.Time    `json:"at"`
	// Gateway and Envoy are set for the files of a machine, and not for a Secret.
	Gateway traffic.Name `json:"gateway,omitzero"`
	Envoy   netip.Addr   `json:"envoy,omitzero"`
}

type expiringSpec struct {
	Certificates []Expiring `json:"certificates"`
}

// ExpiryWatch tells all regions which certificates of a cluster's gateways expire soon. Only the replica that owns the
// cluster's health does so.
type ExpiryWatch struct {
	Self    catalog.Replica
	Catalog *catalog.Catalog
	Store   *compile.Store
	// Envoys returns those that are connected to a replica of the cluster.
	Envoys func(context.Context) []publicdns.Connection
	Raft   feature.Raft
	Log    *slog.Logger

	readings map[publicdns.Envoy]reading
}

// reading is what an Envoy has said last.
type reading struct {
	certificates []ingress.Certificate
	expiring     []Expiring
	next         time.Time
}

// Run watches until ctx ends.
func (w *ExpiryWatch) Run(ctx context.Context) error {
	failures := feature.ErrorLog{Log: w.Log, Message: "could not record which certificates of gateways expire; trying again"}
	feature.Loop(ctx, failures, func(ctx context.Context) (feature.Next, error) {
		next := feature.Next{Poll: watchEvery}
		if !w.Store.Ready() || !ownsHealth(w.Catalog, w.Self) {
			w.readings = nil
			return next, nil
		}
		return next, w.store(ctx, w.find(ctx, time.Now()))
	})
	return nil
}

func ownsHealth(c *catalog.Catalog, self catalog.Replica) (owns bool) {
	c.Records(self.Region, catalog.RecordCluster, func(r *catalog.Record) bool {
		owns = r.Cluster.Name == self.Cluster && r.Cluster.HealthOwner == self.Name
		return !owns
	})
	return owns
}

// find returns the certificates that expire soon, the earliest first.
func (w *ExpiryWatch) find(ctx context.Context, now time.Time) (all []Expiring) {
	for _, secret := range w.Store.Expiries() {
		if secret.At.Sub(now) < expiryWarning {
			all = append(all, Expiring{Name: secret.Secret, At: secret.At.UTC()})
		}
	}
	w.readEnvoys(ctx, now)
	for r := range maps.Values(w.readings) {
		all = append(all, r.expiring...)
	}
	slices.SortFunc(all, func(a, b Expiring) int {
		return cmp.Or(a.At.Compare(b.At), a.Name.Compare(b.Name), a.Gateway.Compare(b.Gateway), a.Envoy.Compare(b.Envoy))
	})
	all = slices.Compact(all)
	return all[:min(len(all), maxExpiring)]
}

// readEnvoys asks those that are due, or whose Gateway has other certificates now.
func (w *ExpiryWatch) readEnvoys(ctx context.Context, now time.Time) {
	files := map[traffic.Name][]ingress.Certificate{}
	for _, g := range w.Store.Gateways() {
		if certificates := filesOf(g); len(certificates) > 0 {
			files[g.Name] = certificates
		}
	}
	if len(files) == 0 {
		w.readings = nil
		return
	}
	next := map[publicdns.Envoy]reading{}
	var mu sync.Mutex
	var reads sync.WaitGroup
	slots := make(chan struct{}, maxConcurrentReads)
	for _, e := range w.Envoys(ctx) {
		if address := e.Status.Addr(); files[e.Gateway] == nil || !address.IsGlobalUnicast() && !address.IsLoopback() {
			continue
		}
		slots <- struct{}{}
		reads.Go(func() {
			defer func() { <-slots }()
			r := w.readings[e.Envoy].renewed(ctx, e.Envoy, files[e.Gateway], now)
			mu.Lock()
			defer mu.Unlock()
			next[e.Envoy] = r
		})
	}
	reads.Wait()
	w.readings = next
}

// renewed returns the next reading. An Envoy that does not answer keeps its last one.
func (r reading) renewed(ctx context.Context, e publicdns.Envoy, certificates []ingress.Certificate, now time.Time) reading {
	if now.Before(r.next) && slices.Equal(r.certificates, certificates) {
		return r
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	expiries, err := readExpiries(ctx, e.Status, certificates)
	next := reading{certificates: certificates, next: now.Add(readEvery)}
	if err != nil {
		next.expiring = r.expiring
		return next
	}
	for c, at := range expiries {
		if at.Sub(now) < expiryWarning {
			next.expiring = append(next.expiring, Expiring{Name: c.Secret, At: at, Gateway: e.Gateway, Envoy: e.Status.Addr()})
		}
	}
	isNew := !slices.Equal(r.certificates, certificates) // it may not have loaded them yet
	if len(next.expiring) > 0 || isNew && len(expiries) < len(certificates) {
		next.next = now.Add(readExpiringEvery)
	}
	return next
}

// store writes the cluster's object if it differs.
func (w *ExpiryWatch) store(ctx context.Context, all []Expiring) error {
	key := catalog.ObjectKey{Kind: expiringKind, Name: w.Self.Cluster}
	if len(all) == 0 {
		return feature.WriteIfChanged(ctx, w.Raft, key, nil)
	}
	return feature.WriteIfChanged(ctx, w.Raft, key, expiringSpec{all})
}
