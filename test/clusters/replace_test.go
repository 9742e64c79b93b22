//go:build e2e && linux

package clusters

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
)

// maxOutage is how long calls may fail after a cluster has died. Two seconds pass before it counts as unreachable.
const maxOutage = 15 * time.Second

// sharedRegion is the region us-west, whose clusters come and go. Each has a service web and a client in two namespaces: plain, and
// injected, which requires mTLS. The clients spread their calls over all clusters, and never repeat one.
type sharedRegion struct {
	*shop
	clients map[*cluster][]*steadyClient
}

// The region begins as an installation of the latest release. Its first two clusters are replaced without a failed call. Then one cluster dies
// that holds the minority of the voters, and one that holds the majority.
func TestRegionOutlivesItsClusters(t *testing.T) {
	f := ownWorld(t, controlplane.Options{Clusters: []string{"west-1", "west-2", "west-3"}})
	r := &sharedRegion{shop: &shop{T: t, federation: f}, clients: map[*cluster][]*steadyClient{}}
	first, second, third := f.clusters[0], f.clusters[1], f.clusters[2]
	for _, c := range f.clusters { // the clusters of one zone share its traffic
		_, err := f.world.Kubectl(t.Context(), c.name, "label", "nodes", "--all", "--overwrite", corev1.LabelTopologyZone+"=us-west-a")
		must.OK(t, err)
	}

	r.installOldRelease(first)
	r.succeeds("runs as region", "install --context west-1 --image "+currentImage)
	r.join(second, first)
	r.awaitProblem(second, "cluster west-1 holds 3 of the region's 5 voters")
	if out, _ := r.commandLine("what-if --context west-2 --cluster west-1"); !strings.Contains(out, "3 of the region's 5 voters") {
		t.Error("what-if does not say that the region would lose its quorum")
	}
	r.evacuate(second, "us-west --cluster west-1 --percent 25 --ramp 5m --for 2h")
	r.remove(first, second)

	r.joinWithHelm(third, second)
	r.remove(second, third)

	r.join(first, third)
	r.kill(first, third)
	r.succeeds("needs no recovery", "region recover --context west-3")
	r.succeeds("west-1 was removed", "unlink --cluster west-1 --from west-3 --yes --drain 1s")

	r.join(second, third)
	r.kill(third, second)
	r.fails("no-quorum", "unlink --cluster west-3 --from west-2 --yes")
	r.succeeds("unlink --cluster west-3 --from west-2", "region recover --context west-2 --yes")
	r.succeeds("west-3 was removed", "unlink --cluster west-3 --from west-2 --yes --drain 1s")
	r.awaitCleanCheck(second)
	r.expectNoFailures("the recovery")
}

func (r *sharedRegion) installOldRelease(c *cluster) {
	s := r.loadLatestRelease(c)
	s.succeeds("runs as region", "install --context west-1 --region us-west --cluster west-1 --image "+oldImage+
		" --sidecars --sidecar-envoy-image "+envoyImage+" --trust-domain "+trustDomain+" --recovery-key-file "+r.dir+"/recovery.key")
	policy := filepath.Join(r.dir, "policy.yaml")
	must.OK(r.T, os.WriteFile(policy, []byte(requests.PolicyDocument("default", "{ramp: 1s}")), 0o600))
	s.succeeds("", "apply --context west-1 -f "+policy)
	r.populate(c)
	s.succeeds("", "mtls require injected/web --force --context west-1")
}

func (r *sharedRegion) join(c, to *cluster) {
	r.succeeds("is linked", fmt.Sprintf("join --context %s --to %s --install --region us-west", c.name, to.name))
	r.populate(c)
	r.expectNoFailures("the join of " + c.name)
}

func (r *sharedRegion) joinWithHelm(c, to *cluster) {
	token, err := r.federator(r.Context(), "token", "create", "--context", to.context, "--region", "us-west", "--cluster", c.name)
	must.OK(r.T, err)
	must.OK(r.T, c.makeNamespace(r.Context(), namespace))
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "federator-join"}, StringData: map[string]string{"token": token}}
	_, err = c.Core.CoreV1().Secrets(namespace).Create(r.Context(), secret, metav1.CreateOptions{})
	must.OK(r.T, err)
	_, err = releases{shop: r.shop}.helm(c, "install", "federator", root+"/deploy/chart", "--wait", "--timeout", "8m", "--set",
		"region=us-west,cluster="+c.name+",sidecars.enabled=true,sidecars.envoyImage="+envoyImage)
	must.OK(r.T, err)
	r.succeeds(c.name+"-federator-2", "members --context "+to.context)
	r.populate(c)
	r.expectNoFailures("the installation of " + c.name)
}

// populate starts the services and the clients of a cluster, and waits until every client is answered by every cluster.
func (r *sharedRegion) populate(c *cluster) {
	r.succeeds("", "dns install --yes --context "+c.context)
	for _, name := range []string{"plain", "injected"} {
		r.until(c, "an earlier namespace to be deleted", c.noNamespaceTerminates)
		var here space
		if name == "injected" {
			here = c.injectedSpace(r.T, name)
		} else {
			here = c.plainSpace(r.T, name)
		}
		s := &shop{r.T, r.federation, name}
		s.open(c, "web", 1)
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "client"}, Spec: controlplane.SteadyWorkloadSpec()}
		_, err := c.Core.CoreV1().Pods(name).Create(r.Context(), pod, metav1.CreateOptions{})
		must.OK(r.T, err)
		if pod = here.ready("client"); inject.Has(pod) != (name == "injected") {
			r.Fatalf("the client of %s is %s", name, stateOf(pod))
		}
		client := &steadyClient{name: name + " client of " + c.name, address: pod.Status.PodIP, url: "http://" + s.name("web") + "."}
		eventually(r.T, 2*time.Minute, "the first call of the "+client.name, func(ctx context.Context) error {
			return client.expectAnswers(ctx, "web-"+c.name)
		})
		client.start(r.T)
		r.clients[c] = append(r.clients[c], client)
	}
	for _, clients := range r.clients {
		for server := range r.clients {
			for _, client := range clients {
				r.until(server, "an answer to the "+client.name, func(ctx context.Context) error { return client.expectAnswers(ctx, "web-"+server.name) })
			}
		}
	}
}

// remove uninstalls a cluster and deletes its workloads, while the clients of the other cluster keep calling.
func (r *sharedRegion) remove(c, from *cluster) {
	(&shop{r.T, r.federation, "plain"}).apply(c,
		`{apiVersion: federator.dev/v1alpha1, kind: ResolutionPolicy, metadata: {name: only-here}, spec: {service: other, ramp: 2s}}`)
	command := fmt.Sprintf("uninstall --context %s --from %s --drain 10s", c.name, from.name)
	r.until(c, "the plan to name the policy", func(context.Context) error {
		if out, err := r.commandLine(command + " --dry-run"); err != nil || !strings.Contains(out, "ResolutionPolicy plain/only-here") {
			return fmt.Errorf("found %v", err)
		}
		return nil
	})
	r.expectNoFailures("the time before the removal of " + c.name)
	r.stopClients(c) // their users have moved to the other cluster
	r.succeeds(c.name+" was removed", command+" --yes")
	for _, name := range []string{"plain", "injected"} {
		must.OK(r.T, c.Core.CoreV1().Namespaces().Delete(r.Context(), name, metav1.DeleteOptions{}))
	}
	r.until(c, "the workloads to be deleted", c.noNamespaceTerminates)
	r.succeeds("nothing to do", command+" --yes")
	r.awaitCleanCheck(from)
	if out, err := r.commandLine("get policies --context " + from.context); err != nil || strings.Contains(out, "plain/other") {
		r.Errorf("the policy of %s has outlived its cluster: %v", c.name, err)
	}
	r.succeeds("injected/web", "mtls list --context "+from.context)
	r.expectNoFailures("the removal of " + c.name)
}

// kill ends every process of a cluster. The survivor's clients must soon be answered by their own cluster alone.
func (r *sharedRegion) kill(c, survivor *cluster) {
	r.awaitProblem(survivor, "of the region's 5 voters")
	r.expectNoFailures("the time before the loss of " + c.name)
	r.stopClients(c)
	killed := time.Now()
	must.OK(r.T, c.real.Kill())
	for _, client := range r.clients[survivor] {
		eventually(r.T, time.Minute, "the calls after the outage", func(context.Context) error { return client.calledUntil(killed.Add(2 * maxOutage)) })
		calls, failed := client.take()
		outage := time.Duration(0)
		for _, call := range failed {
			outage = max(outage, call.began.Sub(killed))
		}
		r.Logf("the loss of %s: %d of %d calls of the %s failed, the last after %.1f s", c.name, len(failed), calls, client.name, outage.Seconds())
		if outage > maxOutage {
			r.Errorf("the %s still failed %s after the loss of %s: %v", client.name, outage, c.name, failed[len(failed)-1].err)
		}
	}
	r.awaitProblem(survivor, "cluster-unreachable")
}

func (r *sharedRegion) stopClients(c *cluster) {
	for _, client := range r.clients[c] {
		client.stop()
	}
	delete(r.clients, c)
}

func (r *sharedRegion) expectNoFailures(during string) {
	r.Helper()
	now := time.Now()
	for _, clients := range r.clients {
		for _, client := range clients {
			client.expectNoFailures(r.T, now, during)
		}
	}
}

func (r *sharedRegion) awaitProblem(c *cluster, text string) {
	r.Helper()
	r.until(c, "check to report "+text, func(ctx context.Context) error {
		found, err := c.check(ctx)
		if err == nil && !strings.Contains(strings.ReplaceAll(found.String(), `\'`, "'"), text) {
			err = fmt.Errorf("found %v", found.GetProblems())
		}
		return err
	})
}

func (r *sharedRegion) awaitCleanCheck(c *cluster) {
	r.Helper()
	eventually(r.T, 2*time.Minute, "check to pass in "+c.name, func(ctx context.Context) error {
		_, err := r.federator(ctx, "check", "--context", c.context)
		return err
	})
}
