package kindindex

import "encoding/json"

// externalOptionsProtocol came with the later fields of external services.
const externalOptionsProtocol = 17

// ExternalOptions is the gate of those fields. An older replica would reject the service, and its calls would leave directly.
func ExternalOptions(_ string, spec []byte) int {
	if hasField(spec, "fault", "clientCertificateRef", "maxRequestsPerConnection") {
		return externalOptionsProtocol
	}
	var service struct{ Via string }
	return requiredIf(json.Unmarshal(spec, &service) == nil && service.Via != "", externalOptionsProtocol)
}
