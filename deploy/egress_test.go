package deploy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/federator/federator/kinds/egress/gateway"
)

func TestAnEgressGatewayAddsOnlyThePermissionToPublishThePins(t *testing.T) {
	plain := Values{Region: "us-west", Cluster: "west-1", Image: "own:1"}
	with := plain
	with.Egress = gateway.Installation{Enabled: true, Replicas: 3, NodeSelector: "pool=exit", EnvoyImage: "envoy:1"}
	before := rendered(t, plain)
	for name, o := range rendered(t, with) {
		if strings.Contains(name, "Role") && fmt.Sprint(o) != fmt.Sprint(before[name]) && !strings.HasPrefix(name, "RoleBinding/") {
			const want = "[map[apiGroups:[] resourceNames:[federator-gateway-trust] resources:[configmaps] verbs:[update]]]"
			if got := fmt.Sprint(o["rules"]); name != "Role/"+gateway.Account || got != want {
				t.Errorf("%s has the rules %s", name, got)
			}
		}
	}
	deployment := fmt.Sprint(rendered(t, with)["Deployment/"+gateway.Account])
	for _, want := range []string{
		"replicas:3", "pool:exit", "kubernetes.io/os:linux", "image:envoy:1", "image:own:1",
		fmt.Sprint("containerPort:", gateway.TunnelPort), fmt.Sprint("containerPort:", gateway.StatusPort),
	} {
		if !strings.Contains(deployment, want) {
			t.Errorf("the Deployment lacks %s", want)
		}
	}
	if text := fmt.Sprint(before); strings.Contains(text, gateway.Account) || strings.Contains(text, gateway.EnabledVariable) {
		t.Error("an installation without the gateway mentions it")
	}
}
