package diagnose

import "github.com/federator/federator/internal/feature"

// Problem rate-limit-without-mtls (warning): A TrafficPolicy has [limits by caller or for the region](routes.md#rate-limits), but the
// service does not require mTLS, so its servers do not enforce them.

// callerLimitsWithoutMTLS reports the rate limits by caller, and the regional ones, that no server can enforce.
func (v *View) callerLimitsWithoutMTLS() (out []problem) {
	for _, s := range v.Services {
		policy := s.Traffic.ServicePolicy()
		if len(policy.CallerLimits()) > 0 && v.Conditions.MTLS[s.Name.String()] == nil {
			out = append(out, problem{
				severity: warning, code: "rate-limit-without-mtls", subject: policy.Sources["rateLimits"].String() + " for " + s.Name.String(),
				affects:  feature.OfService(s.Name),
				expected: "the service requires mTLS, which identifies its callers", found: "it does not, so the regional limits and those by caller have no effect",
				action: "remove those limits, or run: federator mtls require " + s.Name.String(),
			})
		}
	}
	return out
}
