// Package xdsserver runs the real xDS server on the real port, over a catalog that a test
// writes itself.
package xdsserver

import (
	"context"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/failover/drill/drillstore"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/mesh/localcatalog"
	xds "github.com/federator/federator/replica/xdsserver"
	"github.com/federator/federator/test/support/must"
)

// Where the replica is, and how long tests wait for anything on a busy machine.
const (
	TrustDomain, Region = "acme.example", "west"
	Patience            = 90 * time.Second
)

// Server is one replica's xDS.
type Server struct {
	*xds.Server
	*Domain
	Address  string
	Registry *prometheus.Registry
	// Received has the golden signals of all Envoys.
	Received Signals
	// Stop ends all streams, and accepts no new ones.
	Stop func()

	records map[string]map[catalog.RecordKey]catalog.Record // by region
	writes  uint64
}

// New serves an empty catalog until the test ends. Nothing ramps unless a policy says so.
func New(t testing.TB) *Server {
	s := Over(t, drillstore.NewCatalog(Region, Region))
	s.Object(catalog.KindPolicy, catalog.DefaultPolicy, catalog.Policy{Ramp: new(catalog.Duration)})
	return s
}

// Over serves a catalog until the test ends.
func Over(t testing.TB, c *catalog.Catalog) *Server { return In(t, NewDomain(t, TrustDomain), c) }

// In serves a catalog as a replica of the catalog's region, in an existing trust domain.
func In(t testing.TB, d *Domain, c *catalog.Catalog) *Server { return WithSidecars(t, d, c, nil) }

// Cluster returns the catalog of the Kubernetes cluster REGION-1, which follows c until the test ends. It is not ready yet.
func Cluster(t testing.TB, c *catalog.Catalog) *localcatalog.Catalog {
	region := c.Conditions().Region
	local := localcatalog.New(localcatalog.Config{Region: region, Cluster: region + "-1", Federation: c})
	untilTheEnd(t, func(ctx context.Context) error {
		local.Run(ctx)
		return nil
	})
	return local
}

// WithSidecars is like [In], and also serves the sidecars of a cluster.
func WithSidecars(t testing.TB, d *Domain, c *catalog.Catalog, local sidecar.Directory) *Server {
	return With(t, d, c, func(config *xds.Config) { config.Local = local })
}

// With is like [In], with a configuration that the test completes.
func With(t testing.TB, d *Domain, c *catalog.Catalog, complete func(*xds.Config)) *Server {
	region := c.Conditions().Region
	s := &Server{Domain: d, Registry: prometheus.NewRegistry(), records: map[string]map[catalog.RecordKey]catalog.Record{}}
	config := xds.Config{
		Self: catalog.Replica{Name: "a", Region: region, Cluster: region + "-1"}, TrustDomain: TrustDomain, Zone: "clusterset.local",
		Catalog: c, Log: d.logger(), Metrics: s.Registry, GatewayNamespace: "federator-system", Signals: s.Received.Receive,
	}
	complete(&config)
	s.Server = xds.New(config)
	l := s.Listen()
	s.Address = l.Addr().String()
	serving, stop := context.WithCancel(t.Context())
	s.Stop = stop
	untilTheEnd(t, func(context.Context) error { return s.Serve(serving, l) })
	return s
}

func untilTheEnd(t testing.TB, run func(context.Context) error) {
	done := make(chan error, 1)
	ctx := t.Context() // in another goroutine, this call would race with F.Fuzz
	go func() { done <- run(ctx) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// Bootstrap is that of a new workload NAMESPACE/ACCOUNT.
func (s *Server) Bootstrap(workload string) *bootstrap.Config {
	return &bootstrap.Config{
		TrustDomain: TrustDomain, Servers: []*pb.XDSServer{{Address: s.Address}}, Node: workload,
		Locality: catalog.Locality{Region: Region}, SVID: s.SVID(workload, time.Now()),
	}
}

// Set is a service NAMESPACE/NAME in the cluster REGION-1, with the port grpc, 80, and a healthy
// endpoint at each IP:PORT.
func Set(service, region string, addresses ...string) *catalog.EndpointSet {
	set := &catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: region + "-1", Service: must.Get(catalog.ParseServiceName(service))}, Source: "file",
		Ports: []catalog.Port{{Name: "grpc", Protocol: catalog.TCP, Number: 80}},
	}
	for _, address := range addresses {
		at := netip.MustParseAddrPort(address)
		set.Endpoints = append(set.Endpoints, catalog.Endpoint{ID: address, Address: at.Addr(), Ports: map[string]uint16{"grpc": at.Port()}, Weight: 1, Health: catalog.Healthy})
	}
	return set
}

func regionOf(set *catalog.EndpointSet) string {
	region, _, _ := strings.Cut(set.Cluster, "-")
	return region
}

// Export publishes sets, of the clusters REGION-1 and REGION-1b.
func (s *Server) Export(sets ...*catalog.EndpointSet) {
	byRegion := map[string][]catalog.Record{}
	for _, set := range sets {
		byRegion[regionOf(set)] = append(byRegion[regionOf(set)], catalog.Record{Cluster: &catalog.Cluster{Name: set.Cluster}}, catalog.Record{Set: set})
	}
	for region, records := range byRegion {
		s.Publish(Region, catalog.Record{Region: &catalog.Region{Name: region, Epoch: 1, Clusters: []string{region + "-1", region + "-1b"}}})
		s.Publish(region, records...)
	}
}

// Withdraw deletes a set.
func (s *Server) Withdraw(set *catalog.EndpointSet) {
	delete(s.records[regionOf(set)], (&catalog.Record{Set: set}).Key())
	s.Publish(regionOf(set))
}

// Object writes an object, or deletes it if spec is nil. A service's policy inherits from the default one, as if it were applied.
func (s *Server) Object(kind catalog.ObjectKind, name string, spec any) {
	if policy, ok := spec.(catalog.Policy); ok && name != catalog.DefaultPolicy {
		spec = policy.ForStorage()
	}
	s.Publish(Region, catalog.Record{Object: &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: kind, Name: name}, Spec: must.Get(json.Marshal(spec)), Deleted: spec == nil,
		Version: catalog.ObjectVersion{Generation: s.writes + 1, Region: Region},
	}})
}

// Publish adds records to those of a region.
func (s *Server) Publish(region string, records ...catalog.Record) {
	if s.records[region] == nil {
		s.records[region] = map[catalog.RecordKey]catalog.Record{}
	}
	for _, r := range records {
		s.records[region][r.Key()] = r
	}
	s.writes++
	all := catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: s.writes}, Records: slices.Collect(maps.Values(s.records[region]))}
	must.Get(0, s.Catalog.Reset(all, time.Now()))
}

// Metric adds up a counter or gauge over its labels.
func (s *Server) Metric(name string) (sum float64) {
	for _, family := range must.Get(s.Registry.Gather()) {
		for _, m := range family.GetMetric() {
			if family.GetName() == name {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}
