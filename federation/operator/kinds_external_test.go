package operator

import "testing"

func TestApplyWarnsWhenTwoExternalServicesClaimOneHost(t *testing.T) {
	f := newFixture(t)
	declared := func(name, host string) string {
		return shopObject("ExternalService", name, "{hosts: ["+host+"], ports: [{port: 443, protocol: TLS}]}")
	}
	expectText(t, "the first", f.applyDocuments(declared("payments", "api.payments.example"), false), "")
	expectText(t, "the same again", f.applyDocuments(declared("payments", "api.payments.example"), false), "")
	expectText(t, "another host", f.applyDocuments(declared("mail", "mail.example"), false), "")
	expectText(t, "a later name", f.applyDocuments(declared("z", "api.payments.example"), true), "it is rejected: externalservice/shop/payments")
	expectText(t, "an earlier name", f.applyDocuments(declared("a", "api.payments.example"), false), "it displaces externalservice/shop/payments")
}
