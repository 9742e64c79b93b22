package deploy

import (
	"slices"
	"strings"
	"testing"

	networkingv1 "k8s.io/api/networking/v1"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/mesh/inject"
)

func everythingOnOpenShift() Values {
	return Values{
		Region: "west", Cluster: "west", Network: "a", OpenShift: true, Sidecars: inject.Installation{Enabled: true},
		Ingress: ingress.Installation{Enabled: true}, Egress: gateway.Installation{Enabled: true},
	}
}

func TestOpenShiftGetsNoFixedIDs(t *testing.T) {
	for id, o := range rendered(t, everythingOnOpenShift()) {
		text, err := yaml.Marshal(o)
		if err != nil {
			t.Fatal(err)
		}
		for _, field := range []string{"runAsUser:", "runAsGroup:", "fsGroup:"} {
			if strings.Contains(string(text), field) {
				t.Errorf("%s has %s", id, field)
			}
		}
	}
}

func TestNetworkPoliciesAdmitTheDNSPortOfOpenShift(t *testing.T) {
	objects := rendered(t, everythingOnOpenShift())
	for _, name := range []string{"federator", gatewayName, gateway.Account} {
		var policy networkingv1.NetworkPolicy
		strictly(t, objects["NetworkPolicy/"+name], &policy)
		admits := slices.ContainsFunc(policy.Spec.Egress, func(rule networkingv1.NetworkPolicyEgressRule) bool {
			return slices.ContainsFunc(rule.Ports, func(p networkingv1.NetworkPolicyPort) bool {
				return *p.Protocol == "UDP" && p.Port.IntValue() == 5353
			})
		})
		if !admits {
			t.Errorf("NetworkPolicy %s blocks UDP port 5353", name)
		}
	}
}
