//go:build e2e && linux

package clusters

import (
	"context"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/internal/test/parallel"
	"github.com/federator/federator/internal/test/suite"
	"github.com/federator/federator/test/controlplane"
)

// kubeconfigVariable names a kubeconfig of clusters to run on.
const kubeconfigVariable = "FEDERATOR_CLUSTERS_KUBECONFIG"

// ownClusters are the suites whose tests create their own clusters. The shared federation is not formed for them.
var ownClusters = []suite.Name{
	suite.CNI, suite.ConformanceGateway, suite.ConformanceMesh, suite.Expose, suite.Helm,
	suite.Ingress, suite.Networks, suite.Programs, suite.Sidecars,
}

// formTimeout bounds how long the federation may take to form, with its image.
const formTimeout = 8 * time.Minute

// shared is the federation of all tests; nil if none is meant to run. TestMain sets it
// before the first of them.
var shared *federation

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) (code int) {
	if slices.ContainsFunc(ownClusters, suite.Name.Selected) {
		return m.Run()
	}
	parallel.Limit(8)
	ctx, cancel := context.WithTimeout(context.Background(), formTimeout)
	defer cancel()
	f, err := openWith(ctx, controlplane.Options{
		Clusters: []string{"us-west", "eu-central", "asia-east"}, LoadBalancers: true, Audit: []string{"system:serviceaccounts:" + namespace},
		IPv4Only: suite.ConformanceMCS.Selected(), // that suite expects a pod behind each family of a Service
	})
	if err == nil {
		defer func() {
			if err := f.close(); err != nil {
				fmt.Fprintln(os.Stderr, "remove the clusters:", err)
				code = 1
			}
		}()
		err = f.form(ctx)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		if f != nil {
			fmt.Fprintln(os.Stderr, f.logs(25))
		}
		return 1
	}
	shared = f
	return m.Run()
}

// need returns the federation, and shows what its replicas said last if the test
// failed.
func need(t *testing.T) *federation {
	t.Helper()
	if shared == nil {
		t.Skip("the selected suite has clusters of its own")
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(shared.logs(15))
		}
	})
	return shared
}

// needWorld is need, for tests that make faults.
func needWorld(t *testing.T) *federation {
	t.Helper()
	f := need(t)
	if f.world == nil {
		t.Skip("takes faults and logs of the control plane, which clusters that exist do not have")
	}
	return f
}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually waits for something, for at most so long, and logs the wait if it was one.
func eventually(t *testing.T, within time.Duration, what string, try func(context.Context) error) {
	t.Helper()
	began, last := time.Now(), error(nil)
	ok(t, controlplane.Until(t.Context(), within, what, func(ctx context.Context) error {
		err := try(ctx)
		if err != nil {
			last = err
		}
		return err
	}))
	if took := time.Since(began); took > time.Second {
		t.Logf("%s took %s; before: %.300v", what, took.Round(100*time.Millisecond), last)
	}
}
