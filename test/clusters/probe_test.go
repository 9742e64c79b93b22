//go:build e2e && linux

package clusters

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// probeCommand returns "check --probe" for the first two clusters. Its exit code is 3 for any warning of the
// federation, so the tests read its output.
func probeCommand(t *testing.T, f *federation, flags ...string) *exec.Cmd {
	args := []string{"check", "--probe", "--kubeconfig", f.kubeconfig, "--context", f.clusters[0].context, "--context", f.clusters[1].context}
	return exec.CommandContext(t.Context(), f.binary, append(args, flags...)...)
}

// probeIsGone returns an error while a cluster has the namespace of a probe.
func (f *federation) probeIsGone(ctx context.Context) error {
	return f.each(ctx, func(ctx context.Context, c *cluster) error {
		list, err := c.Core.CoreV1().Namespaces().List(ctx, metav1.ListOptions{LabelSelector: "federator.dev/probe"})
		if err == nil && len(list.Items) > 0 {
			err = fmt.Errorf("%s has the namespace %s", c.name, list.Items[0].Name)
		}
		return err
	})
}

func TestProbeCallsEveryClusterWithMTLSAndLeavesNothing(t *testing.T) {
	f := needWorld(t) // whose nodes have the image of Envoy
	out, _ := probeCommand(t, f, "--probe-timeout", "3m").CombinedOutput()
	t.Logf("%s", out)
	both := f.clusters[0].context + ", " + f.clusters[1].context
	if !strings.Contains(string(out), "ok in "+both+": calls between injected pods use mTLS") || strings.Contains(string(out), "(probe") {
		t.Error("the probe has not passed")
	}
	must.OK(t, f.probeIsGone(t.Context()))
}

func TestProbeNamesTheStepThatFails(t *testing.T) {
	suite.Full.Require(t)
	f := need(t)
	broken := f.clusters[1]
	_, err := f.federator(t.Context(), "dns", "delete", "--yes", "--context", broken.context)
	must.OK(t, err)
	t.Cleanup(func() {
		_, err := f.federator(context.Background(), "dns", "install", "--yes", "--context", broken.context)
		must.OK(t, err)
	})
	out, err := probeCommand(t, f, "--probe-timeout", "30s").CombinedOutput()
	t.Logf("%s", out)
	want := "ERROR: context " + broken.context + " (probe)\n  expected:  the cluster's DNS resolves"
	if err == nil || !strings.Contains(string(out), want) || strings.Count(string(out), "(probe") != 1 {
		t.Errorf("got %v, want one problem of the probe: %s", err, want)
	}
	must.OK(t, f.probeIsGone(t.Context()))
}

func TestProbeFailsIfSomeConnectionsAreRefused(t *testing.T) {
	suite.Full.Require(t)
	f := needWorld(t)
	from, to := f.clusters[0], f.clusters[1]
	must.OK(t, to.real.Filter(fmt.Sprintf("ip saddr %s tcp dport 8080 ct state new numgen inc mod 4 != 0 reject with tcp reset", from.real.Pods())))
	t.Cleanup(func() { must.OK(t, to.real.Filter()) })
	out, err := probeCommand(t, f).CombinedOutput()
	t.Logf("%s", out)
	want := "ERROR: context " + from.context + " (probe)\n  expected:  the pod calls the Service of every cluster"
	if err == nil || !strings.Contains(string(out), want) || !strings.Contains(string(out), "attempts failed") {
		t.Errorf("got %v, want a problem that counts the failed attempts: %s", err, want)
	}
	must.OK(t, f.probeIsGone(t.Context()))
}

func TestProbeLeavesNothingWhenItIsStopped(t *testing.T) {
	suite.Full.Require(t)
	f := need(t)
	for _, signal := range []os.Signal{os.Interrupt, os.Kill} {
		name := "probe-" + signal.String()
		cmd := probeCommand(t, f, "--probe-namespace", name, "--probe-timeout", "20s") // its pods live for 160 s
		must.OK(t, cmd.Start())
		for _, c := range f.clusters[:2] {
			eventually(t, time.Minute, "the probe's pod", func(ctx context.Context) error {
				pod, err := c.Core.CoreV1().Pods(name).Get(ctx, "plain", metav1.GetOptions{})
				if err == nil && !laptop.Ready(pod) {
					err = fmt.Errorf("it is %s", stateOf(pod))
				}
				return err
			})
		}
		must.OK(t, cmd.Process.Signal(signal))
		if err := cmd.Wait(); err == nil {
			t.Errorf("the probe succeeded after the signal %s", signal)
		}
		within := map[os.Signal]time.Duration{os.Interrupt: 90 * time.Second, os.Kill: 5 * time.Minute}[signal]
		eventually(t, within, "the namespace to be deleted after the signal "+signal.String(), f.probeIsGone)
	}
}
