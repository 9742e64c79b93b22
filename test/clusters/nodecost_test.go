//go:build e2e && linux

package clusters

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

// The figures that the test logs are its result. All pods are exported, which is the most work for the daemon.
func TestNodeDaemonAtRest(t *testing.T) {
	const pods = 110
	f := ownWorld(t, controlplane.Options{Clusters: []string{"home"}})
	home := f.clusters[0]
	s := newShop(t, f, "rest")
	f.loadProgram(t)
	s.succeeds("runs as region",
		"install --context home --replicas 1 --node-daemon --trust-domain "+trustDomain+" --recovery-key-file "+f.dir+"/recovery.key")
	spec := controlplane.WorkloadSpec()
	spec.Containers[0].ReadinessProbe.PeriodSeconds = 10 // the default of Kubernetes
	s.runSpec(home, "web", pods, spec)
	s.export(home, "web")
	eventually(t, 10*time.Minute, "the pods", func(ctx context.Context) error {
		_, err := f.world.Kubectl(ctx, "home", "rollout", "status", "-n", "rest", "deployment/web-home", "--timeout", "1m")
		return err
	})
	wait.For(t.Context(), 30*time.Second) // the daemon begins to watch the last pods
	home.logDaemonCost(t, fmt.Sprint(pods, " pods"))

	for _, name := range []string{"flood", "second-flood"} {
		s.deployCaller(home, name, []string{"/program", "flood", s.address(home, "web") + ":80"})
	}
	eventually(t, 4*time.Minute, "a full conntrack table", func(ctx context.Context) error {
		var entries int
		if _, err := fmt.Sscan(home.shell(t, "cat /proc/sys/net/netfilter/nf_conntrack_count"), &entries); err != nil || entries < 19_000 {
			return fmt.Errorf("found %d entries: %v", entries, err)
		}
		return nil
	})
	home.logDaemonCost(t, "with about 20,000 conntrack entries")
	if out := s.succeeds("", "top --connections --context home"); !strings.Contains(out, "rest/flood") {
		t.Error("expected the daemon to have seen the calls")
	}
}

// shell runs a script on the cluster's node.
func (c *cluster) shell(t *testing.T, script string) string {
	t.Helper()
	out, err := c.real.OnNode(t.Context(), "sh", "-c", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	return string(out)
}

// logDaemonCost measures for two minutes.
func (c *cluster) logDaemonCost(t *testing.T, title string) {
	const period = 2 * time.Minute
	process := "/proc/" + strings.TrimSpace(c.shell(t, "pgrep -f '[f]ederator node-pod'"))
	used := func() time.Duration {
		var ticks time.Duration
		must.Get(fmt.Sscan(c.shell(t, "awk '{print $14 + $15}' "+process+"/stat"), &ticks))
		return ticks * 10 * time.Millisecond
	}
	before := used()
	wait.For(t.Context(), period)
	share := 100 * float64(used()-before) / float64(period)
	memory := strings.Fields(c.shell(t, "grep -E 'RssAnon|RssFile' "+process+"/status"))
	t.Logf("%s: the daemon uses %.2f %% of a core, and %s", title, share, strings.Join(memory, " "))
}
