package deploy

import (
	"slices"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/builtin"
)

func TestTheRolesCoverEveryKindInKubernetes(t *testing.T) {
	everything := withIngress
	everything.Sidecars.Enabled = true
	role := func(name string) []rbacv1.PolicyRule { return rulesOf(t, "ClusterRole/"+name, everything) }
	users := slices.Concat(role("federator-policies"), role("federator-gateways"))
	controller := role(ingress.ControllerRole)
	for _, k := range builtin.All().Where(func(k *kinds.Kind) bool { return k.Kubernetes.Component != "" }) {
		replicas := role(string(k.Kubernetes.Component))
		watch := need{k.Group(), k.Plural, "watch"}
		if !grants(replicas, watch) || grants(replicas, need{k.Group(), k.Plural + "/status", "update"}) == k.Kubernetes.NoStatus {
			t.Errorf("ClusterRole %s must watch %s, and update its status if it has one", k.Kubernetes.Component, k.Plural)
		}
		if k.Ingress == kinds.IngressProvisions && !grants(controller, watch) {
			t.Errorf("ClusterRole %s must watch %s", ingress.ControllerRole, k.Plural)
		}
		if k.Namespaced && !grants(users, need{k.Group(), k.Plural, "create"}) {
			t.Errorf("ClusterRole federator-policies or federator-gateways must let users create %s", k.Plural)
		}
	}
}
