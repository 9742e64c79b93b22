package federatedbundles

import (
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kinds/bundle"
)

var (
	codeBundleStale = problem.Trust.Declare("bundle-stale", problem.Warning, "Trust bundle cannot be fetched",
		problem.See("../mesh/trust-domains.md#outages-and-root-rotation"))
	codeBundleExpires = problem.Trust.Declare("bundle-expires", problem.Error|problem.Warning, "Trust bundle expires soon or has expired",
		problem.See("../mesh/trust-domains.md#outages-and-root-rotation"))
	codeBundleForAll = problem.Trust.Declare("bundle-for-all", problem.Warning, "Every workload gets a partner's bundle",
		problem.See("../mesh/trust-domains.md#fetch-a-partners-bundle"))
	codeBundleEndpoint = problem.Trust.Declare("bundle-endpoint", problem.Warning, "Bundle endpoint is down",
		problem.See("../mesh/trust-domains.md#serve-your-bundle"))
)

// warnAhead is how long before a bundle expires check warns, if the bundle is not being refreshed.
const warnAhead = 30 * brief.Day

// Snapshot is the state of the bundle endpoint, for "federator check". The foreign bundles are read from Facts.Objects.
type Snapshot struct {
	// EndpointFault says why the bundle endpoint does not serve.
	EndpointFault error
}

// Examine reports foreign bundles that are stale or expiring, and a failing bundle endpoint of this replica.
func (s *Snapshot) Examine(facts *feature.Facts) (out []feature.Problem) {
	if s.EndpointFault != nil {
		out = append(out, feature.Problem{Code: codeBundleEndpoint, Affects: feature.OfRegion(facts.Region),
			Expected: "the bundle endpoint is serving",
			Found:    s.EndpointFault.Error(),
			Action:   "check bundleEndpoint in the configuration of this replica"})
	}
	for _, domain := range bundle.ForeignOf(facts.TrustDomain, facts.Objects, facts.Members) {
		fetchError, since := domain.Fault()
		subject := "trust domain " + domain.Name
		addAgain := "get the current bundle from the owners of that trust domain, and repeat federator trust-domain add " + domain.Name +
			" --bundle FILE with its other flags"
		if len(domain.Workloads) == 0 && !domain.AllByChoice {
			out = append(out, feature.Problem{Code: codeBundleForAll, Subject: subject,
				Expected: "a choice of the workloads that get its bundle",
				Found:    "it was added without one, so every workload gets it",
				Action: "repeat federator trust-domain add " + domain.Name +
					" --for NAMESPACE/ACCOUNT with its other flags; to keep all workloads, pass '*' instead"})
		}
		if fetchError != "" {
			out = append(out, feature.Problem{Code: codeBundleStale, Subject: subject,
				Expected: "a bundle from " + domain.Endpoint.URL,
				Found:    fetchError,
				Action: "check whether the endpoint is running and reachable; workloads keep the last bundle. " +
					"If its roots have changed since then, " + addAgain,
				Since: since})
		}
		expiry := domain.Bundle.NotAfter()
		refreshed := fetchError == "" && domain.Endpoint.URL != "" // if so, report only actual expiry: a fetch may bring a newer root
		expiresSoon := !expiry.IsZero() && expiry.Sub(facts.Now) < warnAhead
		if expiresSoon && (!refreshed || facts.Now.After(expiry)) {
			p := feature.Problem{Severity: feature.Warning, Code: codeBundleExpires, Subject: subject,
				Expected: "a root that is valid for at least 30 more days",
				Found:    "the last root expires in " + brief.Span(expiry.Sub(facts.Now)) + ", and no newer bundle is being fetched",
				Action:   addAgain}
			if facts.Now.After(expiry) {
				p.Severity = feature.Error
				p.Found = "all roots have expired"
				p.Since = expiry
			}
			out = append(out, p)
		}
	}
	return out
}
