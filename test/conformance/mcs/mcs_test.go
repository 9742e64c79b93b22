// Package mcs runs the conformance suite of the Multi-Cluster Services API on the clusters of KUBECONFIG, which must be one
// federation. The suite's own flags apply, such as -contexts and -ginkgo.focus. It writes report.yaml and report.html into
// the current directory.
package mcs

import (
	"os"
	"testing"

	"sigs.k8s.io/mcs-api/conformance"
)

func TestMCSConformance(t *testing.T) {
	if os.Getenv("KUBECONFIG") == "" {
		t.Skip("run make e2e SUITE=clusters FULL=1 RUN=TestIPv4Federation/MCSConformance")
	}
	conformance.TestConformance(t)
}
