//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

var nodeDeaths = flag.Int("node-deaths", 1, "how often TestDeadNode measures")

// deadNodeLimit is far below the 20 s after which these clusters give up on a node, and leaves room for a busy machine.
const deadNodeLimit = 8 * time.Second

// The second node of a cluster loses its network. It has one of the two pods of a service, and the only local pod of a service
// that also runs abroad. A pod on the first node calls both by their clusterset names, through kube-proxy.
func TestDeadNode(t *testing.T) { playDeadNode(t, false) }

// The node also has one of three replicas. That founded the region, and so is its leader, its health owner and the writer of the
// imports. Those roles then move, so that the test measures only once.
func TestDeadNodeWithTheHealthOwner(t *testing.T) { playDeadNode(t, true) }

func playDeadNode(t *testing.T, withOwner bool) {
	f := ownWorld(t, controlplane.Options{
		Clusters: []string{"home", "abroad"},
		Profiles: map[string]controlplane.Profile{"home": {SecondNode: true}},
	})
	home, abroad := f.clusters[0], f.clusters[1]
	first, second := home.real.NodeNames()[0], home.real.NodeNames()[1]
	s := newShop(t, f, "nodes")
	kubectl := func(args ...string) {
		_, err := f.world.Kubectl(t.Context(), home.name, args...)
		must.OK(t, err)
	}
	kubectl("cordon", second)
	kubectl("-n", "kube-system", "delete", "pods", "--field-selector", "spec.nodeName="+second) // CoreDNS must survive
	kubectl("-n", "kube-system", "wait", "--for=condition=Ready", "--timeout=2m", "pods", "--all")
	scheduleOn := func(node string) {
		kubectl("cordon", first, second)
		kubectl("uncordon", node)
	}
	if withOwner {
		scheduleOn(second)
	}
	s.succeeds("runs as region",
		"install --context home --replicas 1 --trust-domain "+trustDomain+" --recovery-key-file "+f.dir+"/recovery.key")
	if withOwner {
		scheduleOn(first)
		s.succeeds("", "install --context home --replicas 3")
	}
	s.succeeds("is linked", "join --install --context abroad --to home --replicas 1")
	must.OK(t, f.each(t.Context(), f.equip))
	s.open(home, "spread", 1)
	s.open(abroad, "single", 1)
	s.answered("spread", map[string]string{home.name: home.name})
	scheduleOn(second)
	s.scale(home, "spread", 2)
	s.open(home, "single", 1)

	deaths := *nodeDeaths
	if withOwner {
		deaths = 1
	}
	for range deaths {
		kubectl("-n", s.namespace, "wait", "--for=jsonpath={.status.readyReplicas}=2", "--timeout=2m", "deployment/spread-home")
		s.answered("single", map[string]string{home.name: home.name})
		measureDeadNode(s, home, second, withOwner)
	}
	if withOwner {
		return
	}

	// With the nodes' daemon, a client without a timeout is freed from its connection.
	s.loadProgram(t)
	s.succeeds("", "install --context home --node-daemon")
	s.awaitDaemons(home)
	s.answered("single", map[string]string{home.name: home.name})
	scheduleOn(first)
	keeper := s.deployCaller(home, "keeper", []string{"/program", "call", "keep", "http://" + s.name("single") + "./"})
	keeper.awaitAnswersOf(home)
	must.OK(t, home.real.Disconnect(second))
	died := time.Now()
	keeper.awaitAnswersOf(abroad)
	t.Logf("a kept connection moved %s after its node died", keeper.firstAnswerOf(abroad, died))
	must.OK(t, home.real.Reconnect(second))
}

func measureDeadNode(s *shop, home *cluster, node string, withOwner bool) {
	var clients []*steadyClient
	for _, service := range []string{"spread", "single"} {
		c := &steadyClient{name: service, address: home.caller.Status.PodIP, url: "http://" + s.name(service) + "."}
		eventually(s.T, time.Minute, "an answer of "+service, func(ctx context.Context) error { return c.expectAnswers(ctx, service) })
		c.start(s.T)
		defer c.stop()
		clients = append(clients, c)
	}
	callUntil := func(end time.Time) {
		for _, c := range clients {
			c.awaitCalls(s.T, end)
		}
	}
	callUntil(time.Now().Add(3 * time.Second))
	if p := (&plainClient{shop: s, home: home}); withOwner && p.replica(p.writer()).Spec.NodeName != node {
		s.Fatal("the writer of the imports is not on the node that will die")
	}
	must.OK(s.T, home.real.Disconnect(node))
	died := time.Now()
	callUntil(died.Add(3 * time.Second))
	if !withOwner { // check runs in the first replica
		if err := explainsDeadNode(s, home, node); err != nil {
			s.Error(err)
		}
	}
	callUntil(died.Add(30 * time.Second))
	for _, c := range clients {
		_, failed := c.take()
		if len(failed) == 0 {
			s.Fatalf("%s: no call has reached the dead node", c.name)
		}
		took := failed[len(failed)-1].began.Sub(died)
		s.Logf("%s: %d calls failed, and the last began %.2f s after the node died", c.name, len(failed), took.Seconds())
		if took > deadNodeLimit {
			s.Errorf("%s: calls failed for more than %s", c.name, deadNodeLimit)
		}
	}
	must.OK(s.T, home.real.Reconnect(node))
}

// explainsDeadNode returns an error unless check names the node, and endpoints does so in the other region.
func explainsDeadNode(s *shop, home *cluster, node string) (err error) {
	if found, checkErr := home.check(s.Context()); !strings.Contains(found.String(), "node-unreachable") {
		err = errors.Join(fmt.Errorf("check does not report the node: %v", found), checkErr)
	}
	for _, service := range []string{"spread", "single"} {
		out, execErr := s.cluster("abroad").exec(s.Context(), firstPod, "/federator", "endpoints", s.namespace+"/"+service)
		if !strings.Contains(out, "its node "+node+" does not answer") {
			err = errors.Join(err, fmt.Errorf("endpoints does not name the node:\n%s", out), execErr)
		}
	}
	return err
}
