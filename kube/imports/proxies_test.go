package imports

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/persistent"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/proxyrules"
	"github.com/federator/federator/test/support/testcatalog"
)

// misread returns an error if a proxy uses a backend that kube-proxy does not, or has none although kube-proxy has a ready one.
// A lane counts as the same backend on every gateway.
func (n *networked) misread(rule proxyrules.Rule) error {
	want := proxyrules.KubeProxy().Backends(n.in.Facts.Slices, "http")[0]
	isRight := func(got netip.AddrPort) bool {
		return slices.ContainsFunc(want, func(w netip.AddrPort) bool {
			return w == got || w.Port() == got.Port() && n.destination(got).Cluster != "" && n.isGateway(got.Addr())
		})
	}
	for _, got := range rule.Backends(n.in.Facts.Slices, "http") {
		if len(got) == 0 && len(n.readyEndpoints()) > 0 || slices.ContainsFunc(got, func(at netip.AddrPort) bool { return !isRight(at) }) {
			return fmt.Errorf("%s uses %v, and kube-proxy %v", rule.Name, got, want)
		}
	}
	return nil
}

func (n *networked) isGateway(a netip.Addr) bool {
	_, is := n.in.Conditions.Topology.Health[a.String()]
	return is
}

func withTargetPort(b catalog.Backend, port uint16) catalog.Backend {
	for i := range b.Set.Endpoints {
		b.Set.Endpoints[i].Ports = map[string]uint16{"http": port}
	}
	return b
}

// The cluster's nodes do not show the proxy here, so the slices themselves must be unambiguous.
func TestEveryProxyFollowsAFailoverToAnotherNetwork(t *testing.T) {
	for name, fail := range map[string]func(*networked){
		"the local pods are not ready": func(n *networked) {
			n.setExports(t, backend("west-1@us-west/a", unhealthy(2)), remotePods(4))
		},
		"the region is evacuated": func(n *networked) {
			n.in.Service.Evacuations = testcatalog.Evacuations("us-west")
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNetworked(t, backend(healthyPods(2)), remotePods(4))
			n.settle(t)
			fail(n)
			n.expectTargets(t, "http", targetCounts{{Service: "checkout", Cluster: "east-1", Port: 80}: 4})
			for _, rule := range []proxyrules.Rule{proxyrules.OVN11(), proxyrules.OVN13(), proxyrules.Cilium117(), proxyrules.EnvoyGateway()} {
				if err := n.misread(rule); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

func TestNoProxyUsesAnEvacuatedCluster(t *testing.T) {
	n := newNetworked(t, backend(healthyPods(2)), backend("west-2@us-west/a", healthy(3)))
	n.settle(t)
	e := &catalog.ActiveEvacuation{Share: unit, Phase: catalog.PhaseHold}
	e.ScopedEvacuation = catalog.ScopedEvacuation{Scope: catalog.Scope{Region: "us-west", Cluster: "west-1"}, Target: unit}
	e.Object = &catalog.Object{ObjectKey: e.Scope.Key(catalog.KindScopedEvacuation)}
	n.in.Service.Evacuations = []*catalog.ActiveEvacuation{e}
	n.expectTargets(t, "http", targetCounts{{Local: true}: 3})
	for _, rule := range []proxyrules.Rule{proxyrules.Cilium117(), proxyrules.EnvoyGateway()} {
		if err := n.misread(rule); err != nil {
			t.Error(err)
		}
	}
}

// west-2 is in the local network, but its pods listen on another port.
func TestProxiesUseOnlyTheBackendsThatAreMeant(t *testing.T) {
	pods := rapid.StringMatching("[hhhdux]{0,5}")
	rapid.Check(t, func(rt *rapid.T) {
		n := newBalancing(t, rapid.IntRange(0, 2).Draw(rt, "balancing lanes"), remotePods(1))
		n.in.onePort = rapid.Bool().Draw(rt, "OVN")
		rules := []proxyrules.Rule{proxyrules.Cilium117(), proxyrules.EnvoyGateway(), proxyrules.OVN13()}
		if n.in.onePort {
			rules = append(rules, proxyrules.OVN11())
		}
		for range 3 {
			n.evacuate(catalog.Scope{})
			n.in.Conditions.Policies = persistent.Map[catalog.Policy]{}
			switch rapid.IntRange(0, 2).Draw(rt, "policy") {
			case 1:
				n.evacuate(catalog.Scope{Region: "us-west"})
			case 2:
				n.setRegionWeights(map[string]uint32{"us-west": rapid.Uint32Range(1, 9).Draw(rt, "weight"), "us-east": 5})
			}
			n.setExports(t,
				backend("west-1@us-west/a", "h", pods.Draw(rt, "west-1")),
				withTargetPort(backend("west-2@us-west/b", "u", pods.Draw(rt, "west-2")), 80),
				backend("east-1@us-east/a", "u", pods.Draw(rt, "east-1")))
			n.in.Service.Backends[1].Health[0] = rapid.SampledFrom([]catalog.Health{catalog.Healthy, catalog.Draining}).Draw(rt, "first")
			n.settle(t)
			for _, rule := range rules {
				if err := n.misread(rule); err != nil {
					rt.Fatal(err)
				}
			}
		}
	})
}

func TestOVNGetsTheTargetPortWithMostTrafficAndTheImportSaysSo(t *testing.T) {
	for name, c := range map[string]struct {
		weights   map[string]uint32
		want      targetCounts
		misplaced string
	}{
		"mostly local":  {map[string]uint32{"us-west": 60, "us-east": 40}, targetCounts{{Local: true}: 4}, "40 %"},
		"mostly remote": {map[string]uint32{"us-west": 10, "us-east": 90}, targetCounts{{Service: "checkout", Cluster: "east-1", Port: 80}: 1}, "10 %"},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNetworked(t, backend(healthyPods(4)), remotePods(2))
			n.in.onePort = true
			n.setRegionWeights(c.weights)
			n.expectTargets(t, "http", c.want)
			got := findCondition(t, n.in.Facts.Import.Status.Conditions, "Ready").Message
			if !strings.Contains(got, c.misplaced) || !strings.Contains(got, "OVN-Kubernetes") {
				t.Errorf("expected a message about %s and the proxy, found %q", c.misplaced, got)
			}
		})
	}
}

func TestWriterRecognizesOVNByItsNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		fed.export(t, backend("west-1@us-west/a", healthy(2)), withTargetPort(backend("west-2@us-west/a", healthy(1)), 80))
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		expect := func(want ...string) {
			t.Helper()
			advance(5 * time.Second)
			if diff := cmp.Diff(want, api.readySources(t)); diff != "" {
				t.Errorf("ready endpoints (-want +got):\n%s", diff)
			}
		}
		expect("west-1", "west-1", "west-2")
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node", Annotations: map[string]string{"k8s.ovn.org/node-subnets": "{}"}}}
		_, err := api.core.CoreV1().Nodes().Create(t.Context(), node, metav1.CreateOptions{})
		must.OK(t, err)
		expect("west-1", "west-1")
		must.OK(t, api.core.CoreV1().Nodes().Delete(t.Context(), node.Name, metav1.DeleteOptions{}))
		expect("west-1", "west-1", "west-2")
	})
}
