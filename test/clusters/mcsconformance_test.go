//go:build e2e && linux

package clusters

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/federator/federator/internal/version"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

// mcsImage stands in for both images of the suite's pods, whose scripts use socat, nc, nslookup, grep and awk.
var mcsImage = controlplane.DebianImage{
	Names:    []string{"docker.io/alpine/socat:1.7.4.4", "docker.io/nicolaka/netshoot:v0.15"},
	Program:  "usr/bin/env", // one pod has its command in its arguments
	Packages: []string{"socat", "netcat-openbsd", "bind9-dnsutils", "grep", "mawk"},
	Links:    map[string]string{"usr/bin/nc": "/bin/nc.openbsd", "usr/bin/awk": "mawk"},
}

func mcsConformance(t *testing.T, f *federation) {
	dir := t.TempDir()
	const module = root + "/test/conformance/mcs"
	goIn(t, module, "test", "-trimpath", "-c", "-o", dir+"/suite")
	must.OK(t, controlplane.WriteDebianImage(t.Context(), dir+"/image.tar", mcsImage))
	must.OK(t, f.each(t.Context(), func(ctx context.Context, c *cluster) error { return c.real.Load(ctx, dir+"/image.tar") }))

	flags := strings.Fields(*conformanceFlags)
	cmd := exec.CommandContext(t.Context(), dir+"/suite", append([]string{
		"-test.v", "-ginkgo.v", "-ginkgo.no-color", "-contexts", f.clusters[0].context + "," + f.clusters[1].context,
		"-organization", "federator", "-project", "federator", "-version", "v" + version.Release,
		"-url", "https://github.com/federator/federator",
	}, flags...)...)
	cmd.Dir = dir
	if err := runSuite(cmd, f.kubeconfig); err != nil {
		t.Fatalf("the suite: %v", err)
	}
	if len(flags) == 0 {
		report, err := os.ReadFile(dir + "/report.yaml")
		must.OK(t, err)
		must.OK(t, os.WriteFile(module+"/report.yaml", report, 0o644))
	}
}
