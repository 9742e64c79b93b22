//go:build e2e

package performance

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/test/support/fleet"
)

// importShape describes generated clusters that each export the same number of services.
type importShape struct {
	regions, clustersPerRegion, servicesPerCluster int
	// shared is true if all clusters export the same names.
	shared bool
}

const (
	endpointsPerSet = 10
	importerRegion  = "importer"
	joinedService   = "services: [{name: marker/joined, ports: [{port: 9}], endpoints: [{address: 127.127.0.1}]}]"
)

func (s importShape) clusters() int { return s.regions * s.clustersPerRegion }

func (s importShape) names() int {
	if s.shared {
		return s.servicesPerCluster
	}
	return s.clusters() * s.servicesPerCluster
}

func importedName(i int) catalog.ServiceName {
	return catalog.ServiceName{Namespace: fmt.Sprintf("team-%03d", i/100), Name: fmt.Sprintf("app-%05d", i)}
}

func clusterName(cluster int) string { return fmt.Sprintf("cluster-%03d", cluster) }

// set returns what a cluster exports as its service i, with the fields that Kubernetes sets. Each
// generation has other endpoints. All addresses are loopback, because a replica probes the
// endpoints of a region that it cannot reach.
func (s importShape) set(cluster, i, generation int) *catalog.EndpointSet {
	n := cluster*s.servicesPerCluster + i
	set := &catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: clusterName(cluster), Service: importedName(n % s.names())}, Source: "kube",
		Ports: []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: 80}}, CreatedAt: time.Unix(1_700_000_000, 0),
	}
	targetPorts := map[string]uint16{"http": 9}
	for j := range endpointsPerSet {
		host := generation<<20 + n*endpointsPerSet + j
		set.Endpoints = append(set.Endpoints, catalog.Endpoint{
			ID:      fmt.Sprintf("%s-7d9f8b6c54-%06x", set.Service.Name, host),
			Address: netip.AddrFrom4([4]byte{127, 128 + byte(host>>16), byte(host >> 8), byte(host)}),
			Zone:    string(rune('a' + j%3)), Weight: 1, Ports: targetPorts, Health: catalog.Healthy,
		})
	}
	return set
}

// sourceRegion uses the certificate and the advertised address of a region's agent to run the real
// replication server over generated records. The agent itself keeps answering heartbeats.
type sourceRegion struct {
	*fleet.Replica
	shape importShape
	index int
	base  catalog.Snapshot // the records besides clusters and services
	feed  *replication.Feed

	round atomic.Pointer[sourceRound]
}

// sourceRound identifies a snapshot, and the generation of the endpoints in it.
type sourceRound struct{ number, generation int }

// Version implements [replication.State].
func (s *sourceRegion) Version(string) catalog.Version { return s.versionOf(s.round.Load()) }

func (s *sourceRegion) versionOf(round *sourceRound) catalog.Version {
	return catalog.Version{Epoch: s.base.Version.Epoch, Seq: s.base.Version.Seq + 1000*uint64(round.number)}
}

// Snapshot implements [replication.State].
func (s *sourceRegion) Snapshot(string) (catalog.Snapshot, bool) {
	round := s.round.Load()
	records := slices.Clone(s.base.Records)
	for _, cluster := range s.clusterNumbers() {
		records = append(records, catalog.Record{Cluster: &catalog.Cluster{Name: clusterName(cluster)}})
		for i := range s.shape.servicesPerCluster {
			records = append(records, catalog.Record{Set: s.shape.set(cluster, i, round.generation)})
		}
	}
	return catalog.Snapshot{Region: s.Region, Version: s.versionOf(round), Records: append(records, catalog.Record{Set: s.marker(round.number)})}, true
}

func (s *sourceRegion) clusterNumbers() (numbers []int) {
	for i := range s.shape.clustersPerRegion {
		numbers = append(numbers, s.index*s.shape.clustersPerRegion+i)
	}
	return numbers
}

// marker returns a service whose only address tells which of the region's snapshots a replica serves.
func (s *sourceRegion) marker(round int) *catalog.EndpointSet {
	set := s.shape.set(s.clusterNumbers()[0], 0, 0)
	set.Service, set.Endpoints = catalog.ServiceName{Namespace: "marker", Name: s.Region}, set.Endpoints[:1]
	set.Endpoints[0].Address = netip.AddrFrom4([4]byte{127, 127, 0, byte(round)})
	return set
}

// publish makes the region send a full snapshot on every stream.
func (s *sourceRegion) publish(round sourceRound) {
	s.round.Store(&round)
	s.feed.Replaced(s.Region, s.Version(s.Region))
}

// hash computes the digest of the current snapshot. A real region has done that on its own machines by the time that a replica
// reconnects, so it must not take the cores of the measured replica then.
func (s *sourceRegion) hash(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // ends KeepDigests after one pass
	failOn(t, s.feed.KeepDigests(ctx))
}

// serve serves the region over mTLS until the test ends.
func (s *sourceRegion) serve(t *testing.T) {
	source, err := identity.OpenSource(filepath.Join(s.Dir, "identity"))
	failOn(t, err)
	verifier, err := identity.LoadVerifier(fleet.TrustDomain, filepath.Join(s.Dir, "identity", "trust.list"))
	failOn(t, err)
	log := slog.New(slog.DiscardHandler)
	peerPort, err := port.Listen(port.Options{
		Address: s.Peer, TLS: identity.TLS{Source: source, Verifier: verifier, Now: time.Now}, Guard: identity.NewGuard(verifier), Log: log,
		Protocols: map[string]identity.Authoriser{port.GRPC: identity.AllowReplica(fleet.TrustDomain)},
	})
	failOn(t, err)
	servers, err := rpc.NewServers(&rpc.Access{TrustDomain: fleet.TrustDomain, Region: s.Region, Log: log}, nil)
	failOn(t, err)
	server, err := replication.NewServer(replication.ServerConfig{
		Region: s.Region, Replica: s.Name, Exports: s.feed,
		Caller: func(ctx context.Context) (replication.Caller, error) {
			id, _ := rpc.PeerID(ctx)
			if id.Region != importerRegion { // the machine cannot hold a million endpoints in every agent
				return replication.Caller{}, errors.New("this source serves only the measured replica")
			}
			return replication.Caller{Region: id.Region, Replica: id.Name}, nil
		},
	})
	failOn(t, err)
	pb.RegisterReplicationServer(servers.Main, server)
	var running sync.WaitGroup
	running.Go(func() { _ = peerPort.Run(t.Context()) })
	running.Go(func() { _ = rpc.Serve(t.Context(), servers.Main, 0, peerPort.Listener(port.GRPC)) })
	running.Go(func() { _ = rpc.Serve(t.Context(), servers.Enroll, 0, peerPort.Listener(port.Enroll)) })
	t.Cleanup(running.Wait)
}

func failOn(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// joinSources creates a federation of the source regions and one more, and lets a [sourceRegion] take
// over the peer address of each source. It returns the replica of the remaining region, which is stopped.
func joinSources(t *testing.T, shape importShape) (importer *fleet.Replica, sources []*sourceRegion, f *fleet.Fleet) {
	f = NewFleet(t)
	var regions []string
	for i := range shape.regions {
		regions = append(regions, fmt.Sprint("source-", i))
	}
	f.Serve(importerRegion, joinedService)
	f.Grow(1, regions...)
	importer = f.Join(f.Replicas(regions[0])[0], importerRegion, "only")
	for i, region := range regions {
		s := &sourceRegion{Replica: f.Replicas(region)[0], shape: shape, index: i}
		Poll(t, region+" and the importer to know each other", func() error {
			if status, err := importer.RegionStatus(region); err != nil || status.GetSeq() == 0 {
				return errors.Join(errors.New("the importer has no records of the region"), err)
			}
			return s.Answers(fleet.ServiceName("marker/joined"), "127.127.0.1")
		})
		sources = append(sources, s)
	}
	importer.Stop()
	cached := cachedRegions(t, importer)
	var moving sync.WaitGroup
	for _, s := range sources {
		s.base = cached[s.Region]
		s.register(cached[regions[0]].Records)
		s.round.Store(&sourceRound{number: 1})
		s.feed = replication.NewFeed(s)
		s.feed.Local = s.Region
		moving.Go(s.Stop)
	}
	moving.Wait()
	for _, s := range sources {
		s.serve(t)
		s.Start("--listen-peer", strings.Replace(s.Peer, ":7443", ":7543", 1))
	}
	for _, s := range sources {
		s.Ready()
	}
	return importer, sources, f
}

// register gives the region its clusters in the authority's records.
func (s *sourceRegion) register(registry []catalog.Record) {
	for _, record := range registry {
		if r := record.Region; r != nil && r.Name == s.Region {
			for _, cluster := range s.clusterNumbers() {
				r.Clusters = append(r.Clusters, clusterName(cluster))
			}
		}
	}
}

// cachedRegions reads what a stopped replica has imported.
func cachedRegions(t *testing.T, r *fleet.Replica) map[string]catalog.Snapshot {
	cache, err := replication.OpenCache(filepath.Join(r.Dir, "imports.db"), replication.CacheConfig{})
	failOn(t, err)
	regions := map[string]catalog.Snapshot{}
	for _, s := range cache.Load() {
		regions[s.Region] = s
	}
	failOn(t, cache.Close())
	return regions
}
