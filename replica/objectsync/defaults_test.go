package objectsync

import (
	"testing"

	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/traffic"
)

func TestDefaultsOfAClusterWaitForAllReplicasAndGetTheirStatus(t *testing.T) {
	scenario(t, conditions{maxProtocol: 16, sidecars: true}, func(h *harness) {
		strict := func() bool {
			port := defaults.Port{Region: region, Cluster: cluster, Service: traffic.Name{Namespace: "team", Name: "web"}, Number: 80}
			return h.catalog.Conditions().Defaults.MTLS(port).Strict
		}
		h.apply("FederationPolicy", "/all", `{mtls: {mode: Strict}}`)
		h.settle()
		h.expectStatus("FederationPolicy", "/all", "Accepted=False Pending", "requires protocol 17")
		h.inject(conditions{})
		h.settle()
		h.expectStatus("FederationPolicy", "/all", "Accepted=True")

		h.apply("NamespacePolicy", "team/open", `{mtls: {exempt: [{service: web}]}}`)
		h.apply("NamespacePolicy", "team/other", `{mtls: {exempt: [{service: shop/checkout}]}}`)
		h.settle()
		h.expectStatus("NamespacePolicy", "team/other", "Accepted=False UnsupportedValue", "mtls.exempt[0].service")
		if strict() {
			h.Error("the exemption has no effect")
		}
		h.apply("FederationPolicy", "/all", `{final: true, mtls: {mode: Strict}}`)
		h.settle()
		h.expectStatus("NamespacePolicy", "team/open", "has no effect", "federationpolicy/all in cluster "+cluster)
		h.apply("FederationPolicy", "/all", `{egress: {allow: [{networks: [nowhere]}]}}`)
		h.settle()
		h.expectStatus("FederationPolicy", "/all", "the previous version stays in effect", "egress.allow[0].networks[0]")
		if !strict() {
			h.Error("a namespace has exempted itself from a final policy")
		}
	})
}
