package compile

import (
	"fmt"
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
)

func TestOneTelemetryPolicyGovernsAGateway(t *testing.T) {
	policy := func(name, settings string) string {
		return "TelemetryPolicy " + name + ": targetRefs: [{kind: Gateway, name: gw}], " + settings
	}
	w := newWorld(policy("old", "accessLog: {}"), policy("new", "accessLog: {errorsOnly: true}"), policy("web/other", "accessLog: {}"))
	expect := func(step, want string) {
		t.Helper()
		var log *traffic.AccessLog
		if g := w.gateway(); g != nil {
			log = g.AccessLog
		}
		found := fmt.Sprint(log, " ", w.status("TelemetryPolicy old"), " ", w.status("TelemetryPolicy new"))
		if found != want || w.status("TelemetryPolicy web/other") != "none" {
			t.Errorf("%s: expected %s, found %s", step, want, found)
		}
	}
	expect("without a Gateway", "<nil> none none")
	w.put(gatewayWith(openHTTP))
	expect("the older one", "&{false} Accepted Conflicted")
	put(w.Operator(), 100, policy("applied", "accessLog: {errorsOnly: true}"))
	expect("an operator's", "&{true} Conflicted Accepted")
	if applied := (traffic.Origin{Kind: traffic.TelemetryPolicy, Namespace: "infra", Name: "applied"}); !w.Judges(applied, 0) {
		t.Error("the operator's policy has no verdict")
	}
	w.Operator().Delete(keyNamed("TelemetryPolicy applied"))
	w.Cluster().Delete(keyNamed("TelemetryPolicy old"))
	expect("after two deletions", "&{true} none Accepted")
	w.Cluster().Delete(keyNamed("TelemetryPolicy new"))
	expect("without a policy", "<nil> none none")
}
