package deadnodes

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/federator/federator/catalog"
)

// In these tests node N has the address 10.N.N.1, and its pod of namespace I has 10.N.N.(I+2).
const kubelet = -1

func address(node, namespace int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, byte(node >> 8), byte(node), byte(namespace + 2)}), 80)
}

func testNode(i int) Node { return Node{Name: fmt.Sprint(i), Kubelet: address(i, kubelet)} }

func serviceIn(namespace int) catalog.ServiceName {
	return catalog.ServiceName{Namespace: fmt.Sprint("ns", namespace), Name: "web"}
}

// unanswered reports whether a witness does not answer.
type unanswered func(node, namespace int) bool

func nothing(int, int) bool { return false }

func nodes(all ...int) unanswered {
	return func(node, _ int) bool { return slices.Contains(all, node) }
}

func clusterOf(size, namespaces int) *detector {
	d := newDetector()
	for namespace := range namespaces {
		location := Location{}
		for i := range size {
			location[testNode(i)] = address(i, namespace)
		}
		d.locate(serviceIn(namespace), location)
	}
	return &d
}

// play runs rounds, and returns the largest number of probes in one of them.
func (d *detector) play(rounds int, isSilent unanswered) (most int) {
	for range rounds {
		sample, suspects := d.plan()
		probes := 0
		for _, v := range slices.Concat(sample, suspects) {
			probes += len(v.addresses)
		}
		d.record(sample, suspects, func(a netip.AddrPort) bool {
			b := a.Addr().As4()
			return !isSilent(int(b[1])<<8|int(b[2]), int(b[3])-2)
		})
		most = max(most, probes)
	}
	return most
}

func (d *detector) dead() (names []string) {
	for _, n := range d.nodes {
		if n.isDead() {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}

func TestDetector(t *testing.T) {
	kubelets := func(_, namespace int) bool { return namespace == kubelet }
	podsOf0 := func(node, namespace int) bool { return node == 0 && namespace != kubelet }
	firstPodOf0 := func(node, namespace int) bool { return node == 0 && namespace == 0 }
	either := func(a, b unanswered) unanswered { return func(n, ns int) bool { return a(n, ns) || b(n, ns) } }
	type step struct {
		rounds     int
		unanswered unanswered
		dead       []string
	}
	calm, node0 := step{2, nothing, nil}, []string{"0"}
	for name, tc := range map[string]struct {
		namespaces int
		steps      []step
	}{
		"a node dies and returns":                       {1, []step{calm, {3, nodes(0), nil}, {1, nodes(0), node0}, {1, nothing, nil}}},
		"any witness revives it":                        {2, []step{calm, {4, nodes(0), node0}, {1, podsOf0, nil}}},
		"half of the nodes die":                         {1, []step{calm, {4, nodes(0, 1), []string{"0", "1"}}}},
		"short outages":                                 {1, []step{calm, {3, nodes(0), nil}, {1, nothing, nil}, {3, nodes(0), nil}}},
		"a node never answered":                         {2, []step{{50, nodes(0), nil}}},
		"a policy blocks all pods":                      {2, []step{calm, {50, podsOf0, nil}}},
		"a node dies behind a policy for one namespace": {2, []step{calm, {2, firstPodOf0, nil}, {4, nodes(0), node0}}},
		"the prober hears only its own node":            {1, []step{calm, {50, nodes(0, 1, 2), nil}, {3, nodes(0), nil}}},
		"a dead node stays dead while it is cut off":    {1, []step{calm, {4, nodes(0), node0}, {9, nodes(0, 1, 2), node0}}},
		"Kubernetes disagrees for two minutes":          {1, []step{calm, {maxMissed, nodes(0), node0}, {50, nodes(0), nil}}},
		"without kubelets, a node dies":                 {2, []step{{2, kubelets, nil}, {4, either(kubelets, nodes(0)), node0}}},
		"without kubelets, one pod goes":                {2, []step{{2, kubelets, nil}, {50, either(kubelets, firstPodOf0), nil}}},
		"without kubelets, the only namespace closes":   {1, []step{{2, kubelets, nil}, {50, either(kubelets, podsOf0), nil}}},
		"a firewall closes, and later a policy": {1, []step{
			calm, {reviewEvery + 1, kubelets, nil}, {50, either(kubelets, podsOf0), nil},
		}},
	} {
		d := clusterOf(4, tc.namespaces)
		for i, s := range tc.steps {
			for range s.rounds {
				d.play(1, s.unanswered)
				if s.dead == nil && d.dead() != nil {
					t.Fatalf("%s, step %d: %v are dead, want none", name, i, d.dead())
				}
			}
			if !slices.Equal(d.dead(), s.dead) {
				t.Errorf("%s, step %d: %v are dead, want %v", name, i, d.dead(), s.dead)
			}
		}
	}
}

func TestDetectorForgetsDeletedPods(t *testing.T) {
	d := clusterOf(4, 2)
	onlyPods := func(_, namespace int) bool { return namespace == kubelet }
	d.play(2, onlyPods)
	d.locate(serviceIn(0), nil)
	d.play(50, func(node, namespace int) bool { return node == 0 || onlyPods(node, namespace) })
	if d.dead() != nil {
		t.Error("a deleted pod has counted as the second witness")
	}
	d.locate(serviceIn(1), nil)
	if probes := d.play(1, nothing); probes+len(d.nodes)+len(d.locations) > 0 {
		t.Errorf("%d probes and %d nodes are left", probes, len(d.nodes))
	}
}

func TestDetectorLimitsItsProbesInALargeCluster(t *testing.T) {
	const size, zone, pass = 5000, 1666, 5000 / nodesPerRound
	d := clusterOf(size, 10)
	d.play(pass, nothing)
	if most := d.play(pass, nothing); most != nodesPerRound {
		t.Errorf("a round at rest has %d probes, want %d", most, nodesPerRound)
	}
	most := d.play(pass+unansweredRounds, func(node, _ int) bool { return node < zone })
	if len(d.dead()) != zone || most > 1500 {
		t.Errorf("%d of a zone's %d nodes are dead, after up to %d probes in a round", len(d.dead()), zone, most)
	}
	d = clusterOf(size, 10)
	d.play(pass, nothing)
	most = d.play(4*pass, func(node, _ int) bool { return node != 0 })
	if d.dead() != nil || most > nodesPerRound*maxWitnesses {
		t.Errorf("a prober that is cut off finds %d dead nodes, with up to %d probes in a round", len(d.dead()), most)
	}
}
