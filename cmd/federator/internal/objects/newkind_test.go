package objects

import (
	"testing"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/test/support/kindtest"
)

func cachePolicy(service, seconds string) string {
	return document("CachePolicy", "shop/"+service, "{targetRefs: [{kind: Service, name: "+service+"}], seconds: "+seconds+"}")
}

// kindtest declares CachePolicy, a kind that exists only in tests. The commands must handle it without any code of their own.
func TestNewPolicyKindIsAppliedListedAndValidated(t *testing.T) {
	kindtest.Declare(t, state.Protocol)
	a := newAgent(t, builtin.Kinds())

	// cachePolicy takes the target service, and the value of the field "seconds".
	a.fails(cachePolicy("checkout", "0"), "apply -f -", "seconds: expected at least 1")
	a.fails(document("CachePolicy", "shop/a", "{seconds: 1}"), "apply -f -", "targetRefs")

	// The service checkout exists, and the service "missing" does not.
	a.succeeds(checkoutService+cachePolicy("checkout", "73")+cachePolicy("missing", "1"), "apply -f -", "cachepolicy/shop/checkout created")
	a.succeeds(noStdin, "get cachepolicies shop/checkout", "SECONDS", "73", "Accepted")
	a.succeeds(noStdin, "get cachepolicy shop/missing", "TargetNotFound")
	a.succeeds(noStdin, "get cachepolicy shop/checkout -o yaml", "kind: CachePolicy\n", "seconds: 73\n")
	// Storing the kind has raised the region to the Raft protocol that it requires.
	a.node.Read(func(st *state.State) {
		if st.About().Protocol != state.Protocol {
			t.Errorf("expected the region at protocol %d, found %d", state.Protocol, st.About().Protocol)
		}
	})
	a.succeeds(noStdin, "delete cachepolicy shop/missing", "deleted")
	if statuses := a.server.Catalog.TrafficStatuses(); len(statuses) != 1 {
		t.Errorf("expected the status of one policy, found %+v", statuses)
	}
}

func TestNewPolicyKindWaitsForItsProtocol(t *testing.T) {
	kindtest.Declare(t, state.Protocol+1) // the kind requires a newer Raft protocol than the replica supports
	a := newAgent(t, builtin.Kinds())
	a.fails(cachePolicy("checkout", "1"), "apply -f -", "upgrade us-west/a first")

	// The state machine refuses it too, whoever proposes it.
	put := &state.PutObject{Spec: []byte("{}")}
	put.Kind, put.Name = "cachepolicy", "shop/checkout"
	_, err := a.Propose(t.Context(), state.Meta{Actor: "test"}, put)
	if err == nil {
		t.Fatal("the object was stored, want it to be refused")
	}
	contains(t, "the proposal", err.Error(), []string{"protocol"})
}
