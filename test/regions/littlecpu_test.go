//go:build e2e

package regions

import (
	"flag"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/cgroup"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/performance"
	"github.com/federator/federator/test/support/suite"
)

var millicores = flag.Int("millicores", 0, "the CPU limit of each replica in TestTenRegionsWithLittleCPU; 0 means what it uses at rest")

// Each replica is limited to the CPU that it uses at rest. The end of a partition then makes all of them slow at once, because they
// repeat their handshakes. They must not keep each other slow.
func TestTenRegionsWithLittleCPU(t *testing.T) {
	suite.Full.Require(t)
	f := &federation{World: world.New(t, all...), regionOf: map[string]string{}}
	f.start()
	f.setRoundTrips(0)
	f.everywhere(all, "the true order of regions", time.Now(), f.hasTrueOrder)
	f.recovered(time.Now())
	f.limitCPU()

	for _, parts := range [][][]string{{west, east}, {without("virginia"), {"virginia"}}} {
		f.Logf("the network falls into %v", parts)
		began := f.between(parts, f.Net.CutRegions)
		f.sparingly(parts[0], "clean answers", began, time.Second/2, func(r string) error { return f.answersNearest(r, parts[0]) })
		f.sparingly(parts[0], "a short report of check", began, 5*time.Second, func(r string) error { return f.reportsOnly(r, parts[1]) })
		began = f.between(parts, f.Net.MendRegions)
		f.sparingly(all, "the nearest answers", began, time.Second/2, func(r string) error { return f.answersNearest(r, all) })
		f.sparingly(all, "a quiet check", began, 5*time.Second, func(r string) error { return f.reportsOnly(r, nil) })
	}
}

// sparingly is [federation.everywhere] with a pause before each try, which would otherwise use up the replica's CPU.
func (f *federation) sparingly(regions []string, what string, began time.Time, pause time.Duration, holds func(region string) error) {
	f.Helper()
	f.everywhere(regions, what, began, func(region string) error {
		time.Sleep(pause)
		return holds(region)
	})
}

func (f *federation) limitCPU() {
	limit := *millicores
	if limit == 0 {
		limit = f.millicoresAtRest()
	}
	f.Logf("each replica gets %d millicores", limit)
	for _, r := range f.Replicas("") {
		group, err := cgroup.New(cgroup.Limits{MilliCPU: limit})
		f.Must(err)
		f.Cleanup(func() { f.Must(group.Remove()) })
		f.Must(group.Add(r.PID()))
	}
}

// millicoresAtRest measures the average of the replicas.
func (f *federation) millicoresAtRest() int {
	used := func() (total time.Duration) {
		for _, r := range f.Replicas("") {
			total += performance.CPUTime(f, r.PID())
		}
		return total
	}
	const period = 10 * time.Second
	before := used()
	time.Sleep(period)
	return int(1000*(used()-before)/period) / len(all)
}
