package intents

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// A user edits one policy 20 times more than the burst allows, while no time passes.
func TestPolicyChangesAreRateLimitedPerNamespace(t *testing.T) {
	withRegistrar(t, func(t *testing.T, f *registrarFixture) {
		f.create("a")
		for i := range namespaceChangeBurst + 20 {
			f.server.mu.Lock()
			next := f.server.policies["a"].DeepCopy()
			next.Generation = int64(i + 2)
			next.Spec.OverprovisioningPercent = int32(100 + i)
			f.server.policies["a"] = next
			f.server.mu.Unlock()
			f.syncInformer()
			f.reconcileOnce()
		}
		if f.federation.puts != namespaceChangeBurst {
			t.Errorf("expected %d changes to arrive, found %d", namespaceChangeBurst, f.federation.puts)
		}
		const want = "the policies in namespace shop or in the cluster change too often; a namespace can make one change every 10s"
		if why := f.putFailures; len(why) != 1 || !strings.Contains(why[f.origin("a")], want) {
			t.Errorf("expected the reason for the delay, found %q", why)
		}
	})
}

// The first of five writes to the federation times out. The registrar must not wait as long for each of the other four.
func TestRegistrarSkipsRemainingWritesAfterTimeout(t *testing.T) {
	withRegistrar(t, func(t *testing.T, f *registrarFixture) {
		for i := range 5 {
			f.create(fmt.Sprintf("p%d", i))
		}
		f.federation.putErr, f.federation.slow = errors.New("no majority"), true
		f.reconcileOnce()
		if f.federation.puts != 1 {
			t.Errorf("expected one attempt, found %d", f.federation.puts)
		}
		if len(f.putFailures) != 5 || !strings.Contains(f.putFailures[f.origin("p4")], "cannot accept writes") {
			t.Errorf("expected a reason for all five policies, found %q", f.putFailures)
		}
	})
}
