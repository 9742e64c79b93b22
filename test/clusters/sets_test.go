//go:build e2e && linux

package clusters

import (
	"context"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// formTimeout bounds how long a federation may take to form, with its images.
const formTimeout = 8 * time.Minute

// threeRegions returns the options of the clusters in which [federation.form] installs deploy/clusters. They are
// of the least convenient kind: their nodes have no pod CIDRs, and a second field manager edits their webhooks.
func threeRegions() controlplane.Options {
	managed := controlplane.Profile{PodCIDRs: controlplane.NoPodCIDRs, AdmissionsEnforcer: true}
	return controlplane.Options{
		Profiles:      map[string]controlplane.Profile{"us-west": managed, "eu-central": managed, "asia-east": managed},
		Clusters:      []string{"us-west", "eu-central", "asia-east"},
		LoadBalancers: true,
		Audit:         []string{"system:serviceaccounts:" + namespace},
	}
}

// shared is the federation of the tests that call need.
var shared struct {
	sync.Mutex
	started bool
	formed  bool
	f       *federation
}

// need returns the shared federation, which the first call forms. If the test fails, it logs the replicas' last lines.
func need(t *testing.T) *federation {
	t.Helper()
	shared.Lock()
	defer shared.Unlock()
	if !shared.started {
		shared.started = true
		ctx, cancel := context.WithTimeout(t.Context(), formTimeout)
		defer cancel()
		shared.f = open(ctx, t, threeRegions())
		if err := shared.f.form(ctx, usualCertificates); err != nil {
			t.Fatalf("form the federation: %v\n%s", err, shared.f.logs(25))
		}
		shared.formed = true
	}
	if !shared.formed {
		t.Fatal("the federation has not formed; see the first test that failed")
	}
	f := shared.f
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(f.logs(15))
		}
	})
	return f
}

// needWorld is need, for tests that make faults.
func needWorld(t *testing.T) *federation {
	t.Helper()
	requireWorld(t)
	return need(t)
}

// requireWorld skips the test on existing clusters.
func requireWorld(t *testing.T) {
	t.Helper()
	if *existingClusters != "" {
		t.Skip("takes faults and logs of the control plane, which clusters that exist do not have")
	}
}

// closeShared removes the shared federation, if there is one.
func closeShared() error {
	shared.Lock()
	defer shared.Unlock()
	f := shared.f
	if f == nil {
		return nil
	}
	shared.f = nil
	return f.close()
}

// maxClusters is how many clusters run at a time. Their tests mostly wait, so two cores are enough for these.
const maxClusters = 6

var clusterSlots = semaphore.NewWeighted(maxClusters)

// ownClusters starts empty clusters, and removes them after the test. Such tests belong to the release check. They run
// in parallel with each other, after those of the shared federation.
func ownClusters(t *testing.T, options controlplane.Options) *federation {
	t.Helper()
	suite.Full.Require(t)
	t.Parallel()
	must.OK(t, closeShared())
	slots := int64(len(options.Clusters))
	if *existingClusters != "" {
		if shared.started {
			t.Skip("requires empty clusters, and the shared federation has used the existing ones")
		}
		slots = maxClusters
	}
	must.OK(t, clusterSlots.Acquire(t.Context(), slots))
	t.Cleanup(func() { clusterSlots.Release(slots) })
	f := open(t.Context(), t, options)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(f.logs(40))
		}
		must.OK(t, f.close())
	})
	return f
}

// ownWorld is ownClusters, for tests that require the clusters of package controlplane. It skips them on existing ones.
func ownWorld(t *testing.T, options controlplane.Options) *federation {
	t.Helper()
	requireWorld(t)
	return ownClusters(t, options)
}

// The subtests of the following tests share their clusters, and each also runs alone.

// The test of the Pod fields rotates the root, and the last test removes federator.
func TestSidecarCluster(t *testing.T) {
	f, c := openSidecarCluster(t)
	runInTurn(t, f, c,
		turn{"MeshConformance", meshConformance},
		turn{"SidecarsKeepWhatPodFieldsMean", sidecarsKeepWhatPodFieldsMean},
		turn{"PodsLeaveThroughAnEgressGateway", podsLeaveThroughAnEgressGateway},
		turn{"SidecarSetupFromTheDaemonSetToRemoval", sidecarSetupFromTheDaemonSetToRemoval},
	)
}

// Each test installs federator. The first requires a cluster without the Gateway API, and removes federator again.
func TestIngressCluster(t *testing.T) {
	f := ownWorld(t, controlplane.Options{Clusters: []string{"us-west"}, LoadBalancers: true})
	runInTurn(t, f, f.clusters[0],
		turn{"IngressFromInstallationToRemoval", ingressFromInstallationToRemoval},
		turn{"GatewayConformance", gatewayConformance},
	)
}

// Neither test can use the shared federation. The conformance suite expects a pod behind each IP family of a Service,
// and pods have only IPv4. A new root would wait for the long-lived certificates that other tests leave.
func TestIPv4Federation(t *testing.T) {
	options := threeRegions()
	options.IPv4Only = true
	f := ownWorld(t, options)
	ctx, cancel := context.WithTimeout(t.Context(), formTimeout)
	defer cancel()
	must.OK(t, f.form(ctx, shortCertificates))
	t.Run("MCSConformance", func(t *testing.T) { mcsConformance(t, f) })
	t.Run("PodsCallWhileEveryKeyRotates", func(t *testing.T) { podsCallWhileEveryKeyRotates(t, f) })
}

// turn is a test that has a cluster to itself while it runs.
type turn struct {
	name string
	test func(*testing.T, *federation, *cluster)
}

// runInTurn runs tests one after another. Each starts when the namespaces that earlier ones deleted are gone.
func runInTurn(t *testing.T, f *federation, c *cluster, turns ...turn) {
	for _, next := range turns {
		t.Run(next.name, func(t *testing.T) {
			eventually(t, 3*time.Minute, "the deleted namespaces to be gone", c.noNamespaceTerminates)
			next.test(t, f, c)
		})
	}
}
