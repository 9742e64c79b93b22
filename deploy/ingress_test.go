package deploy

import (
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/kubefeed"
)

var withIngress = Values{Region: "us-west", Cluster: "west-1", Ingress: ingress.Installation{Enabled: true}}

func TestOnlyTheIngressControllerReadsSecretsAndCreatesDeployments(t *testing.T) {
	replicas := slices.Concat(rules(t, "ClusterRole"), rulesOf(t, "ClusterRole/federator-ingress", withIngress))
	controller := rulesOf(t, "ClusterRole/"+ingress.ControllerRole, withIngress)
	for _, n := range []need{{"", "secrets", "get"}, {"", "secrets", "watch"}, {"apps", "deployments", "create"}, {"", "serviceaccounts", "create"}} {
		if grants(replicas, n) || !grants(controller, n) {
			t.Errorf("%v: the replicas may: %t, the controller may: %t", n, grants(replicas, n), grants(controller, n))
		}
	}
	for name, o := range rendered(t, withIngress) {
		if strings.HasSuffix(name, "Binding/"+ingress.ControllerRole) && o["subjects"].([]any)[0].(object)["name"] != ingress.ComponentName {
			t.Errorf("%s has the subjects %v", name, o["subjects"])
		}
	}
	for _, k := range kubefeed.AllKinds() {
		group, resource := k.Resource.Group, k.Resource.Resource
		writesStatus := grants(replicas, need{group, resource + "/status", "update"})
		if !grants(replicas, need{group, resource, "watch"}) || writesStatus == (k.Name == traffic.ReferenceGrant) {
			t.Errorf("the replicas must watch %s, and update its status if it has one", resource)
		}
		// Otherwise a replica could make the controller send it any Secret.
		for _, verb := range []string{"create", "update", "patch"} {
			if grants(replicas, need{group, resource, verb}) {
				t.Errorf("the replicas may %s %s", verb, resource)
			}
		}
	}
}

func TestAnInstallationWithoutIngressHasNothingOfIt(t *testing.T) {
	text, err := Render(Values{Region: "us-west", Cluster: "west-1", Network: "aws"})
	if err != nil {
		t.Fatal(err)
	}
	for _, word := range []string{ingress.ComponentName, ingress.EnabledVariable, "edgepolicies", "gatewayclasses"} {
		if strings.Contains(string(text), word) {
			t.Errorf("the manifests mention %s", word)
		}
	}
}
