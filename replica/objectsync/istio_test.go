package objectsync

import (
	"testing"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/test/support/must"
)

func TestIstiosAnnotationMakesAnAccessPolicyADryRun(t *testing.T) {
	scenario(t, conditions{}, func(h *harness) {
		h.apply("CustomResourceDefinition", "/accesspolicies.federator.dev", "{}")
		h.apply("AccessPolicy", "shop/p", `{deny: [{paths: [/admin]}]}`)
		for _, value := range []string{"true", "false"} {
			policy := h.get("AccessPolicy", "shop/p")
			policy.SetAnnotations(map[string]string{access.IstioDryRunAnnotation: value})
			must.OK(h, h.Tracker().Update(resourceOf("AccessPolicy"), h.stamp(policy), "shop"))
			h.settle()
			h.expectAllowed("/admin", value == "true")
		}
	})
}
