//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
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

// These tests follow docs/adoption.md with an application that has its own names, its own ingress controller (Traefik) and
// its own DNS provider (gdnsd). adoptioncalls_test.go has its clients, and logs the figures of that guide.

func TestAdoptionInOneNetwork(t *testing.T) {
	a := openAdoption(t, controlplane.Options{})
	a.link("", "")
	a.followTheGuide()
}

func TestAdoptionAcrossNetworks(t *testing.T) {
	a := openAdoption(t, controlplane.Options{SeparateNetworks: true})
	a.link("--network aws-east", "--network gcp-eu")
	// Traefik keeps its connections through the gateways. The pings of their tunnels get no answer during a partition, so TCP backs
	// off, and a request on such a connection waits for the next retransmission.
	a.afterPartition.outside = lossLimit
	a.followTheGuide()
}

const shopManifests, traefikManifests = "testdata/adoption/shop.yaml", "testdata/adoption/traefik.yaml"

// These limit how long after a change calls may still fail.
const (
	// recoveryLimit is the promise for a kept name.
	recoveryLimit = 2 * time.Second
	// traefikLimit adds the time for which Traefik holds back a change that follows another.
	traefikLimit = recoveryLimit + 2*time.Second
	// changeLimit is for a change of a Service's selector, in one cluster after the other.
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
	for _, c := range a.clusters {
		must.OK(t, c.real.Tag(t.Context(), envoyImage, officialEnvoy))
		// Every inside call has a lookup. Without kubeadm's request, CoreDNS gets no CPU on a busy machine.
		a.inCluster(c, "set", "resources", "deployment", "--all", "-n", metav1.NamespaceSystem, "--requests", "cpu=100m")
		a.inCluster(c, "apply", "-f", traefikManifests, "-f", shopManifests)
	}
	for _, c := range a.clusters {
		a.inCluster(c, "wait", "deployment", "--all", "--all-namespaces", "--for", "condition=Available", "--timeout", "3m")
		a.frontends[c] = a.kubectl(c, "get", "pods", "-l", "app=frontend", "-o", "jsonpath={.items[0].status.podIP}")
	}
	a.centralPods = strings.Fields(a.kubectl(a.central, "get", "pods", "-l", "app=web", "-o", "jsonpath={.items[*].metadata.name}"))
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
	a.measure("the export", limits{}, a.keepNames)
	for range 3 {
		a.loseTheService()
	}
	a.measure("the provider's health check", limits{}, a.letTheProviderFollow)
	a.loseTheRegion("the loss of a region", limits{outside: lossLimit}, allAtHome())
	a.drill("a drill in the form overflow", onlyUsersLeave(), "were not moved", "verdict: unproven")

	a.measure("the change to the full form", limits{changeLimit, changeLimit}, func() {
		a.makeFull(a.namespace)
		a.awaitAnswers(allAtHome())
	})
	a.drill("a drill in the full form", allLeave(), "because no machine reports the connections", "calls succeeded while the traffic was away")
	a.succeeds("the provider of shop/web was told to leave us-west", "drill report --strict=false --context eu-central")
	a.measure("equal weights", limits{}, func() {
		a.applyPolicy("weights: [{place: us-west, weight: 1}, {place: eu-central, weight: 1}]")
		a.awaitAnswers(allSpread())
	})
	a.loseTheRegion("the loss of a region with half of all calls", limits{lossLimit, lossLimit}, allSpread())
	a.measure("the change back", limits{}, func() {
		a.applyPolicy("")
		for _, c := range a.clusters {
			a.inCluster(c, "set", "selector", "-n", a.namespace, "service", "web", "app=web")
		}
		a.awaitAnswers(allAtHome())
		for _, c := range a.clusters {
			a.inCluster(c, "apply", "-f", shopManifests)
		}
		a.awaitAnswers(allAtHome())
	})

	a.sidecarsKeepMTLS()
	a.measure("the removal", limits{}, a.remove)
}

func (a *adoption) keepNames() {
	for _, c := range a.clusters {
		a.succeeds("also leads to other clusters", "export --all --keep-name -n shop --context "+c.context)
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
	a.applyPolicy("")
	for _, c := range a.clusters {
		a.inCluster(c, "apply", "-f", a.writeFile("ingress.yaml", a.sample("adoption.md", "kind: Ingress")))
	}
	a.awaitOutput("the outside traffic of shop/web will move", "drill plan --strict=false --evacuate us-west --service shop/web --context us-west")
	a.awaitAnswers(allAtHome())
}

// applyPolicy applies the guide's policy with one more line, and with the times of this test.
func (a *adoption) applyPolicy(line string) {
	policy := strings.Replace(a.sample("adoption.md", "kind: ResolutionPolicy"), "{}", "{providerDelay: 15s}", 1)
	a.inCluster(a.central, "apply", "-f", a.writeFile("policy.yaml", policy+"  ramp: 1s\n  "+line+"\n"))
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

// drill evacuates us-west. The clients must get the answers during it, and the command must print the texts.
func (a *adoption) drill(name string, during answers, texts ...string) {
	a.measure(name, limits{}, func() {
		var out string
		var err error
		var running sync.WaitGroup
		defer running.Wait()
		running.Go(func() {
			out, err = a.commandLine("drill start --evacuate us-west --service shop/web --ramp 2s --hold 20s --return 2s --watch-after 10s " +
				"--wait --context us-west")
		})
		a.awaitAnswers(during)
		running.Wait()
		for _, text := range texts {
			if err != nil || !strings.Contains(out, text) {
				a.Errorf("%s: got %v, want success and %q", name, err, text)
			}
		}
		a.awaitAnswers(allAtHome())
	})
}

// makeFull gives the Service web of a namespace the full form in both clusters.
func (a *adoption) makeFull(namespace string) {
	for _, c := range a.clusters {
		manifests, err := a.federator(a.Context(), "export", "web", "--keep-name=full", "--print", "-n", namespace, "--context", c.context)
		must.OK(a.T, err)
		a.inCluster(c, "annotate", "-n", namespace, "service", "web", keptname.PodsAnnotation+"=web-pods")
		a.until(c, "federator to list the own pods too", func(ctx context.Context) error {
			list, err := c.Core.DiscoveryV1().EndpointSlices(namespace).List(ctx, metav1.ListOptions{LabelSelector: keptname.Label})
			if err == nil && len(list.Items) == 0 {
				err = errors.New("it has added no slice")
			}
			return err
		})
		a.inCluster(c, "apply", "-f", a.writeFile("web.yaml", manifests))
	}
	for _, c := range a.clusters {
		a.inCluster(c, "wait", "-n", namespace, "serviceexport/web", "--for", `jsonpath={.status.conditions[?(@.type=="NameKept")].reason}=Full`)
	}
}

// remove ends one name in the full form with unexport, and another with uninstall. Afterwards the application is as it was.
func (a *adoption) remove() {
	unexport := "unexport web --context eu-central -n " + meshedNamespace
	a.fails("would stop working", unexport)
	a.succeeds("", unexport+" --force")
	a.until(a.central, "the added slices to be deleted", func(ctx context.Context) error {
		left, err := a.world.Kubectl(ctx, a.central.name, "get", "endpointslices", "-n", meshedNamespace, "-o", "name")
		if strings.Contains(left, "/web-federator-") {
			return errors.New(left)
		}
		return err
	})
	const uninstall = "uninstall --context us-west --from eu-central --drain 1s"
	if plan := a.succeeds("web."+meshedNamespace+".svc", uninstall+" --dry-run"); strings.Contains(plan, "web.shop.svc") {
		a.Error("the plan lists a name that has its own pods")
	}
	a.succeeds("was removed", uninstall+" --yes")
	a.expectNothingIn(a.west)
	for _, c := range a.clusters {
		a.inCluster(c, "diff", "-f", shopManifests)
	}
	a.awaitAnswers(allAtHome())
}

func (a *adoption) awaitCheck() { a.awaitOutput("", "check --context us-west --context eu-central") }

// awaitOutput repeats a command until it succeeds and prints a text.
func (a *adoption) awaitOutput(want, line string) {
	a.Helper()
	var out string
	eventually(a.T, 90*time.Second, "federator "+line, func(ctx context.Context) (err error) {
		if out, err = a.federator(ctx, strings.Fields(line)...); err == nil && !strings.Contains(out, want) {
			err = fmt.Errorf("want %q, got %s", want, out)
		}
		return err
	})
	a.Logf("$ federator %s\n%s", line, out)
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
