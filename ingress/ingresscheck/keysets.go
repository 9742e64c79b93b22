package ingresscheck

import (
	"fmt"
	"net/http"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
)

var codeIngressKeySetUnavailable = problem.Ingress.Declare("ingress-key-set-unavailable", problem.Error|problem.Warning,
	"JWT key set cannot be fetched", problem.See("objects.md#jwt"), problem.Has(problem.HurtsAsError))

// KeySets returns the key sets that gateways cannot fetch. It is called only when it is examined.
type KeySets func() []KeySetFailure

// Examine implements [feature.Snapshot].
func (k KeySets) Examine(*feature.Facts) []feature.Problem {
	return lists.Map(k(), keySetUnavailable)
}

func keySetUnavailable(f KeySetFailure) feature.Problem {
	envoys := lists.Strings(f.Envoys)
	cause := fmt.Sprintf("it answers with status %d", f.Status)
	switch f.Status {
	case http.StatusOK:
		cause = "its answer is not a key set"
	case http.StatusServiceUnavailable:
		cause = "it is down or unreachable, or its certificate is not trusted"
	case http.StatusGatewayTimeout:
		cause = "it does not answer in time"
	}
	severity := feature.Warning
	effect := "they use its last keys, but a new Envoy would refuse its tokens"
	if !f.HasKeys {
		severity = feature.Error
		effect = "its tokens get status 401"
	}
	return feature.Problem{
		Severity: severity,
		Code:     codeIngressKeySetUnavailable,
		Subject:  fmt.Sprintf("key set %s of gateway/%s", f.URL, f.Gateway),
		Affects:  feature.OfGateway(f.Gateway),
		Expected: "the Envoys can fetch the keys of " + f.Policy.String(),
		Found:    fmt.Sprintf("the Envoys at %s cannot fetch %s: %s; %s", brief.List(envoys, feature.MaxListed), f.URL, cause, effect),
		Action:   "repair the login server, or correct jwks.url or jwks.caCertificates in the policy; " + feature.HowToSee(f.Policy),
	}
}
