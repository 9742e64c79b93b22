//go:build e2e && linux

package clusters

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/version"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

// echoImage is the name under which the conformance suite's manifests expect Istio's test application.
const echoImage = "registry.k8s.io/gateway-api/conformance/echo-advanced:v0.1.0"

func meshConformance(t *testing.T, f *federation, c *cluster) {
	requireWorld(t)
	dir := t.TempDir()
	goIn(t, root+"/test/conformance/mesh", "test", "-c", "-o", dir+"/suite")
	f.loadImage(t, buildEcho(t))
	c.deleteAfter(t, "gateway-conformance-mesh", "gateway-conformance-mesh-consumer")
	crds := filepath.Join(moduleDir(t, root+"/test/conformance", "sigs.k8s.io/gateway-api"), "config/crd/standard")
	for _, kind := range []string{"httproutes", "grpcroutes", "referencegrants"} {
		_, err := f.world.Kubectl(t.Context(), c.name, "apply", "--server-side", "-f", crds+"/gateway.networking.k8s.io_"+kind+".yaml")
		must.OK(t, err)
	}
	c.injectedSpace(t, "webhook-is-ready")

	cmd := exec.CommandContext(t.Context(), dir+"/suite", append([]string{
		"-test.v", "-report-output", dir + "/report.yaml", "-organization", "federator", "-project", "federator",
		"-url", "https://github.com/federator/federator", "-contact", "https://github.com/federator/federator/issues",
		"-version", "v" + version.Release, "-cleanup-base-resources=false",
	}, strings.Fields(*conformanceFlags)...)...)
	if err := runSuite(cmd, f.kubeconfig); err != nil {
		t.Fatalf("the suite: %v\n%s", err, space{t, c, "gateway-conformance-mesh"}.diagnosis(t.Context()))
	}
	if *conformanceFlags == "" {
		report, err := os.ReadFile(dir + "/report.yaml")
		must.OK(t, err)
		must.OK(t, os.WriteFile(root+"/test/conformance/mesh/report.yaml", report, 0o644))
	}
}

// runSuite runs a conformance suite. It prints the output in one piece, because other tests run in parallel.
func runSuite(cmd *exec.Cmd, kubeconfig string) error {
	cmd.Env = append(os.Environ(), "KUBECONFIG="+kubeconfig)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // after a timeout too
	out, err := cmd.CombinedOutput()
	fmt.Printf("%s", out)
	return err
}

// deleteAfter deletes the namespaces of a conformance suite after the test.
func (c *cluster) deleteAfter(t *testing.T, namespaces ...string) {
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		for _, name := range namespaces {
			_ = c.Core.CoreV1().Namespaces().Delete(ctx, name, metav1.DeleteOptions{}) // the suite may not have got that far
		}
	})
}

// buildEcho returns the image of the suite's pods. Its programs stay in the user's cache, where Go rebuilds them only
// if they are out of date.
func buildEcho(t *testing.T) controlplane.Image {
	cache, err := os.UserCacheDir()
	must.OK(t, err)
	module, files := root+"/test/conformance/echo", filepath.Join(cache, "federator", "conformance-echo")
	programs := files + "/usr/local/bin/"
	must.OK(t, os.MkdirAll(programs, 0o755))
	goIn(t, module, "build", "-trimpath", "-o", programs, "tool")
	certificates := filepath.Join(moduleDir(t, module, "istio.io/istio"), "tests/testdata/certs/dns")
	for name, source := range map[string]string{"cert.crt": "cert-chain.pem", "cert.key": "key.pem"} {
		content, err := os.ReadFile(filepath.Join(certificates, source))
		must.OK(t, err)
		must.OK(t, os.WriteFile(filepath.Join(files, name), content, 0o644))
	}
	return controlplane.Image{Names: []string{echoImage}, Program: programs + "server", Root: files, User: "1338"}
}

func moduleDir(t *testing.T, dir, module string) string {
	return strings.TrimSpace(goIn(t, dir, "list", "-m", "-f", "{{.Dir}}", module))
}

// goIn runs the go command in a directory, and returns its output. Its priority is low, so that the compiler does not
// starve the API servers of other tests.
func goIn(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "nice", append([]string{"go"}, args...)...)
	cmd.Dir = dir
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	must.OK(t, err)
	return string(out)
}
