//go:build e2e && linux

package kube_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	mcs "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/imports"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// In these tests the pods never run. The tests write their status, and Kubernetes' own controllers write their slices.

// The addresses of the pods in us-west and in eu-central.
const westPod, euPod = "10.0.0.1", "10.1.0.1"

func TestKeptNames(t *testing.T) {
	suite.Full.Require(t)
	s := startTestbed(t, map[string]int{west: 3, eu: 1}, west, eu)
	for i, step := range []struct {
		name string
		play func(*fixture)
	}{
		{"a name is held only during an evacuation, and follows edits", heldAndEdited},
		{"a deployment tool that removes the key makes a drill unproven", heldAndDeployed},
		{"a held name is given back when its export is deleted", heldAndUnexported},
		{"export warns of a NetworkPolicy", behindNetworkPolicy},
		{"the last replica gives its names back, and the next one after a crash", heldAndStopped},
		{"a name works where its service never ran", neverRan},
		{"a whole namespace is exported, and refusals are explained", wholeNamespace},
		{"an export rule keeps a name in its cluster", deniedByRule},
		{"Istio's selector finds the endpoints of an import", besideIstio},
		{"a name overflows while the writer is dead", withoutWriter},
		{"nothing is left behind without replicas", withoutReplicas},
	} {
		t.Run(step.name, func(t *testing.T) {
			x := &fixture{t, s, fmt.Sprintf("kept-%d", i+1)}
			x.inNamespaces(west, eu)
			step.play(x)
		})
	}
}

// command runs federator against a cluster and the fixture's namespace.
func (x *fixture) command(region, line string) fleet.Result {
	return x.testbed.Run(append(strings.Fields(line), "-n", x.ns, "--context", region, "--kubeconfig", x.testbed.world.Kubeconfig)...)
}

func (x *fixture) kubectl(region string, args ...string) string {
	x.Helper()
	out, err := x.testbed.world.Kubectl(x.Context(), region, append([]string{"-n", x.ns}, args...)...)
	must.OK(x, err)
	return out
}

// deploy creates the Service web with one ready pod.
func (x *fixture) deploy(region, address string) *corev1.Service {
	x.Helper()
	core, labels := x.of(region).Clients.Core.CoreV1(), map[string]string{"app": "web"}
	service, err := core.Services(x.ns).Create(x.Context(), &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: "web"},
		Spec:       corev1.ServiceSpec{Selector: labels, Ports: []corev1.ServicePort{{Name: "http", Port: 80, TargetPort: intstr.FromInt32(8080)}}},
	}, metav1.CreateOptions{})
	must.OK(x, err)
	// Kubernetes makes a new pod unready if its node has been silent for a minute, so the pod gets a new node.
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: x.ns, Labels: map[string]string{corev1.LabelTopologyZone: "a"}}}
	_, err = core.Nodes().Create(x.Context(), node, metav1.CreateOptions{})
	must.OK(x, err)
	await.Until(x, soon, "the pod to be admitted", func() error {
		_, err := core.Pods(x.ns).Create(x.Context(), &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: "web-0", Labels: labels},
			Spec:       corev1.PodSpec{NodeName: node.Name, Containers: []corev1.Container{{Name: "web", Image: "web"}}},
		}, metav1.CreateOptions{})
		return err
	})
	x.setPod(region, address, corev1.ConditionTrue)
	x.leadsTo(region, "web", address)
	return service
}

func (x *fixture) setPod(region, address string, ready corev1.ConditionStatus) {
	x.Helper()
	patch := fmt.Sprintf(`{"status":{"phase":"Running","podIP":%q,"podIPs":[{"ip":%[1]q}],"conditions":[{"type":"Ready","status":%q}]}}`, address, ready)
	_, err := x.of(region).Clients.Core.CoreV1().Pods(x.ns).Patch(x.Context(), "web-0", types.MergePatchType, []byte(patch), metav1.PatchOptions{}, "status")
	must.OK(x, err)
}

// deployInBoth deploys web in both clusters, and keeps its name in the form overflow.
func (x *fixture) deployInBoth() (inWest *corev1.Service) {
	x.Helper()
	inWest = x.deploy(west, westPod)
	x.deploy(eu, euPod)
	for _, region := range []string{west, eu} {
		x.command(region, "export web --keep-name").OK(x)
	}
	x.imported(west, "web", west, eu)
	return inWest
}

func (x *fixture) makeFull(region string) {
	x.Helper()
	x.command(region, "export web --keep-name=full").OK(x)
	x.says(region, "web", "NameKept=True Full")
}

func (x *fixture) selected(region, selector string) []discoveryv1.EndpointSlice {
	x.Helper()
	list, err := x.of(region).Clients.Core.DiscoveryV1().EndpointSlices(x.ns).List(x.Context(), metav1.ListOptions{LabelSelector: selector})
	must.OK(x, err)
	return list.Items
}

// selects waits until the slices with some labels list exactly these ready addresses.
func (x *fixture) selects(region, selector string, want ...string) {
	x.Helper()
	await.Until(x, soon, fmt.Sprintf("the slices with %s in %s to list %v", selector, region, want), func() error {
		var got []string
		for _, s := range x.selected(region, selector) {
			for _, e := range s.Endpoints {
				if *e.Conditions.Ready {
					got = append(got, e.Addresses[0])
				}
			}
		}
		if slices.Sort(got); !slices.Equal(slices.Compact(got), want) {
			return fmt.Errorf("found %v", got)
		}
		return nil
	})
}

// leadsTo waits until kube-proxy would send the calls of a Service to exactly these addresses.
func (x *fixture) leadsTo(region, service string, want ...string) {
	x.Helper()
	x.selects(region, discoveryv1.LabelServiceName+"="+service, want...)
}

func (x *fixture) hasNoKeptSlices(region string) {
	x.Helper()
	await.Until(x, soon, "the added slices in "+region+" to be deleted", func() error {
		if left := x.selected(region, keptname.Label); len(left) > 0 {
			return errors.New(left[0].Name + " is left")
		}
		return nil
	})
}

// overflows makes the pod in us-west unready, and measures how soon its name leads to eu-central.
func (x *fixture) overflows() {
	x.Helper()
	began := time.Now()
	x.setPod(west, westPod, corev1.ConditionFalse)
	x.leadsTo(west, "web", euPod)
	x.Logf("the name overflowed after %s", time.Since(began).Round(time.Millisecond))
}

// overflow also runs without FULL=1, on the testbed of TestKEP1645.
func overflow(x *fixture) {
	before := x.deployInBoth()
	x.hasNoKeptSlices(west)
	x.overflows()

	x.setPod(eu, euPod, corev1.ConditionFalse) // two clusters without pods must not list each other
	x.leadsTo(west, "web")
	x.leadsTo(eu, "web")
	x.setPod(west, westPod, corev1.ConditionTrue)
	x.leadsTo(eu, "web", westPod)
	x.hasNoKeptSlices(west)

	x.command(eu, "unexport web").Fails(x, 1, "would stop working", "--force")
	x.command(eu, "unexport web --force").OK(x)
	x.hasNoKeptSlices(eu)
	after, err := x.of(west).Clients.Core.CoreV1().Services(x.ns).Get(x.Context(), "web", metav1.GetOptions{})
	must.OK(x, err)
	if after.ResourceVersion != before.ResourceVersion {
		x.Errorf("the Service was written to, which a GitOps tool would report as drift: %v", after.ManagedFields)
	}
}

func neverRan(x *fixture) {
	x.deploy(eu, euPod)
	x.command(eu, "export web").OK(x)
	x.imported(west, "web", eu)
	x.kubectl(west, "apply", "-f", x.testbed.Write(x.ns+".yaml", x.command(west, "export web --keep-name=full --print").OK(x).Out))
	x.says(west, "web", "NameKept=True Full")
	x.leadsTo(west, "web", euPod)
	x.command(west, "unexport web").Fails(x, 1, "selects no pods")
	x.kubectl(west, "delete", "service", "web")
	x.hasNoKeptSlices(west)
}

func wholeNamespace(x *fixture) {
	x.deploy(west, westPod)
	x.put(west, "db", corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone, Ports: web().Ports}, "10.0.0.2")
	x.put(west, "elsewhere", corev1.ServiceSpec{Type: corev1.ServiceTypeExternalName, ExternalName: "example.com"})
	x.command(west, "export db --keep-name").Fails(x, 1, "headless")
	printed := x.command(west, "export --all --keep-name --print").OK(x).Out
	x.Log(x.command(west, "export --all --keep-name").OK(x).Out)
	x.kubectl(west, "diff", "--server-side", "-f", x.testbed.Write(x.ns+".yaml", printed))
	x.imported(west, "web", west)
	x.command(west, "export --all --keep-name").OK(x) // must not export the derived Services
	if got := strings.Fields(x.kubectl(west, "get", "serviceexports", "-o", "jsonpath={.items[*].metadata.name}")); !slices.Equal(got, []string{"db", "web"}) {
		x.Errorf("got the exports %v", got)
	}
	x.kubectl(west, "annotate", "serviceexport", "db", keptname.Annotation+"=overflow")
	x.says(west, "db", "NameKept=False UnsupportedService")
	x.command(west, "unexport --all --except web --yes").OK(x)
	if got := x.kubectl(west, "get", "serviceexports", "-o", "jsonpath={.items[*].metadata.name}"); got != "web" {
		x.Errorf("after unexport, got the exports %q, want web", got)
	}
}

func deniedByRule(x *fixture) {
	x.deployInBoth()
	x.makeFull(west)
	x.overflows()
	rule := fmt.Sprintf("{apiVersion: federator.dev/v1alpha1, kind: ExportRule, metadata: {name: kept}, spec: {services: [%s/*], clusters: [region:%s]}}", x.ns, eu)
	x.testbed.Replicas(west)[0].CLI("apply", "--force", "-f", x.testbed.Write("rule.yaml", rule)).OK(x)
	x.says(west, "web", "NameKept=False ExportRefused")
	x.leadsTo(west, "web")
	x.setPod(west, westPod, corev1.ConditionTrue)
	x.leadsTo(west, "web", westPod)
}

// No Istio runs here. istiod reads the slices that lack this label; see endpointSliceSelector in its source.
func besideIstio(x *fixture) {
	x.deployInBoth()
	derived := imports.DerivedName(catalog.ServiceName{Namespace: x.ns, Name: "web"})
	seenByIstio := func(service string) string {
		return "!" + mcs.LabelServiceName + "," + discoveryv1.LabelServiceName + "=" + service
	}
	x.selects(west, seenByIstio(derived))
	x.kubectl(west, "label", "namespace", x.ns, "istio-injection=enabled")
	x.selects(west, seenByIstio(derived), westPod)
	x.overflows()
	x.selects(west, seenByIstio(derived), euPod)
	x.selects(west, seenByIstio("web"), euPod)
	x.selects(west, mcs.LabelServiceName+"=web", euPod)
	x.kubectl(west, "label", "namespace", x.ns, "istio-injection-")
	x.selects(west, seenByIstio(derived))
}

// The Lease of a writer that was killed stays for 15 seconds.
func withoutWriter(x *fixture) {
	x.deployInBoth()
	writer, err := x.testbed.writer(west)
	must.OK(x, err)
	writer.Kill()
	x.overflows()
	lease, err := x.of(west).Clients.Core.CoordinationV1().Leases(namespace).Get(x.Context(), imports.LeaseName, metav1.GetOptions{})
	must.OK(x, err)
	if holder := *lease.Spec.HolderIdentity; holder != writer.Name {
		x.Errorf("the name overflowed only after %s had taken the Lease", holder)
	}
}

func withoutReplicas(x *fixture) {
	x.deployInBoth()
	x.makeFull(west)
	x.evacuate(west)
	x.isHeld(west, euPod)
	for _, replica := range slices.Concat(x.testbed.Replicas(west), x.testbed.Replicas(eu)) {
		if replica.Running() {
			replica.Kill()
		}
	}
	x.command(eu, "unexport web --force").OK(x)
	x.hasNoKeptSlices(eu)

	stop := x.watchForGaps(west)
	x.inCluster(west, "uninstall --force --yes").OK(x)
	x.isGivenBack(west, westPod)
	stop()
}
