package kinds

import (
	"time"

	"github.com/federator/federator/internal/policy/traffic"
)

// readTrafficPolicy warns of valid settings that may have no effect.
func readTrafficPolicy(d *Document) (p traffic.Policy) {
	if d.Decode(d.Spec, "spec", &p); !d.OK() {
		return p
	}
	if f := p.Fault; f != nil && f.ExpiresAt != nil && f.ExpiresAt.Before(time.Now()) {
		d.warn(traffic.FieldErrorf("fault.expiresAt", "the time has passed, so no fault is injected"))
	}
	if len(p.CallerLimits()) > 0 {
		limit := "a limit by caller"
		if p.CallerLimits()[0].Caller == "" {
			limit = "a regional limit"
		}
		d.warn(traffic.FieldErrorf("rateLimits", "%s is enforced only on ports that require mTLS, by an Envoy with --serve", limit))
	}
	return p
}
