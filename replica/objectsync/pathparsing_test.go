package objectsync

import "testing"

func TestAnAccessPolicyWithPathParsingWaitsForProtocol11(t *testing.T) {
	scenario(t, conditions{maxProtocol: 10}, func(h *harness) {
		h.apply("AccessPolicy", "shop/plain", `{deny: [{paths: [/admin]}]}`)
		h.apply("AccessPolicy", "shop/parsed", `{deny: [{paths: [/admin]}], pathParsing: {semicolons: Literal}}`)
		h.settle()
		h.expectStatus("AccessPolicy", "shop/parsed", "Accepted=False Pending", "requires protocol 11")
		if stored := h.catalog.Conditions().Access.All(); len(stored) != 1 || stored[0].Name != "plain" {
			h.Errorf("expected only the policy without pathParsing to be stored, found %v", stored)
		}
		h.inject(conditions{})
		h.settle()
		if stored := h.catalog.Conditions().Access.All(); len(stored) != 2 || stored[0].Policy.PathParsing.Semicolons != "Literal" {
			h.Errorf("expected both policies to be stored, found %v", stored)
		}
	})
}
