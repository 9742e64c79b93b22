package operator

import "testing"

// If two external services declare one host, the service whose name sorts first gets it, and apply warns about the loser.
// Expecting "" means expecting no warning.
func TestApplyWarnsWhenTwoExternalServicesClaimOneHost(t *testing.T) {
	f := newFixture(t)
	declared := func(name, host string) string {
		return shopObject("ExternalService", name, "{hosts: ["+host+"], ports: [{port: 443, protocol: TLS}]}")
	}
	expectText(t, "the first", f.applyDocuments(declared("payments", "api.payments.example")), "")
	expectText(t, "the same again", f.applyDocuments(declared("payments", "api.payments.example")), "")
	expectText(t, "another host", f.applyDocuments(declared("mail", "mail.example")), "")
	expectText(t, "a later name", f.dryRunDocuments(declared("z", "api.payments.example")), "it is rejected: externalservice/shop/payments")
	expectText(t, "an earlier name", f.applyDocuments(declared("a", "api.payments.example")), "it displaces externalservice/shop/payments")
}
