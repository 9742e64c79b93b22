//go:build e2e && linux

package clusters

import (
	"context"
	"flag"
	"testing"
	"time"

	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

var blackouts = flag.Int("blackouts", 1, "how often TestDarkRegion measures")

// darkRegionLimit leaves room for a busy machine. The figures that the test logs are its result.
const darkRegionLimit = 8 * time.Second

// A pod calls a clusterset IP 20 times a second, through kube-proxy. The region that serves it loses all packets, and a third
// region has to take over.
func TestDarkRegion(t *testing.T) {
	f := ownWorld(t, controlplane.Options{Clusters: []string{"home", "near", "far"}})
	home, near, far := f.clusters[0], f.clusters[1], f.clusters[2]
	s := newShop(t, f, "dark")
	s.succeeds("runs as region",
		"install --context home --replicas 1 --trust-domain "+trustDomain+" --recovery-key-file "+f.dir+"/recovery.key")
	s.succeeds("is linked", "join --install --context near --to home --replicas 1")
	s.succeeds("is linked", "join --install --context far --to home --replicas 1")
	must.OK(t, f.each(t.Context(), f.equip))
	s.open(near, "checkout", 1)
	s.open(far, "checkout", 1)
	s.prefer(home, "checkout", near, far)

	for range *blackouts {
		s.answered("checkout", map[string]string{home.name: near.name})
		c := &steadyClient{address: home.caller.Status.PodIP, url: "http://" + s.address(home, "checkout"), interval: 50 * time.Millisecond}
		c.start(t)
		eventually(t, 3*time.Minute, "the end of the ramp", func(ctx context.Context) (err error) {
			for i := 0; i < 200 && err == nil; i++ {
				err = c.expectAnswers(ctx, "checkout-"+near.name)
			}
			return err
		})
		c.awaitCalls(t, time.Now().Add(5*time.Second))
		c.take()
		must.OK(t, f.world.Cut(near.real, home.real))
		dark := time.Now()
		must.OK(t, f.world.Cut(near.real, far.real))
		c.awaitCalls(t, dark.Add(darkRegionLimit+2*time.Second))
		_, failed := c.take()
		c.stop()
		if len(failed) == 0 {
			t.Fatal("no call has gone to the dark region")
		}
		took := failed[len(failed)-1].began.Sub(dark)
		t.Logf("%d calls failed, and the last began %.2f s after the region went dark", len(failed), took.Seconds())
		if took > darkRegionLimit {
			t.Errorf("calls failed for more than %s", darkRegionLimit)
			for _, call := range failed {
				t.Logf("at %.2f s: %v", call.began.Sub(dark).Seconds(), call.err)
			}
		}
		must.OK(t, f.world.Heal())
	}
}
