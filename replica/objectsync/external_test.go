package objectsync

import "testing"

func TestExternalServicesStayInTheClusterAndHaveAStatus(t *testing.T) {
	scenario(t, conditions{sidecars: true}, func(h *harness) {
		const spec = `{hosts: [api.example], ports: [{port: 443, protocol: TLS}]}`
		h.apply("ExternalService", "shop/a", spec)
		h.apply("ExternalService", "shop/b", spec)
		h.apply("ExternalService", "bank/a", spec)
		h.apply("ExternalService", "shop/c", `{hosts: [web.bank.svc.cluster.local], ports: [{port: 80, protocol: HTTP}]}`)
		h.apply("EgressPolicy", "bank/p", `{allow: [{externalServices: [other]}]}`)
		h.settle()
		h.expectStatus("ExternalService", "shop/a", "Accepted=True")
		h.expectStatus("ExternalService", "shop/b", "Accepted=False Conflicted")
		h.expectStatus("ExternalService", "bank/a", "Accepted=True", "no EgressPolicy lists it")
		h.expectStatus("ExternalService", "shop/c", "Accepted=False UnsupportedValue", "is not outside the federation")
		if services := h.external.Services("shop"); len(services) != 1 || services[0].Name != "a" {
			h.Errorf("the sidecars get %v", services)
		}
		h.expectEvents()
	})
}
