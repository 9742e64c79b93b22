//go:build e2e

package traffic

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/performance"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/suite"
)

// TestCostOfCapacity measures what capacities add to the CPU time and the output of each replica. There are 10,000 services
// in three regions. Clients in three zones of each region report about 100 requests a second to each of 1,000 of them.
func TestCostOfCapacity(t *testing.T) {
	suite.Full.Require(t)
	const services, called = 10_000, 1000
	f := fleet.New(t, fleet.Program(t))
	for r, region := range regions {
		var file strings.Builder
		file.WriteString("services:\n")
		for i := range services {
			fmt.Fprintf(&file, "  - name: cost/s%d\n    ports: [{name: http, port: %d}]\n    endpoints:\n", i, servicePort)
			for zone := range 3 {
				fmt.Fprintf(&file, "      - {address: 10.%d.%d.%d, zone: z%d}\n", 3*r+zone, i/250, i%250+1, zone)
			}
		}
		f.Serve(region, file.String())
	}
	f.Grow(1, regions...)
	first := f.Replicas("west")[0]
	f.Join(first, "west", "west-1")
	f.Join(first, "west", "west-2")
	f.Voters("west")
	s := &scenario{T: t, namespace: "cost", federation: f, local: f}
	apply := func(fields string) {
		var policies strings.Builder
		for i := range called {
			policies.WriteString(resolutionPolicyYAML(fmt.Sprint("s", i), fields))
		}
		s.apply("west", policies.String())
	}
	apply("overprovisioningPercent: 140")
	for _, region := range regions {
		replicas := f.Replicas(region)
		for zone := range 3 {
			reportSteadily(t, replicas[zone%len(replicas)], fmt.Sprint("z", zone), called)
		}
	}
	before := measureReplicas(t, f)
	apply("capacity: {requestsPerEndpoint: 200}")
	s.awaitOutput("south", `demand is (8[5-9]\d|9\d\d|1[01]\d\d) requests/s`, "resolve", fmt.Sprint("cost/s", called-1))
	for i, after := range measureReplicas(t, f) {
		t.Logf("%s: %.2f %% of a core instead of %.2f %%, and writes %.1f kB/s instead of %.1f",
			f.Replicas("")[i], after.percent, before[i].percent, after.kilobytes, before[i].kilobytes)
	}
}

// usage is for one second.
type usage struct{ percent, kilobytes float64 }

// measureReplicas takes two minutes, which is how often an idle Go program collects garbage.
func measureReplicas(t *testing.T, f *fleet.Fleet) []usage {
	const window = 2 * time.Minute
	time.Sleep(20 * time.Second) // the work of the setup is not part of the case
	used := make([]usage, len(f.Replicas("")))
	add := func(sign float64) {
		for i, r := range f.Replicas("") {
			stats, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", r.PID()))
			if err != nil {
				t.Fatal(err)
			}
			used[i].percent += sign * 100 * performance.CPUTime(t, r.PID()).Seconds() / window.Seconds()
			used[i].kilobytes += sign * sumOfMetric(string(stats), "wchar: ") / 1000 / window.Seconds()
		}
	}
	add(-1)
	time.Sleep(window)
	add(1)
	return used
}

// reportSteadily sends the load reports of one zone's clients, with the noise of random arrivals.
func reportSteadily(t *testing.T, replica *fleet.Replica, zone string, services int) {
	const period, requests = 2500 * time.Millisecond, 250
	node := &corev3.Node{Id: zone, Locality: &corev3.Locality{Region: replica.Region, Zone: zone}}
	stream, _ := openReports(t, replica, workloadTLS(t, replica, "cost/"+zone), node)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for next := time.Now().Add(period); wait.For(t.Context(), time.Until(next)); next = next.Add(period) {
			report := &lrsv3.LoadStatsRequest{}
			for i := range services {
				report.ClusterStats = append(report.ClusterStats, &endpointv3.ClusterStats{
					ClusterName: fmt.Sprintf("s%d.cost:%d", i, servicePort), LoadReportInterval: durationpb.New(period),
					UpstreamLocalityStats: []*endpointv3.UpstreamLocalityStats{{
						Locality:                &corev3.Locality{Region: replica.Region, Zone: zone, SubZone: replica.Cluster},
						TotalSuccessfulRequests: uint64(requests + rand.NormFloat64()*math.Sqrt(requests)),
					}},
				})
			}
			if stream.Send(report) != nil {
				return
			}
		}
	})
}
