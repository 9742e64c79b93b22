//go:build e2e && linux

package clusters

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/test/suite"
	"github.com/federator/federator/internal/test/xdsserver"
	"github.com/federator/federator/internal/version"
	"github.com/federator/federator/test/controlplane"
)

// conformanceSample has a test or two of each kind of route and policy. Few of them need a Gateway of their own.
var conformanceSample = []string{
	"BackendTLSPolicy", "GRPCExactMethodMatching", "HTTPRouteHTTPSListener", "HTTPRouteInvalidReferenceGrant", "HTTPRouteMatching",
	"HTTPRouteBackendProtocolWebSocket", "ListenerSetDefaultNotAllowed", "TLSRouteSimpleSameNamespace",
}

func TestGatewayConformance(t *testing.T) {
	f, c := openIngressCluster(t, suite.ConformanceGateway)
	// Retries are not in the standard channel yet.
	ok(t, c.installGatewayAPI(t.Context(), "experimental"))
	flags := strings.Fields(os.Getenv("FEDERATOR_CONFORMANCE_FLAGS"))
	if len(flags) == 0 {
		report, err := filepath.Abs(root + "/test/conformance/gateway/report.yaml")
		ok(t, err)
		flags = []string{"-report-output", report}
	}
	f.runGatewaySuite(t, c, append(flags, "-test.v")...)
}

func TestASampleOfTheGatewayConformanceSuite(t *testing.T) {
	f := needWorld(t)
	if xdsserver.Envoy() == "" {
		t.Skip(xdsserver.NoEnvoy)
	}
	c := f.cluster("us-west")
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		for _, name := range []string{"infra", "app-backend", "web-backend"} {
			_ = c.Core.CoreV1().Namespaces().Delete(ctx, "gateway-conformance-"+name, metav1.DeleteOptions{}) // the suite may not have got that far
		}
	})
	f.runGatewaySuite(t, c, "-only", strings.Join(conformanceSample, ","))
}

// runGatewaySuite builds the suite and the images of its pods, and runs it on a cluster that has ingress.
func (f *federation) runGatewaySuite(t *testing.T, c *cluster, flags ...string) {
	// The programs stay in the user's cache, where Go links them again only if they are out of date.
	cache, err := os.UserCacheDir()
	ok(t, err)
	module, programs := root+"/test/conformance", filepath.Join(cache, "federator", "conformance-gateway")
	goIn(t, module, "test", "-trimpath", "-c", "-o", programs+"/suite", "./gateway")
	goIn(t, module, "build", "-trimpath", "-o", programs+"/", "tool")
	const echo = "registry.k8s.io/gateway-api/echo-basic:"
	for _, image := range []controlplane.Image{
		{Names: []string{echo + "v1.5.1", echo + "v1.6.0-dev.2", echo + "v1.6.0-dev.3"}, Program: programs + "/echo-basic", User: "65532:65532"},
		{Names: []string{"registry.k8s.io/coredns/coredns:v1.12.2"}, Program: f.world.Program("coredns")},
	} {
		tar := filepath.Join(t.TempDir(), "image.tar")
		ok(t, controlplane.WriteImage(tar, image))
		ok(t, c.real.Load(t.Context(), tar))
	}
	c.useSmallGateways(t)

	usable := c.real.StaticBalancerAddress()
	cmd := exec.CommandContext(t.Context(), programs+"/suite", append([]string{
		"-organization", "federator", "-project", "federator", "-version", "v" + version.Release,
		"-url", "https://github.com/federator/federator", "-contact", "https://github.com/federator/federator/issues",
		"-usable-address", usable.String(), "-unusable-address", c.real.NodeAddress().String(),
		"-cleanup-base-resources=false", "-test.parallel", "4",
	}, flags...)...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+c.real.Kubeconfig)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // after a timeout too
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		t.Fatalf("the suite: %v\n%s", err, space{t, c, "gateway-conformance-infra"}.diagnosis(t.Context()))
	}
}
