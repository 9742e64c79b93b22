//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
)

const (
	// latestRelease is the commit of 0.8.0.
	latestRelease          = "d6e4e79c46c3a40a9e048afdc505cfadf1517bf4"
	currentImage, oldImage = imageRepository + ":dev", imageRepository + ":0.8.0"
)

// upgrade is a federation of the latest release, whose clients call all the time. The namespace shop has these Services:
//
//	web     in both clusters, and keeps its name in the full form
//	cart    in both clusters, and keeps its name in the form overflow
//	stock   only in eu-central, and is called by its clusterset name
//	search  only in eu-central; us-west has its name in the full form, without pods
//
// The namespace meshed has sidecars. Its Service ledger runs in eu-central and requires mTLS, and its clients run in us-west.
type upgrade struct {
	*meshed
	// old has the command line of the latest release.
	old           *shop
	west, central *cluster
	injected      space // of us-west
	clients       map[string]*steadyClient
}

const bothClusters = " --context us-west --context eu-central"

// The steps are those of docs/install/upgrade.md. The defaults need none of the changelog's.
func TestUpgradeFromTheLatestReleaseFailsNoCall(t *testing.T) {
	u := openUpgrade(t)
	u.startPlainClients()
	u.startSidecars()
	u.step("the check before the upgrade", func() { u.succeeds("nothing was found", "check --upgrade"+bothClusters) })
	u.step("the old backups", func() { u.backUp(u.old, "old") })
	u.step("the new command line", func() {
		u.succeeds("ramp: 1s", "get policies,exportrules,schedules -o yaml --context us-west")
		u.awaitProblems()
		u.evacuateWeb()
	})
	for _, c := range u.clusters {
		u.step("the replicas of "+c.name, func() {
			u.succeeds("runs as region", "install --context "+c.context+" --image "+currentImage)
			u.awaitForm(c, "web", "Full")
			u.evacuateWeb()
		})
	}
	u.step("the sidecars", func() {
		u.awaitProblems("sidecar-old")
		u.startSidecarClient("new-sidecar") // both clients call both servers
		u.kubectl(u.central, "rollout", "restart", "deployment", "-n", meshedNamespace)
		u.kubectl(u.central, "rollout", "status", "deployment", "-n", meshedNamespace, "--timeout", "3m")
	})
	u.clients["old-sidecar"].stop()
	delete(u.clients, "old-sidecar")
	u.kubectl(u.west, "delete", "pod", "old-sidecar", "-n", meshedNamespace)
	u.step("the check", func() {
		u.awaitProblems()
		u.backUp(u.shop, "new")
		u.expectStrictMTLS()
	})
	u.step("a drill", func() {
		u.succeeds("", startDrill+"--ramp 2s --hold 15m --id first --context us-west")
		u.awaitAnswers("web", u.central)
		u.succeeds("", "drill stop first --context us-west")
		u.awaitAnswers("web", u.west)
	})
	for _, service := range []string{"web", "cart"} {
		u.step("a failover of "+service, func() {
			u.scale(u.west, service, 0)
			u.kubectl(u.west, "wait", "pods", "-l", "app="+service, "--for=delete", "--timeout=1m")
			u.awaitAnswers(service, u.central)
			u.scale(u.west, service, 1)
			u.awaitAnswers(service, u.west)
		})
	}
}

// loadLatestRelease builds the latest release, loads its image into some clusters, and returns a shop with its command line.
func (s *shop) loadLatestRelease(clusters ...*cluster) *shop {
	ctx, tree := s.Context(), s.TempDir()
	archive := exec.CommandContext(ctx, "sh", "-c", `git archive "$0" | tar -x -C "$1"`, latestRelease, tree)
	archive.Dir = root
	must.OK(s.T, archive.Run())
	old := *s.federation
	old.binary, old.image = filepath.Join(tree, "old"), filepath.Join(tree, "old.tar")
	must.OK(s.T, fleet.Build(ctx, tree, old.binary, "-trimpath"))
	must.OK(s.T, controlplane.BuildFederator(ctx, root, old.binary, old.image))
	for _, c := range clusters { // both archives name their image currentImage
		must.OK(s.T, c.real.Load(ctx, old.image))
		must.OK(s.T, c.real.Tag(ctx, currentImage, oldImage))
		must.OK(s.T, c.real.Load(ctx, s.image))
	}
	return &shop{s.T, &old, s.namespace}
}

// openUpgrade links two clusters with the latest release. eu-central, which is upgraded last, is the authority region.
func openUpgrade(t *testing.T) *upgrade {
	f := ownWorld(t, controlplane.Options{Clusters: []string{"us-west", "eu-central"}})
	u := &upgrade{
		meshed:  &meshed{shop: &shop{t, f, "shop"}},
		west:    f.clusters[0],
		central: f.clusters[1],
		clients: map[string]*steadyClient{},
	}
	for _, c := range f.clusters { // without kubeadm's request, CoreDNS gets no CPU on a busy machine
		u.kubectl(c, "set", "resources", "deployment", "--all", "-n", metav1.NamespaceSystem, "--requests", "cpu=100m")
	}
	u.old = u.loadLatestRelease(f.clusters...)
	u.old.succeeds("runs as region", "install --context eu-central --image "+oldImage+" --sidecars --sidecar-envoy-image "+envoyImage+
		" --trust-domain "+trustDomain+" --recovery-key-file "+f.dir+"/recovery.key")
	u.old.succeeds("is linked", "join --context us-west --to eu-central --install")
	u.old.succeeds("", "apply --context us-west -f "+u.file("policy.yaml", requests.PolicyDocument("default", "{ramp: 1s}")))
	must.OK(t, f.each(t.Context(), u.old.equip))
	return u
}

// startPlainClients exports the Services of shop as the manual of 0.8.0 says, and has each cluster's caller call them.
func (u *upgrade) startPlainClients() {
	for _, c := range u.clusters {
		c.plainSpace(u.T, u.namespace)
		u.runSpec(c, "web", 1, gracefulSpec())
		u.runSpec(c, "cart", 1, gracefulSpec())
	}
	u.old.succeeds("also leads to other clusters", "export --all --keep-name -n shop"+bothClusters)
	u.open(u.central, "stock", 1)
	u.open(u.central, "search", 1)
	const policy = "{apiVersion: federator.dev/v1alpha1, kind: ResolutionPolicy, metadata: {name: %s}, spec: {service: %[1]s, %s}}"
	u.apply(u.west, fmt.Sprintf(policy, "web", "ramp: 1s, testRequest: {port: 80, path: /}"))
	u.apply(u.central, fmt.Sprintf(policy, "stock", "regionOrder: [eu-central]"))
	u.old.succeeds("adds the key", "export web --keep-name=full -n shop"+bothClusters)
	for _, c := range u.clusters {
		u.awaitForm(c, "web", "Full")
	}
	u.address(u.west, "search")
	u.keepNameWithoutPods(u.west, "search")

	for _, c := range u.clusters {
		caller := c.caller.Status.PodIP
		u.startClient("web in "+c.name, caller, "web.shop.svc.cluster.local", "web-"+c.name)
		u.startClient("cart in "+c.name, caller, "cart.shop.svc.cluster.local", "cart-"+c.name)
		u.startClient("stock in "+c.name, caller, u.name("stock"), "stock-eu-central")
	}
	u.startClient("search in us-west", u.west.caller.Status.PodIP, "search.shop.svc.cluster.local", "search-eu-central")
}

func (u *upgrade) keepNameWithoutPods(c *cluster, service string) {
	manifests, err := u.old.federator(u.Context(), "export", service, "--keep-name=full", "--print", "-n", "shop", "--context", c.context)
	must.OK(u.T, err)
	u.kubectl(c, "apply", "-f", u.file("full.yaml", manifests))
	u.awaitForm(c, service, "Full")
}

func (u *upgrade) startSidecars() {
	u.injected = u.west.injectedSpace(u.T, meshedNamespace)
	u.central.injectedSpace(u.T, meshedNamespace)
	s := &shop{u.T, u.federation, meshedNamespace}
	s.runSpec(u.central, "ledger", 1, gracefulSpec())
	s.export(u.central, "ledger")
	u.until(u.west, "a call in plaintext", func(ctx context.Context) error {
		return u.west.expect(ctx, "http://"+ledgerName+".", "ledger")
	})
	u.old.succeeds("", "mtls require meshed/ledger --allow meshed/default --force --context us-west")
	u.expectStrictMTLS()
	u.startSidecarClient("old-sidecar")
}

const ledgerName = "ledger." + meshedNamespace + ".svc." + zone

func (u *upgrade) startSidecarClient(name string) {
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: controlplane.SteadyWorkloadSpec()}
	_, err := u.west.Core.CoreV1().Pods(meshedNamespace).Create(u.Context(), pod, metav1.CreateOptions{})
	must.OK(u.T, err)
	u.startClient(name, u.injected.ready(name).Status.PodIP, ledgerName, "ledger-eu-central")
}

func (u *upgrade) expectStrictMTLS() {
	u.until(u.west, "plaintext to be refused", func(ctx context.Context) error {
		if _, err := u.west.fetch(ctx, "http://"+ledgerName+"."); err == nil {
			return errors.New("it is answered")
		}
		return nil
	})
}

// gracefulSpec is a pod that still serves while its callers learn that it terminates.
func gracefulSpec() corev1.PodSpec {
	const seconds = 5
	spec := controlplane.SteadyWorkloadSpec()
	spec.TerminationGracePeriodSeconds = new(int64(seconds + 2))
	spec.Containers[0].Lifecycle = &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: seconds}}}
	return spec
}

// startClient has the pod at an address call a host, from the moment at which the expected server answers.
func (u *upgrade) startClient(name, address, host, server string) {
	client := &steadyClient{name: "client " + name, address: address, url: "http://" + host + "."}
	u.clients[name] = client
	u.awaitServer(client, server)
	client.start(u.T)
}

// awaitAnswers waits until the pods of a cluster answer the calls that us-west makes to a Service.
func (u *upgrade) awaitAnswers(service string, by *cluster) {
	u.Helper()
	u.awaitServer(u.clients[service+" in us-west"], service+"-"+by.name)
}

func (u *upgrade) awaitServer(client *steadyClient, server string) {
	u.Helper()
	eventually(u.T, 90*time.Second, server+" to answer the "+client.name, func(ctx context.Context) error {
		for range calls {
			if err := client.expectAnswers(ctx, server); err != nil {
				return err
			}
		}
		return nil
	})
}

// step plays a step, after which no call may have failed.
func (u *upgrade) step(name string, play func()) {
	u.Helper()
	play()
	now := time.Now()
	for _, client := range u.clients {
		client.expectNoFailures(u.T, now, name)
	}
}

func (u *upgrade) evacuateWeb() {
	u.Helper()
	u.succeeds("", "evacuate us-west --service shop/web --for 10m --context us-west")
	u.awaitAnswers("web", u.central)
	u.succeeds("", "evacuate us-west --service shop/web --stop --context us-west")
	u.awaitAnswers("web", u.west)
}

// backUp saves each region with a command line, and verifies the file with the new one.
func (u *upgrade) backUp(with *shop, name string) {
	for _, c := range u.clusters {
		file := filepath.Join(u.dir, name+"-"+c.name+".fedback")
		with.succeeds("saved", "backup "+file+" --context "+c.context)
		verify := exec.CommandContext(u.Context(), u.binary, "backup", file, "--verify", "--key-file", u.dir+"/recovery.key")
		if out, err := verify.CombinedOutput(); err != nil {
			u.Errorf("%s: %v: %s", verify, err, out)
		}
	}
}

// awaitForm waits for a reason of an export's condition NameKept.
func (u *upgrade) awaitForm(c *cluster, service, reason string) {
	u.Helper()
	u.kubectl(c, "wait", "serviceexport", service, "--timeout=1m", `--for=jsonpath={.status.conditions[?(@.type=="NameKept")].reason}=`+reason)
}

// awaitProblems waits until check reports exactly these codes. Of its hints, only those about old sidecars count.
func (u *upgrade) awaitProblems(codes ...string) {
	u.Helper()
	err := controlplane.Until(u.Context(), time.Minute, fmt.Sprint("check to report ", codes), func(ctx context.Context) error {
		out, err := u.federator(ctx, strings.Fields("check -o json"+bothClusters)...)
		report := &pb.CheckResponse{}
		if parseErr := protojson.Unmarshal([]byte(out), report); parseErr != nil {
			return errors.Join(err, parseErr)
		}
		var found []string
		for _, p := range report.GetProblems() {
			if p.GetSeverity() != "info" || p.GetCode() == "sidecar-old" {
				found = append(found, p.GetCode())
			}
		}
		slices.Sort(found)
		if found = slices.Compact(found); !slices.Equal(found, codes) {
			return fmt.Errorf("found %v", found)
		}
		return nil
	})
	if err != nil {
		u.Error(err)
	}
	_, _ = u.commandLine("check" + bothClusters) // for the log
}

func (u *upgrade) file(name, text string) (path string) {
	path = filepath.Join(u.dir, name)
	must.OK(u.T, os.WriteFile(path, []byte(text), 0o600))
	return path
}
