package objects

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/test/support/must"
)

// store writes the state of a rollout directly to Raft, because the test agent does not run rollouts.
func (a *agent) store(kind catalog.ObjectKind, name string, value any) {
	a.t.Helper()
	spec, err := json.Marshal(value)
	must.OK(a.t, err)
	var cmd state.Command = &state.PutObject{ObjectKey: catalog.ObjectKey{Kind: kind, Name: name}, Spec: spec}
	if kind != "rollout" { // runs, ballots and active backends are stored per region, by another command
		key := catalog.ObjectKey{Kind: kind, Name: canary.ObjectName(name, "us-west")}
		cmd = &state.PutRollout{Rollout: name, Writes: []state.RolloutWrite{{ObjectKey: key, Spec: spec}}}
	}
	for _, cmd := range []state.Command{&state.RaiseProtocol{Protocol: state.Protocol}, cmd} {
		_, err = a.Propose(a.t.Context(), state.Meta{Actor: "test"}, cmd)
		must.OK(a.t, err)
	}
}

func inShop(name string) traffic.Name { return traffic.Name{Namespace: "shop", Name: name} }

func (a *agent) activeBackend(service string) string {
	return a.server.Catalog.RolloutsOf(catalog.ServiceName(inShop(service))).Active.Backend.Name
}

// Applying a Rollout usually starts it. When "get all" copies the objects to a new federation, an aborted rollout must not start
// again, and a finished one must keep its new version as the active backend.
func TestRolloutsThatHadEndedStayEndedInAnotherFederation(t *testing.T) {
	old := newAgent(t, builtin.Kinds())
	spec := func(service string) canary.Spec {
		return canary.Spec{Strategy: canary.Strategy{Service: service, To: service + "-v2"}}
	}
	// The rollout of web was aborted.
	aborted := canary.Rollout{
		ID: "web-1", Service: inShop("web"), From: inShop("web"), Sequence: 1, Spec: spec("web").WithDefaults(),
		Members: []string{"us-west"}, Region: "us-west",
	}
	aborted.Spec.Regions = aborted.Members
	old.store("rollout", "shop/web", spec("web"))
	old.store(catalog.KindRolloutRun, "web-1", aborted)
	old.store(catalog.KindRolloutBallot, "web-1", canary.Ballot{
		Rollout: "web-1", Region: "us-west", Service: inShop("web"), Sequence: 1, Abort: &canary.Abort{State: canary.Aborted},
	})

	// The rollouts of cart and pay have finished. Only cart has a Rollout object.
	old.store("rollout", "shop/cart", spec("cart"))
	for _, service := range []string{"cart", "pay"} {
		active := canary.Active{Service: inShop(service), Backend: inShop(service + "-v2"), Rollout: service + "-3", Sequence: 3}
		old.store(catalog.KindActiveBackend, "shop/"+service, active)
	}

	// Copy all objects to a new federation.
	for _, format := range []string{"yaml", "json"} {
		// succeeds takes the standard input, the command line, and the texts that the output must contain.
		exported := old.succeeds(noStdin, "get all -o "+format)
		next := newAgent(t, builtin.Kinds())
		next.succeeds(exported, "apply --dry-run -f -", "activebackend/shop/pay created (dry run)")
		if found := next.activeBackend("pay"); found != "pay" {
			t.Errorf("a dry run made %s the active backend", found)
		}
		out := next.succeeds(exported, "apply -f -", "rollout/shop/web created\n  warning: no rollout starts", "had ended (Aborted)")
		if strings.Count(out, "warning") != 1 {
			t.Errorf("expected only the warning of the aborted rollout, found:\n%s", out)
		}
		for service, want := range map[string]string{"web": "web", "cart": "cart-v2", "pay": "pay-v2"} {
			if found := next.activeBackend(service); found != want {
				t.Errorf("%s: expected %s to answer for %s, found %s", format, want, service, found)
			}
		}
		next.succeeds(document("Rollout", "shop/web", "{service: web, to: web-v2}"), "apply -f -", "rollout/shop/web unchanged")
		third := newAgent(t, builtin.Kinds()) // a copy of the copy keeps the results too
		third.succeeds(next.succeeds(noStdin, "get all -o "+format), "apply -f -", "no rollout starts", "activebackend/shop/cart created")
	}

	// An existing active backend can be neither replaced nor deleted.
	old.succeeds(document("ActiveBackend", "shop/pay", "{backend: pay-v1}"), "apply -f -", "unchanged", "shop/pay-v2 keeps answering")
	old.fails(noStdin, "delete activebackend shop/pay", "cannot be deleted")
}

// "get" replaces an injected fault's duration with its end time. Otherwise the hour would start again when the copy is applied.
func TestExportedFaultEndsWhenItsOriginalDoes(t *testing.T) {
	old, next := newAgent(t, builtin.Kinds()), newAgent(t, builtin.Kinds())
	before := time.Now()
	const policy = "{targetRefs: [{kind: Service, name: checkout}], fault: {abort: {httpStatus: 503, percentage: 50}, duration: 1h}}"
	old.succeeds(document("TrafficPolicy", "shop/chaos", policy), "apply -f -")
	after := time.Now()
	next.succeeds(old.succeeds(noStdin, "get all -o yaml"), "apply -f -")
	var stored traffic.Policy
	next.node.Read(func(st *state.State) {
		must.OK(t, json.Unmarshal(st.Object(catalog.ObjectKey{Kind: "trafficpolicy", Name: "shop/chaos"}).Spec, &stored))
	})
	f := stored.Fault
	if f.Duration != nil {
		t.Errorf("expected no duration, found %+v", f)
	}
	earliest, latest := before.Add(time.Hour-time.Second), after.Add(time.Hour+time.Second) // allows for rounding to seconds
	if f.ExpiresAt.Before(earliest) || f.ExpiresAt.After(latest) {
		t.Errorf("expected the fault to end an hour after %s, found %+v", before, f)
	}
}
