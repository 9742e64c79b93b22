package intents

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"

	"github.com/federator/federator/kube/api/v1alpha1"
)

func TestRoundRobinAlternatesNamespaces(t *testing.T) {
	var objects []*v1alpha1.ResolutionPolicy
	for _, of := range []struct {
		namespace string
		n         int
	}{{"a", 5}, {"b", 1}, {"c", 2}} {
		for i := range of.n {
			p := testPolicy(fmt.Sprintf("p%d", i), "checkout", 0)
			p.Namespace = of.namespace
			objects = append(objects, p)
		}
	}
	for turn, want := range [][]string{
		{"a/p0", "b/p0", "c/p0", "a/p1", "c/p1", "a/p2", "a/p3", "a/p4"},
		{"b/p0", "c/p0", "a/p0", "c/p1", "a/p1", "a/p2", "a/p3", "a/p4"},
		{"c/p0", "a/p0", "b/p0", "c/p1", "a/p1", "a/p2", "a/p3", "a/p4"},
		{"a/p0", "b/p0", "c/p0", "a/p1", "c/p1", "a/p2", "a/p3", "a/p4"},
	} {
		var got []string
		for _, p := range roundRobin(objects, turn) {
			got = append(got, p.Namespace+"/"+p.Name)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("turn %d (-want +got):\n%s", turn, diff)
		}
	}
	if roundRobin([]*v1alpha1.ResolutionPolicy{}, 7) != nil {
		t.Error("expected nil for no objects")
	}
}

func TestPolicyChangesAreRateLimitedPerNamespace(t *testing.T) {
	o := newRegistrarFixture(t)
	o.create("a")
	ctx := t.Context()
	for i := range namespaceChangeBurst + 20 {
		o.server.mu.Lock()
		next := o.server.have["a"].DeepCopy()
		next.Generation, next.Spec.OverprovisioningPercent = int64(i+2), int32(100+i)
		o.server.have["a"] = next
		o.server.mu.Unlock()
		o.syncInformer()
		o.stepPolicies(ctx)
	}
	if o.federation.puts < namespaceChangeBurst || o.federation.puts > namespaceChangeBurst+5 { // a slow run earns a few more
		t.Errorf("expected some %d changes to arrive, found %d", namespaceChangeBurst, o.federation.puts)
	}
	if why := slices.Collect(func(yield func(string) bool) {
		for _, w := range o.stuck {
			yield(w)
		}
	}); len(why) != 1 || !strings.Contains(why[0],
		"the policies in namespace shop or in the cluster change too often; a namespace can make one change every 10s") {
		t.Errorf("expected the reason for the delay, found %q", why)
	}
}

func TestRegistrarSkipsRemainingWritesAfterTimeout(t *testing.T) {
	o := newRegistrarFixture(t)
	for i := range 5 {
		o.create(fmt.Sprintf("p%d", i))
	}
	o.federation.fails, o.federation.slow = errors.New("no majority"), true
	// The fake clock makes the timeout independent of the machine's speed.
	synctest.Test(t, func(t *testing.T) { o.stepPolicies(t.Context()) })
	if o.federation.puts != 1 || len(o.stuck) != 5 || !strings.Contains(o.stuck[o.origin("p4")], "cannot accept writes") {
		t.Errorf("expected one attempt, and all five to say why, found %d and %q", o.federation.puts, o.stuck)
	}
}

func TestDrillsBeginInTheOrderOfTheirAge(t *testing.T) {
	old, young := testDrill("z"), testDrill("a")
	young.CreationTimestamp.Time = t0.Add(time.Second)
	s := newDrillFixture(t, young, old)
	s.step(sameWriter)
	var order []types.UID
	for _, start := range s.in.Plan().Starts {
		order = append(order, start.UID)
	}
	if fmt.Sprint(order) != "[z-uid a-uid]" {
		t.Errorf("expected the oldest first, found %v", order)
	}
}
