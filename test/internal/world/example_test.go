//go:build e2e

package world_test

import (
	"testing"
	"time"

	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/network/wan"
	"github.com/federator/federator/test/internal/world"
)

func TestCallsStayEncryptedWhenTheyFailOverToAnotherRegion(t *testing.T) {
	t.Parallel()
	w := world.Start(t, world.Region{Name: "west"}, world.Region{Name: "east"})
	near := w.Machine("west", "near")
	far := w.Machine("east", "far")
	caller := w.Machine("west", "caller")
	w.Link(caller, far, wan.RTT(80*time.Millisecond))
	near.As("shop/web").Serve("shop/web", 8080, "a secret from west", "--mesh")
	far.As("shop/web").Serve("shop/web", 8080, "a secret from east", "--mesh")
	client := caller.AsCaller("shop/frontend").Program("--mesh")

	capture := w.Capture("a secret")
	calls := load.Start(t, 50*time.Millisecond, client.Get(world.URL("shop/web", 8080)).Within(5*time.Second))
	calls.AwaitAnswers(20, "a secret from west")
	near.PowerOff()
	calls.AwaitAnswers(20, "a secret from east")

	outcomes := calls.Stop()
	t.Logf("%d of %d calls failed", len(outcomes.Failures()), len(outcomes))
	if flows := capture.Plaintext(); len(flows) > 0 {
		t.Errorf("the secret was readable from %v", flows)
	}
}
