//go:build e2e && linux

package kube_test

import (
	"slices"
	"testing"
	"time"

	discoveryv1 "k8s.io/api/discovery/v1"
	apiwatch "k8s.io/apimachinery/pkg/watch"

	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/must"
)

const (
	timedChanges = 200
	// lostFlip is how long a health change may take before it counts as lost.
	lostFlip = time.Minute
)

// TestPerformanceKubernetesHealth measures how soon another cluster's import follows a pod.
//
// A readiness change passes through two agents and two API servers on one machine, so add the network latency between your
// regions.
func TestPerformanceKubernetesHealth(t *testing.T) {
	result.Require(t)
	took := timeHealthChanges(t, result.Size(timedChanges, 4))
	slices.Sort(took)
	const what = "One Kubernetes readiness change until another cluster's EndpointSlice shows it"
	result.Record(t, result.Row{Table: "changes", What: what, Unit: result.Seconds, Value: result.Median(took).Seconds()})
	result.Record(t, result.Row{Table: "changes", What: "The same, 99th percentile", Unit: result.Seconds, Value: took[len(took)*99/100].Seconds()})
}

// timeHealthChanges changes the readiness of an endpoint n times, and returns how long each
// change took to reach the import in another cluster.
func timeHealthChanges(t *testing.T, n int) []time.Duration {
	s := startTestbed(t, map[string]int{"us-west": 1, "eu-central": 1}, "us-west", "eu-central")
	s.export("us-west", "checkout", "10.0.0.1", "10.0.0.2", "10.0.0.3")
	s.imported("eu-central", "checkout", "us-west-1")
	s.lists(soon, "eu-central", "checkout", "us-west-1 10.0.0.1", "us-west-1 10.0.0.2", "us-west-1 10.0.0.3")
	seen, err := mirrorOf(t, s.world.Cluster("eu-central")).changes()
	must.OK(t, err)
	var took []time.Duration
	for i := range n {
		address := "10.0.0.2"
		if i%2 == 0 {
			address += "!"
		}
		begun := time.Now()
		s.serve("us-west", "checkout", "10.0.0.1", address, "10.0.0.3")
		if !turned(seen, "10.0.0.2", i%2 == 1, lostFlip) {
			t.Fatalf("flip %d did not arrive within %v", i+1, lostFlip)
		}
		took = append(took, time.Since(begun))
	}
	return took
}

// turned waits until an address is listed with that readiness.
func turned(events <-chan apiwatch.Event, address string, ready bool, within time.Duration) bool {
	deadline := time.After(within)
	for {
		select {
		case <-deadline:
			return false
		case e, ok := <-events:
			if !ok {
				return false
			}
			one, ok := e.Object.(*discoveryv1.EndpointSlice)
			if !ok || e.Type == apiwatch.Deleted {
				continue
			}
			for _, x := range one.Endpoints {
				if x.Addresses[0] == address && *x.Conditions.Ready == ready {
					return true
				}
			}
		}
	}
}
