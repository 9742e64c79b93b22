//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	mcs "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/imports"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/support/must"
)

// This test follows docs/failover/keep-name.md with an application that has its own names, its own ingress controller (Traefik) and
// its own DNS provider (gdnsd). adoptioncalls_test.go has its clients, and logs the figures of that guide.

var oneNetwork = flag.Bool("one-network", false, "TestAdoption has routes between the pods of its clusters, and no gateways")

func TestAdoption(t *testing.T) {
	a := openAdoption(t, controlplane.Options{SeparateNetworks: !*oneNetwork})
	if *oneNetwork {
		a.link("", "")
	} else {
		a.link("--network aws-east", "--network gcp-eu")
		// Traefik keeps its connections through the gateways. The pings of their tunnels get no answer during a partition, so TCP
		// backs off, and a request on such a connection waits for the next retransmission.
		a.afterPartition.outside = lossLimit
	}
	a.followTheGuide()
}

const (
	shopManifests       = "testdata/adoption/shop.yaml"
	traefikManifests    = "testdata/adoption/traefik.yaml"
	prometheusManifests = "testdata/adoption/prometheus.yaml"
)

// These limit how long after a change calls may still fail.
const (
	// recoveryLimit is the promise for a kept name.
	recoveryLimit = 2 * time.Second
	// traefikLimit adds the time for which Traefik holds back a change that follows another.
	traefikLimit = recoveryLimit + 2*time.Second
	// changeLimit is for a port that is renamed, and renamed back. Kubernetes' own slices lag behind such a change too.
	changeLimit = 10 * time.Second
	// lossLimit is for the loss of a region, which federator and the provider must each detect.
	lossLimit = 25 * time.Second
)

// adoption is the application in two clusters. Only us-west fails.
type adoption struct {
	twoNetworks
	users *outsideUsers
	loads map[string]*load.Load // of the current measurement, by client
	// frontends has the address of each cluster's caller, and centralPods the names of the pods of web in eu-central.
	frontends   map[*cluster]string
	centralPods []string
	// afterPartition applies when a lost region returns.
	afterPartition limits
}

// openAdoption starts the application, and returns when it serves its users without federator.
func openAdoption(t *testing.T, options controlplane.Options) *adoption {
	options.Clusters, options.LoadBalancers = []string{"us-west", "eu-central"}, true
	f := ownWorld(t, options)
	a := &adoption{twoNetworks: twoNetworks{&meshed{shop: &shop{t, f, "shop"}}, f.clusters[0], f.clusters[1]}, frontends: map[*cluster]string{}}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(a.diagnosis())
		}
	})
	a.loadTraefik()
	prometheus, err := exec.LookPath("prometheus")
	must.OK(t, err)
	a.loadImage(t, controlplane.Image{Names: []string{"federator.test/prometheus:1"}, Program: prometheus, Dynamic: true})
	for _, c := range a.clusters {
		must.OK(t, c.real.Tag(t.Context(), envoyImage, officialEnvoy))
		// Every inside call has a lookup. Without kubeadm's request, CoreDNS gets no CPU on a busy machine.
		a.inCluster(c, "set", "resources", "deployment", "--all", "-n", metav1.NamespaceSystem, "--requests", "cpu=100m")
		a.inCluster(c, "apply", "-f", traefikManifests, "-f", shopManifests, "-f", prometheusManifests)
	}
	for _, c := range a.clusters {
		a.inCluster(c, "wait", "deployment", "--all", "--all-namespaces", "--for", "condition=Available", "--timeout", "3m")
		a.frontends[c] = a.kubectl(c, "get", "pods", "-l", "app=frontend", "-o", "jsonpath={.items[0].status.podIP}")
	}
	a.centralPods = strings.Fields(a.kubectl(a.central, "get", "pods", "-l", "app=web", "-o", "jsonpath={.items[*].metadata.name}"))
	a.deployWithHelm("--take-ownership", "--server-side=false")
	a.users = a.startProvider()
	return a
}

// loadTraefik makes an image of conda-forge's program. That needs the dynamic loader, although ldd lists nothing.
func (a *adoption) loadTraefik() {
	install := exec.CommandContext(a.Context(), "make", "--silent", "--no-print-directory", "-C", root, "traefik")
	install.Stderr = os.Stderr
	program, err := install.Output()
	must.OK(a.T, err)
	files := a.TempDir()
	loaders, _ := filepath.Glob("/lib*/ld-linux*.so.*") // the pattern is valid
	must.OK(a.T, exec.Command("cp", append([]string{"--parents", "--dereference", "--target-directory", files}, loaders...)...).Run())
	a.loadImage(a.T, controlplane.Image{Names: []string{"federator.test/traefik:1"}, Program: strings.TrimSpace(string(program)), Root: files})
}

// link installs federator with further flags for each cluster. eu-central is first, so that us-west can be removed.
func (a *adoption) link(west, central string) {
	a.succeeds("runs as region", "install --context eu-central --sidecars --trust-domain "+trustDomain+
		" --recovery-key-file "+a.dir+"/recovery.key "+central)
	a.succeeds("is linked", "join --context us-west --to eu-central --install "+west)
	must.OK(a.T, a.each(a.Context(), func(ctx context.Context, c *cluster) error {
		_, err := a.federator(ctx, "dns", "install", "--yes", "--context", c.context)
		return err
	}))
}

func (a *adoption) followTheGuide() {
	a.proveInThreeCommands()
	a.measure("the rest of the export", limits{}, a.checkTheExport)
	a.disturbDrills()
	for range 3 {
		a.loseTheService()
	}
	a.measure("the provider's health check", limits{}, a.letTheProviderFollow)
	a.loseTheRegion("the loss of a region", limits{outside: lossLimit}, allAtHome())
	a.succeeds("do not move its calls", "export web --keep-name=overflow -n shop --context us-west")
	a.drill("a drill in the form overflow", shortDrill, func() { a.awaitAnswers(onlyUsersLeave()) }, "were not moved", "verdict: unproven")
	a.makeFull(a.namespace)
	a.drill("a drill with the provider", shortDrill, func() { a.awaitAnswers(allLeave()) }, "verdict: passed")
	a.succeeds("the provider of shop/web was told to leave us-west", "drill report --context eu-central")
	a.measure("equal weights", limits{}, func() {
		a.applyPolicy(outsideTraffic, "weights: [{place: us-west, weight: 1}, {place: eu-central, weight: 1}]")
		a.awaitAnswers(allSpread())
	})
	a.loseTheRegion("the loss of a region with half of all calls", limits{lossLimit, lossLimit}, allSpread())
	a.measure("the change back", limits{}, func() {
		a.applyPolicy(outsideTraffic)
		a.awaitAnswers(allAtHome())
		a.awaitOwnSelector()
	})

	a.sidecarsKeepMTLS()
	a.measure("the removal", limits{}, a.remove)
}

// proveInThreeCommands plays the first section of the guide. The hold includes the time that the kubelet needs to mount the Secret.
func (a *adoption) proveInThreeCommands() {
	a.measure("the export", limits{}, func() {
		a.succeeds("adds the key", "export --all --keep-name=full -n shop --context us-west --context eu-central")
		a.applyPolicy()
	})
	a.drill("the first drill", "--ramp 10s --hold 2m", func() {
		a.awaitAnswers(allOverflow())
		a.succeeds("held", "names --context us-west --context eu-central")
	}, "verdict: passed", "the real traffic of shop/web left")
}

func (a *adoption) checkTheExport() {
	secret, _, _ := strings.Cut(a.sample("failover/keep-name.md", "kind: ResolutionPolicy"), "---")
	a.inCluster(a.central, "apply", "-f", a.writeFile("secret.yaml", secret))
	for _, c := range a.clusters {
		a.succeeds("", "unexport web-metrics -n shop --context "+c.context)
	}
	for _, c := range a.clusters {
		a.until(c, "the import to have both clusters", func(ctx context.Context) error {
			i, err := c.MCS.MulticlusterV1beta1().ServiceImports(a.namespace).Get(ctx, "web", metav1.GetOptions{})
			if err == nil && len(i.Status.Clusters) != 2 {
				err = fmt.Errorf("found %+v", i.Status)
			}
			return err
		})
		a.inCluster(c, "diff", "-f", shopManifests) // fails if there is drift
	}
	a.inCluster(a.west, "label", "namespace", a.namespace, "istio-injection=enabled")
	a.awaitCheck()
	a.awaitAnswers(allAtHome())
}

// loseTheService removes the pods, which stop at once. The provider does not follow yet, so Traefik must fail over.
func (a *adoption) loseTheService() {
	scale := func(pods int) {
		patch := fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, pods)
		_, err := a.west.Core.AppsV1().Deployments(a.namespace).Patch(a.Context(), "web", "application/merge-patch+json", patch, metav1.PatchOptions{})
		must.OK(a.T, err)
	}
	added, err := a.west.Core.DiscoveryV1().EndpointSlices(a.namespace).Watch(a.Context(), metav1.ListOptions{
		LabelSelector: keptname.Label, TimeoutSeconds: new(int64(60)),
	})
	must.OK(a.T, err)
	defer added.Stop()
	a.measure("the loss of a service", limits{recoveryLimit, traefikLimit}, func() {
		began := time.Now()
		scale(0)
		if event := <-added.ResultChan(); event.Type == watch.Added {
			a.Logf("the loss of a service: federator added a slice after %.2f s", time.Since(began).Seconds())
		}
		a.awaitAnswers(allOverflow())
	})
	a.istioWouldReach("web")
	a.istioWouldReach(imports.DerivedName(catalog.ServiceName{Namespace: a.namespace, Name: "web"}))
	a.measure("its return", limits{}, func() {
		scale(2)
		a.awaitAnswers(allAtHome())
	})
}

// istioWouldReach calls every ready endpoint that istiod would find for a Service of us-west. No Istio runs here: it reads the
// slices that lack the label of the Multi-Cluster Services API.
func (a *adoption) istioWouldReach(service string) {
	selector := metav1.ListOptions{LabelSelector: "!" + mcs.LabelServiceName + "," + discoveryv1.LabelServiceName + "=" + service}
	a.until(a.west, "Istio's selector to lead "+service+" to eu-central", func(ctx context.Context) error {
		list, err := a.west.Core.DiscoveryV1().EndpointSlices(a.namespace).List(ctx, selector)
		if err != nil {
			return err
		}
		ready := 0
		for _, s := range list.Items {
			for _, e := range s.Endpoints {
				if !*e.Conditions.Ready {
					continue
				}
				ready++
				at := netip.AddrPortFrom(netip.MustParseAddr(e.Addresses[0]), uint16(*s.Ports[0].Port))
				if got, err := a.callFrom(ctx, a.west, "http://"+at.String()); got != a.central.name {
					return errors.Join(err, fmt.Errorf("%s led to %q", at, got))
				}
			}
		}
		if ready == 0 {
			return errors.New("it finds no ready endpoint")
		}
		return nil
	})
}

func (a *adoption) letTheProviderFollow() {
	a.applyPolicy(outsideTraffic)
	for _, c := range a.clusters {
		a.inCluster(c, "apply", "-f", a.writeFile("ingress.yaml", a.sample("failover/keep-name.md", "kind: Ingress")))
	}
	const plan = "drill plan --evacuate us-west --service shop/web --context us-west"
	a.awaitPlan("the outside traffic of shop/web will move", plan)
	a.apply(a.west, "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: closed}, spec: {podSelector: {}}}") // nothing enforces it
	a.awaitPlan("NetworkPolicy shop/closed in us-west drops", plan)
	a.kubectl(a.west, "delete", "networkpolicy", "closed")
	a.awaitAnswers(allAtHome())
}

const outsideTraffic = "outsideTraffic: {providerDelay: 15s}"

// applyPolicy applies the guide's policy with more lines, and with the times of this test.
func (a *adoption) applyPolicy(lines ...string) {
	policy := strings.Replace(a.sample("failover/keep-name.md", "kind: ResolutionPolicy"), "[1m]", "[6s]", 1)
	a.inCluster(a.west, "apply", "-f", a.writeFile("drill.yaml", policy+"  ramp: 1s\n  "+strings.Join(lines, "\n  ")+"\n"))
}

// loseTheRegion drops all packets between us-west and everything else, until the clients have recovered.
func (a *adoption) loseTheRegion(name string, l limits, before answers) {
	a.measure(name, l, func() {
		must.OK(a.T, a.world.Cut(a.west.real, a.central.real))
		must.OK(a.T, a.west.real.SetBalancers(a.Context(), controlplane.BalancersBlocked))
		a.awaitAnswers(onlyUsersLeave())
	})
	must.OK(a.T, a.west.real.SetBalancers(a.Context(), controlplane.BalancersByAddress))
	must.OK(a.T, a.world.Heal())
	a.measure("its return", a.afterPartition, func() {
		a.awaitAnswers(before)
		a.awaitCheck()
	})
}

const (
	startDrill = "drill start --evacuate us-west --service shop/web --return 2s --watch-after 10s "
	// shortDrill holds for 20 s longer than the range of the load query.
	shortDrill = "--ramp 2s --hold 30s"
)

// drill evacuates us-west, and plays something meanwhile. No call may fail, and the command must print the texts.
func (a *adoption) drill(name, shape string, during func(), texts ...string) {
	a.measure(name, limits{}, func() {
		var out string
		var err error
		var running sync.WaitGroup
		defer running.Wait()
		running.Go(func() { out, err = a.commandLine(startDrill + shape + " --wait --context us-west") })
		during()
		running.Wait()
		if strings.Contains(out, "verdict: unproven") {
			err = ignoringFindings(err)
		}
		for _, text := range texts {
			if err != nil || !strings.Contains(out, text) {
				a.Errorf("%s: got %v, want success and %q", name, err, text)
			}
		}
		a.awaitAnswers(allAtHome())
		a.awaitOwnSelector()
	})
}

// makeFull gives the Service web of a namespace the full form in both clusters.
func (a *adoption) makeFull(namespace string) {
	a.succeeds("adds the key", "export web --keep-name=full --context us-west --context eu-central -n "+namespace)
}

// remove ends one name in the full form with unexport, and another with uninstall, whose evacuation holds it. Afterwards the
// application is as it was.
func (a *adoption) remove() {
	a.succeeds("no longer exported", "unexport web --context eu-central -n "+meshedNamespace)
	const uninstall = "uninstall --context us-west --from eu-central --drain 5s"
	if plan := a.succeeds("", uninstall+" --dry-run"); strings.Contains(plan, "web.shop.svc") {
		a.Error("the plan lists a name that has its own pods")
	}
	a.succeeds("was removed", uninstall+" --yes")
	a.expectNothingIn(a.west)
	a.awaitOwnSelector()
	for _, c := range a.clusters {
		a.inCluster(c, "diff", "-f", shopManifests)
	}
	a.awaitAnswers(allAtHome())
}

// awaitCheck waits until check finds nothing, except that us-west has failed often, as it does in this test.
func (a *adoption) awaitCheck() {
	a.Helper()
	eventually(a.T, 90*time.Second, "a clean check", func(ctx context.Context) error {
		out, err := a.federator(ctx, "check", "--context", "us-west", "--context", "eu-central")
		problems := strings.Count(out, "WARNING: ") + strings.Count(out, "ERROR: ")
		if problems > 0 && problems == strings.Count(out, "(region-flapping)") {
			return nil
		}
		return err
	})
}

// awaitPlan repeats "drill plan" until it prints a text, and nothing blocks the drill. The plan may be unproven.
func (a *adoption) awaitPlan(want, line string) {
	a.Helper()
	eventually(a.T, 90*time.Second, "federator "+line, func(ctx context.Context) error {
		out, err := a.federator(ctx, strings.Fields(line)...)
		if !strings.Contains(out, want) || !strings.Contains(out, "nothing blocks the drill") {
			return fmt.Errorf("want %q in a plan that nothing blocks, got %v and %s", want, err, out)
		}
		return ignoringFindings(err)
	})
}

// inCluster runs kubectl without a namespace.
func (a *adoption) inCluster(c *cluster, args ...string) {
	a.Helper()
	_, err := a.world.Kubectl(a.Context(), c.name, args...)
	must.OK(a.T, err)
}

// sample returns the code block of a page of the manual that has a keyword.
func (a *adoption) sample(page, keyword string) string {
	text, err := os.ReadFile(filepath.Join(root, "docs", page))
	must.OK(a.T, err)
	found := regexp.MustCompile("```[a-z]+\n([^`]*" + keyword + "[^`]*)```").FindSubmatch(text)
	if found == nil {
		a.Fatalf("%s has no sample with %q", page, keyword)
	}
	return string(found[1])
}

func (a *adoption) writeFile(name, text string) (path string) {
	path = filepath.Join(a.dir, name)
	must.OK(a.T, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)))
	return path
}
