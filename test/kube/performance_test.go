//go:build e2e && linux

package kube_test

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/test/performance"
	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// TestPerformanceKubernetesEdit measures the time from the update of one EndpointSlice until the
// agent's DNS answers with its new addresses. The large measurement does not wait for the agent to
// write the imports of all services, so it includes that load.
func TestPerformanceKubernetesEdit(t *testing.T) {
	result.Require(t)
	if os.Geteuid() != 0 {
		t.Skip("real Kubernetes needs root")
	}
	const region = "us-west"
	s := startTestbed(t, map[string]int{region: 1}, region)
	small, large := crowd{services: 10}, crowd{services: result.Size(3000, 30)}

	must.OK(t, small.export(s.world.Cluster(region)))
	s.awaitCrowd(region, small, 0)
	for i := range small.services {
		s.imported(region, small.name(i), region+"-1") // so that the baseline is that of an idle agent
	}
	baseline := s.medianEdit(region, small, 1)

	agent := s.Replicas(region)[0]
	agent.Stop() // its writes would double the time that creating the services takes
	must.OK(t, large.exportFrom(s.world.Cluster(region), small.services))
	agent.Start("--config", s.config[region])
	agent.Ready()
	s.awaitCrowd(region, large, small.services)
	result.Record(t, result.Row{
		Table: "changes", What: "One EndpointSlice edit until DNS answers, among " + result.Thousands(large.services*perService) + " endpoints",
		Unit: result.Seconds, Value: s.medianEdit(region, large, 2).Seconds(),
		Baseline: baseline.Seconds(), BaselineName: "100 endpoints", MaxRatio: 5,
	})
}

// awaitCrowd waits until DNS answers for the services from first on.
func (s *testbed) awaitCrowd(region string, c crowd, first int) {
	for i := first; i < c.services; i++ {
		s.awaitAddresses(region, c.name(i), c.endpoints(i))
	}
}

// medianEdit gives services new addresses, one after another. Each series needs its own number.
func (s *testbed) medianEdit(region string, c crowd, series byte) time.Duration {
	const edits = 15
	var took []time.Duration
	for n := range edits {
		i := n * 7919 % c.services // 7919 is a prime
		edited, addresses := c.slice(i), make([]string, perService)
		for j := range edited.Endpoints {
			addresses[j] = netip.AddrFrom4([4]byte{10, series, byte(n), byte(j + 1)}).String()
			edited.Endpoints[j].Addresses = []string{addresses[j]}
		}
		began := time.Now()
		_, err := s.world.Cluster(region).Clients.Core.DiscoveryV1().EndpointSlices(shop).Update(s.Context(), edited, metav1.UpdateOptions{})
		must.OK(s, err)
		took = append(took, s.awaitAddresses(region, c.name(i), addresses).Sub(began))
	}
	return result.Median(took)
}

// awaitAddresses returns when DNS first answers a client outside the cluster with only these addresses.
func (s *testbed) awaitAddresses(region, name string, want []string) time.Time {
	return performance.Poll(s.Fleet, "DNS to answer for "+name, func() error {
		got, err := s.Replicas(region)[0].Lookup(fleet.ServiceName(shop + "/" + name))
		if err == nil && (len(got) == 0 || slices.ContainsFunc(got, func(a string) bool { return !slices.Contains(want, a) })) {
			err = fmt.Errorf("got %v, want some of %v", got, want)
		}
		return err
	})
}
