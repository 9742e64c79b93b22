package diagnose

import (
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/spiffe/bundle"
)

// Problems bundle-stale, bundle-expires (warning, error): No region can fetch the bundle of [another trust
// domain](identity.md#outages-and-root-rotation), or the bundle's last root expires within 30 days or has expired.
//
// Problem bundle-endpoint (warning): A replica's [bundle endpoint](identity.md#serve-your-bundle) cannot listen, or has no valid
// certificate.

// warnAhead is how long before a bundle expires check warns, if the bundle is not being refreshed.
const warnAhead = 30 * brief.Day

// checkTrustDomains reports foreign bundles that are stale or expiring, and a failing bundle endpoint
// of this replica.
func (v *View) checkTrustDomains() (out []problem) {
	if v.BundleEndpointFault != nil {
		out = append(out, problem{severity: warning, code: "bundle-endpoint", subject: v.regionSubject(),
			affects:  feature.OfRegion(v.Self.Region),
			expected: "the bundle endpoint is serving", found: v.BundleEndpointFault.Error(), action: "check bundleEndpoint in the configuration of this replica"})
	}
	for _, f := range bundle.ForeignOf(v.TrustDomain, v.Objects, v.KnownRegions) {
		why, since := f.Fault()
		subject, addAgain := "trust domain "+f.Name, "get the current bundle from the owners of that trust domain, and repeat federator trust-domain add "+f.Name+" --bundle FILE with its other flags"
		if why != "" {
			out = append(out, problem{severity: warning, code: "bundle-stale", subject: subject, since: since, expected: "a bundle from " + f.Endpoint.URL, found: why,
				action: "check whether the endpoint is running and reachable; workloads keep the last bundle. If its roots have changed since then, " + addAgain})
		}
		if end := f.Bundle.NotAfter(); !end.IsZero() && end.Sub(v.Now) < warnAhead && (why != "" || f.Endpoint.URL == "" || v.Now.After(end)) {
			p := problem{severity: warning, code: "bundle-expires", subject: subject, expected: "a root that is valid for at least 30 more days", found: "the last root expires in " + brief.Span(end.Sub(v.Now)) + ", and no newer bundle is being fetched", action: addAgain}
			if v.Now.After(end) {
				p.severity, p.found, p.since = severe, "all roots have expired", end
			}
			out = append(out, p)
		}
	}
	return out
}
