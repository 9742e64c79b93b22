//go:build e2e && linux

package clusters

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/mdlayher/netlink"
	"github.com/ti-mo/conntrack"
	"golang.org/x/sys/unix"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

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

	home.fillConntrack(t, "rest", 20_000)
	home.logDaemonCost(t, "with 20,000 more conntrack entries")
	if out := s.succeeds("", "top --connections --context home"); !strings.Contains(out, "WORKLOAD") {
		t.Error("expected the daemon to have seen the connections")
	}
}

// fillConntrack adds entries to the node's table, as if each pod of a namespace had connections to ten others.
func (c *cluster) fillConntrack(t *testing.T, namespace string, entries int) {
	pods := must.Get(c.Core.CoreV1().Pods(namespace).List(t.Context(), metav1.ListOptions{})).Items
	network := must.Get(c.real.OpenNetwork())
	defer network.Close()
	conn := must.Get(conntrack.Dial(&netlink.Config{NetNS: int(network.Fd())}))
	defer conn.Close()
	address := func(i int) netip.Addr { return netip.MustParseAddr(pods[i%len(pods)].Status.PodIP) }
	for i := range entries {
		const status, seconds, established = conntrack.StatusConfirmed | conntrack.StatusSeenReply | conntrack.StatusAssured, 3600, 3
		flow := conntrack.NewFlow(unix.IPPROTO_TCP, status, address(i), address(i+1+i/len(pods)%10), uint16(10_000+i), 8080, seconds, 0)
		flow.ProtoInfo.TCP = &conntrack.ProtoInfoTCP{State: established}
		must.OK(t, conn.Create(flow))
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

// logDaemonCost measures for as long as the daemon takes to look at each of 110 pods once.
func (c *cluster) logDaemonCost(t *testing.T, title string) {
	const period = 165 * time.Second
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
