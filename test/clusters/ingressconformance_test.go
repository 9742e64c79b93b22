//go:build e2e && linux

package clusters

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/federator/federator/internal/version"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// conformanceSample has a test or two of each kind of route and policy. Few of them need a Gateway of their own.
var conformanceSample = []string{
	"BackendTLSPolicy", "GRPCExactMethodMatching", "HTTPRouteHTTPSListener", "HTTPRouteInvalidReferenceGrant", "HTTPRouteMatching",
	"HTTPRouteBackendProtocolWebSocket", "ListenerSetDefaultNotAllowed", "TLSRouteSimpleSameNamespace",
}

func gatewayConformance(t *testing.T, f *federation, c *cluster) {
	// Retries are not in the standard channel yet.
	must.OK(t, c.installGatewayAPI(t.Context(), "experimental"))
	f.installIngress(t, c)
	flags := strings.Fields(*conformanceFlags)
	if len(flags) == 0 {
		report, err := filepath.Abs(root + "/test/conformance/gateway/report.yaml")
		must.OK(t, err)
		flags = []string{"-report-output", report}
	}
	f.runGatewaySuite(t, c, append(flags, "-test.v")...)
}

func TestASampleOfTheGatewayConformanceSuite(t *testing.T) {
	suite.Full.Require(t)
	f := needWorld(t)
	c := f.cluster("us-west")
	c.deleteAfter(t, "gateway-conformance-infra", "gateway-conformance-app-backend", "gateway-conformance-web-backend")
	f.runGatewaySuite(t, c, "-only", strings.Join(conformanceSample, ","))
}

// runGatewaySuite builds the suite and the images of its pods, and runs it on a cluster that has ingress.
func (f *federation) runGatewaySuite(t *testing.T, c *cluster, flags ...string) {
	// The programs stay in the user's cache, where Go links them again only if they are out of date.
	cache, err := os.UserCacheDir()
	must.OK(t, err)
	module, programs := root+"/test/conformance", filepath.Join(cache, "federator", "conformance-gateway")
	goIn(t, module, "test", "-trimpath", "-c", "-o", programs+"/suite", "./gateway")
	goIn(t, module, "build", "-trimpath", "-o", programs+"/", "tool")
	const echo = "registry.k8s.io/gateway-api/conformance/echo-basic:"
	for _, image := range []controlplane.Image{
		{Names: []string{echo + "v0.1.0", echo + "v0.2.0"}, Program: programs + "/echo-basic", User: "65532:65532"},
		{Names: []string{"registry.k8s.io/coredns/coredns:v1.12.2"}, Program: f.world.Program("coredns")},
	} {
		tar := filepath.Join(t.TempDir(), "image.tar")
		must.OK(t, controlplane.WriteImage(tar, image))
		must.OK(t, c.real.Load(t.Context(), tar))
	}
	c.useSmallGateways(t)

	usable := c.real.StaticBalancerAddress()
	cmd := exec.CommandContext(t.Context(), programs+"/suite", append([]string{
		"-organization", "federator", "-project", "federator", "-version", "v" + version.Release,
		"-url", "https://github.com/federator/federator", "-contact", "https://github.com/federator/federator/issues",
		"-usable-address", usable.String(), "-unusable-address", c.real.NodeAddress().String(),
		"-cleanup-base-resources=false", "-test.parallel", "4",
	}, flags...)...)
	if err := runSuite(cmd, c.real.Kubeconfig); err != nil {
		t.Fatalf("the suite: %v\n%s", err, space{t, c, "gateway-conformance-infra"}.diagnosis(t.Context()))
	}
}
