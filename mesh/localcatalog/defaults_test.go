package localcatalog

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
)

func TestDefaultsGovernPodsAndServicesThatAreNotExported(t *testing.T) {
	w := newWorld()
	w.SetPod(aPod("shop/a", "web", "10.0.0.1"))
	w.SetService(aService("shop/early", "10.96.0.2"))
	w.Take()
	w.federate(byAdmin("federationpolicy", "all", json.RawMessage(`{"mtls": {"mode": "Strict"}, "access": {"defaultDeny": true},
		"egress": {"defaultDeny": true}, "traffic": {"timeouts": {"request": "1s"}}}`)))
	expect(t, w.Take().All, "true")
	expect(t, w.Egress("shop").Enforced.Policies, "[federationpolicy/all]")

	late := aService("shop/late", "10.96.0.1", endpoint("10.0.0.1", Ready))
	late.NodeChooses = true
	w.SetService(late)
	for _, name := range []string{"shop/early", "shop/late"} {
		expect(t, w.Service(named(name), "").Traffic.ServicePolicy().Timeouts.Request, "1s")
	}
	expect(t, w.call("10.96.0.1:80", "shop"), "direct [shop/web]") // a default does not end its session affinity

	allowed := func(caller string) bool {
		return w.Pod("shop", "a").Server(8080, w.Conditions(), "td", cluster).Decide(access.Request{Caller: caller}).Allowed
	}
	front := access.Caller("shop/front").ID("td")
	expect(t, []bool{allowed(""), allowed(front)}, "[false false]")
	origin := traffic.Origin{Kind: access.AccessPolicy, Cluster: cluster, Namespace: "shop", Name: "open"}
	w.SetObjects(Objects{Access: []*access.Object{access.Decode(origin, []byte(`{"spec": {"allow": [{"ports": [80]}]}}`))}})
	expect(t, []bool{allowed(""), allowed(front)}, "[false true]")

	w.federate()
	expect(t, allowed(""), "true")
	expect(t, w.Egress("shop").Enforced == nil && w.Service(late.Name, "").Traffic == nil, "true")
}

func TestStatusOfAPolicyNamesAFinalDefaultThatOverrulesIt(t *testing.T) {
	w := newWorld()
	w.SetService(aService("shop/web", "10.96.0.1"))
	origin := traffic.Origin{Kind: access.AccessPolicy, Cluster: cluster, Namespace: "shop", Name: "open"}
	w.SetObjects(Objects{Access: []*access.Object{access.Decode(origin, []byte(`{"spec": {"allow": [{"callers": ["shop/front"]}]}}`))}})
	w.federate(byAdmin("federationpolicy", "all", json.RawMessage(`{"final": true, "access": {"allow": [{"callers": ["other/job"]}]}}`)))
	if got := w.AccessStatuses("td")[0].Warnings; len(got) != 1 || !strings.Contains(got[0].Message, "federationpolicy/all is final") {
		t.Errorf("the warnings are %v, want one about the final policy", got)
	}
}
