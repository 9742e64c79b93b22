//go:build e2e

package performance

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/requests"
)

func TestPerformanceRegionLoss(t *testing.T) {
	result.Require(t)
	const service = "shop/checkout"
	f := NewFleet(t)
	first, second := f.Endpoints(2), f.Endpoints(2)
	f.Serve("east", fleet.ServicesFile(service, first...))
	f.Serve("south", fleet.ServicesFile(service, second...))
	f.Grow(3, "west", "east", "south")
	policy := f.Write("policy.yaml", requests.PolicyDocument("default", "{regionOrder: [east, south], ramp: 0s}"))
	f.Replicas("west")[0].CLI("apply", "-f", policy).OK(t)
	await := func(endpoints []*fleet.Endpoint) {
		for _, r := range f.Replicas("west") {
			f.Until(time.Minute, "west to change its answer", func() error {
				return r.Answers(fleet.ServiceName(service), fleet.Addresses(endpoints)...)
			})
		}
	}
	// West also uses a region whose replicas it has not yet seen return, as long as its endpoints answer probes.
	awaitReachable := func() {
		for _, r := range f.Replicas("west") {
			f.Until(time.Minute, "east to be reachable", func() error {
				east, err := r.RegionStatus("east")
				if err == nil && east.GetReach() != "reachable" {
					err = fmt.Errorf("it is %s", east.GetReach())
				}
				return err
			})
		}
	}
	signal := func(s syscall.Signal) {
		for _, r := range f.Replicas("east") {
			if err := syscall.Kill(r.PID(), s); err != nil {
				t.Fatal(err)
			}
		}
	}
	// A paused replica is silent, and its host still accepts connections.
	lose := func(crash bool) time.Duration {
		awaitReachable()
		await(first)
		began := time.Now()
		signal(syscall.SIGSTOP)
		for _, r := range f.Replicas("east") {
			if crash {
				r.Kill()
			}
		}
		for _, e := range first {
			e.Kill()
		}
		await(second)
		took := time.Since(began)
		if err := errors.Join(first[0].Revive(), first[1].Revive()); err != nil {
			t.Fatal(err)
		}
		for _, r := range f.Replicas("east") {
			if crash {
				r.Start()
			}
		}
		signal(syscall.SIGCONT)
		f.Voters("east")
		return took
	}
	var crashed, silent []time.Duration
	for range result.Size(11, 1) {
		crashed = append(crashed, lose(true))
		silent = append(silent, lose(false))
	}
	for _, row := range []struct {
		what string
		of   func([]time.Duration) time.Duration
	}{
		{"A region whose hosts refuse connections leaves the DNS answers of another region", result.Median[time.Duration]},
		{"The same, worst of 11", slices.Max[[]time.Duration]},
	} {
		result.Record(t, result.Row{
			Table:        "changes",
			What:         row.what,
			Unit:         result.Seconds,
			Value:        row.of(crashed).Seconds(),
			Baseline:     row.of(silent).Seconds(),
			BaselineName: "silent replicas",
		})
	}
}
