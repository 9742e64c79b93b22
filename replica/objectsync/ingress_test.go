package objectsync

import "testing"

func TestWithoutSidecarsOnlyTrafficPoliciesApplyToOrdinaryServices(t *testing.T) {
	scenario(t, conditions{onlyIngress: true}, func(h *harness) {
		h.apply("HTTPRoute", "shop/r", routeTo("name: v1", "name: v2"))
		h.apply("TrafficPolicy", "shop/p", `{targetRefs: [{kind: Service, name: v1}], timeouts: {request: 1s}}`)
		h.apply("AccessPolicy", "shop/a", `{targetRefs: [{kind: Service, name: v1}], defaultDeny: true}`)
		h.settle()
		h.expectLocalBackends("shop/v1", "", "[]")
		if status := h.get("HTTPRoute", "shop/r").Object["status"]; status != nil {
			h.Errorf("the route of another mesh has the status %v", status)
		}
		h.expectStatus("TrafficPolicy", "shop/p", "1 Accepted=True")
		h.expectStatus("AccessPolicy", "shop/a", "1 Accepted=False TargetNotFound")
		for _, a := range h.Actions() {
			if a.GetResource().Resource == "egresspolicies" {
				h.Errorf("the replica has no permission for %v", a)
			}
		}
	})
}
