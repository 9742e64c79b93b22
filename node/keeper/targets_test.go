package keeper

import (
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/machine/rescue"
)

func TestTheStateOfATarget(t *testing.T) {
	address := netip.MustParseAddrPort("10.2.0.9:8080")
	targets := newTargets()
	now := time.Now()
	set := func(service string, state rescue.State) {
		name := catalog.ServiceName{Namespace: "shop", Name: service}
		uses := map[netip.AddrPort][]rescue.Use{}
		if state != 0 {
			uses[address] = []rescue.Use{{Service: name, Region: "east", Cluster: "east-1", State: state, Pod: address.Addr()}}
		}
		targets.replace(name, uses, now)
	}
	removeBoth := func() {
		set("web", 0)
		set("cart", 0)
	}
	for _, step := range []struct {
		name string
		do   func()
		want rescue.State
	}{
		{"a ready pod", func() { set("web", rescue.Serving) }, rescue.Serving},
		{"a ready pod is said to be dead", func() { targets.markDead(map[deadPod]bool{{"east-1", address.Addr()}: true}) }, rescue.Serving},
		{"it fails", func() { set("web", rescue.Left) }, rescue.Left},
		{"another cluster has a dead pod there", func() { targets.markDead(map[deadPod]bool{{"east-2", address.Addr()}: true}) }, rescue.Left},
		{"its node is dead", func() { targets.markDead(map[deadPod]bool{{"east-1", address.Addr()}: true}) }, rescue.Lost},
		{"its service changes", func() { set("web", rescue.Left) }, rescue.Lost},
		{"a pod of another service gets the address", func() { set("cart", rescue.Serving) }, rescue.Serving},
		{"both leave the catalog", removeBoth, rescue.Left},
		{"time passes", func() { now = now.Add(goneFor) }, rescue.Left},
		{"they expire", removeBoth, 0},
	} {
		step.do()
		if found := targets.state(address); found != step.want {
			t.Fatalf("%s: expected the state %d, found %d", step.name, step.want, found)
		}
	}
	if len(targets.byAddress)+len(targets.byService)+len(targets.expires) > 0 {
		t.Errorf("expected nothing to remain, found %+v", targets)
	}
}
