// Package mesh runs the mesh tests of the Gateway API's conformance suite on the cluster of KUBECONFIG, which must have
// federator with sidecars. The suite's own flags apply, such as -run-test and -report-output.
package mesh

import (
	"os"
	"sync/atomic"
	"testing"

	"sigs.k8s.io/gateway-api/conformance"
	"sigs.k8s.io/gateway-api/conformance/utils/suite"
	"sigs.k8s.io/gateway-api/pkg/features"
)

// meshTests is the number of mesh tests in this release of the suite. Its two profiles count only 15 of them.
const meshTests = 23

func TestMeshConformance(t *testing.T) {
	if os.Getenv("KUBECONFIG") == "" {
		t.Skip("run make e2e SUITE=clusters FULL=1 RUN=TestSidecarCluster/MeshConformance")
	}
	options := conformance.DefaultOptions(t)
	options.NamespaceLabels = map[string]string{"federator.dev/inject": "enabled"}
	options.ConformanceProfiles = []suite.ConformanceProfileName{suite.MeshHTTPConformanceProfileName, suite.MeshGRPCConformanceProfileName}
	options.SupportedFeatures = append(features.SetsToNamesSet(features.MeshCoreFeatures, features.MeshExtendedFeatures).UnsortedList(),
		features.SupportHTTPRoute,
		features.SupportGRPCRoute,
		features.SupportHTTPRouteResponseHeaderModification,
		features.SupportHTTPRouteParentRefPort,
		features.SupportHTTPRoute303RedirectStatusCode,
		features.SupportHTTPRoute307RedirectStatusCode,
		features.SupportHTTPRoute308RedirectStatusCode,
	)
	var passed atomic.Int32
	options.Hook = func(t *testing.T, _ suite.ConformanceTest, _ *suite.ConformanceTestSuite) {
		if !t.Skipped() && !t.Failed() {
			passed.Add(1)
		}
	}
	t.Cleanup(func() { // after the parallel tests
		t.Logf("%d of %d mesh tests passed", passed.Load(), meshTests)
		if passed.Load() != meshTests && options.RunTest == "" {
			t.Fail()
		}
	})
	conformance.RunConformanceWithOptions(t, options)
}
