package imports

import (
	"fmt"
	"testing"

	"github.com/federator/federator/catalog"
)

// manyServices makes 3,000 services with ten endpoints each: six in the local region, four in the next
// region.
func manyServices(b *testing.B) []*store {
	b.Helper()
	out := make([]*store, 3000)
	for n := range out {
		west := backend("west-1@us-west/a", healthy(3), inZone("b"), healthy(3))
		east := backend("east-1@us-east/a", healthy(2), inZone("b"), healthy(2))
		s := newImportingCluster(b, west, east)
		s.in.Zones = map[string]int{"a": 3, "b": 3}
		s.in.Service.Name = catalog.ServiceName{Namespace: "shop", Name: fmt.Sprintf("svc-%d", n)}
		s.in.Name = s.in.Service.Name
		out[n] = s
	}
	return out
}

// BenchmarkPlanUnchanged plans 3,000 services whose objects are up to date. That is the cost of a change of the conditions
// that affects none of them.
func BenchmarkPlanUnchanged(b *testing.B) {
	stores := manyServices(b)
	for _, s := range stores {
		s.settle(b)
	}
	b.ReportAllocs()
	for b.Loop() {
		for _, s := range stores {
			if p := Make(s.in); len(p.Writes) != 0 {
				b.Fatal(describeWrites(p.Writes))
			}
		}
	}
	reportPerService(b, len(stores))
}

// BenchmarkPlanFailover plans the same services after the local region has failed:
// all slices change.
func BenchmarkPlanFailover(b *testing.B) {
	stores := manyServices(b)
	for _, s := range stores {
		s.settle(b)
		name := s.in.Name
		s.setExports(b,
			backend("west-1@us-west/a", unhealthy(3), inZone("b"), unhealthy(3)),
			backend("east-1@us-east/a", healthy(2), inZone("b"), healthy(2)))
		s.in.Service.Name = name
	}
	b.ReportAllocs()
	for b.Loop() {
		for _, s := range stores {
			if p := Make(s.in); len(p.Writes) == 0 {
				b.Fatal("expected writes")
			}
		}
	}
	reportPerService(b, len(stores))
}

// BenchmarkPlanLarge plans one service with 3,000 endpoints, of which a third is
// listed.
func BenchmarkPlanLarge(b *testing.B) {
	s := newImportingCluster(b, backend("west-1@us-west/a", healthy(2000)), backend("east-1@us-east/a", healthy(1000)))
	s.settle(b)
	b.ReportAllocs()
	for b.Loop() {
		if p := Make(s.in); len(p.Writes) != 0 {
			b.Fatal(describeWrites(p.Writes))
		}
	}
}

func reportPerService(b *testing.B, services int) {
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*services), "ns/service")
}
