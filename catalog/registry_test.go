package catalog

import (
	"fmt"
	"net/netip"
	"testing"
	"time"
)

// The catalog holds 10,000 services of 10 endpoints each. The benchmark measures changes that could make it revisit them all: a
// snapshot with a registry of 100 regions, a change of one registry entry, and a change of the cluster's health lease and source error.
func BenchmarkRegistryChange(b *testing.B) {
	c := New("r", "r")
	check := &Check{Kind: CheckTCP, Interval: time.Second, Timeout: time.Second, HealthyThreshold: 1, UnhealthyThreshold: 1}
	snap := Snapshot{Region: "r", Version: Version{Epoch: 1, Seq: 1}}
	snap.Records = append(snap.Records, Record{Cluster: &Cluster{Name: "c", HealthOwner: "a", HealthTenure: 256}})
	for i := range 10_000 {
		set := &EndpointSet{SetKey: SetKey{
			Cluster: "c",
			Service: ServiceName{Namespace: "n", Name: fmt.Sprintf("s%05d", i)},
		}, Source: "file", Check: check,
			Ports: []Port{{Name: "http", Number: 80, Protocol: TCP}}}
		for j := range 10 {
			set.Endpoints = append(set.Endpoints, Endpoint{
				ID:      fmt.Sprint("e", j),
				Address: netip.AddrFrom4([4]byte{10, byte(i >> 8), byte(i), byte(j)}),
				Weight:  1,
				Health:  Healthy,
			})
		}
		snap.Records = append(snap.Records, Record{Set: set})
	}
	if err := c.Reset(snap, time.Now()); err != nil {
		b.Fatal(err)
	}
	b.Run("snapshot-of-100-regions", func(b *testing.B) {
		epoch := uint64(1)
		full, _ := c.Snapshot("r")
		for range 100 {
			name := fmt.Sprintf("x%03d", len(full.Records))
			full.Records = append(full.Records, Record{Region: &Region{Name: name, Epoch: 1}})
		}
		full.Records = append(full.Records, Record{Region: &Region{Name: "r", Epoch: 1, Clusters: []string{"c"}}})
		for b.Loop() {
			epoch++
			full.Version = Version{Epoch: epoch}
			if err := c.Reset(full, time.Now()); err != nil {
				b.Fatal(err)
			}
		}
	})
	v := c.Version("r")
	b.Run("one-delta", func(b *testing.B) {
		for b.Loop() {
			v.Seq++
			if err := c.Apply(Delta{Region: "r", Version: v, Upserts: []Record{{Region: &Region{Name: "r", Epoch: v.Seq, Clusters: []string{"c"}}}}}, time.Now()); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("one-lease", func(b *testing.B) {
		for b.Loop() {
			v.Seq++
			cluster := &Cluster{Name: "c", HealthTenure: v.Seq, SourceError: fmt.Sprint(v.Seq)}
			if err := c.Apply(Delta{Region: "r", Version: v, Upserts: []Record{{Cluster: cluster}}}, time.Now()); err != nil {
				b.Fatal(err)
			}
		}
	})
}
