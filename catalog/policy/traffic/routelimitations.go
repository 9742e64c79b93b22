package traffic

import "fmt"

// Limitations returns the settings of a route that some clients do not obey.
func (r *Route) Limitations() (l Limitations) {
	if r.onlyForGateways() {
		return l // a Gateway obeys all of them
	}
	for i := range r.Rules {
		rule := &r.Rules[i]
		path := fmt.Sprintf("spec.rules[%d]", i)
		for j := range rule.Matches {
			match := rule.Matches[j]
			if len(match.Query) > 0 {
				l.Use(fmt.Sprintf("%s.matches[%d].queryParams", path, j), FeatureQueryMatch)
			}
			match.Query = nil
			if !match.All() {
				l.Use(fmt.Sprintf("%s.matches[%d]", path, j), FeatureMatch)
			}
		}
		l.useFilters(path+".filters", rule.Filters)
		for j := range rule.Backends {
			l.useFilters(fmt.Sprintf("%s.backendRefs[%d].filters", path, j), rule.Backends[j].Filters)
		}
		if t := rule.Timeouts; t != nil {
			if t.Request != nil && *t.Request > 0 {
				l.Use(path+".timeouts.request", FeatureRequestTimeout)
			}
			if t.BackendRequest != nil && *t.BackendRequest > 0 {
				l.Use(path+".timeouts.backendRequest", FeatureTryTimeout)
			}
		}
		if rule.Retry != nil {
			l.Use(path+".retry", FeatureRetry)
			if len(rule.Retry.Codes) > 0 {
				l.Use(path+".retry.codes", FeatureRetryHTTPCodes)
			} else if rule.Retry.asksForRetries() {
				l.Use(path+".retry", FeatureRetryNoCodes)
			}
		}
	}
	return l
}

func (l *Limitations) useFilters(path string, f Filters) {
	if f.RequestHeaders != nil || f.ResponseHeaders != nil {
		l.Use(path, FeatureHeaderChanges)
	}
	if f.Rewrite != nil {
		l.Use(path, FeatureRewrite)
	}
	if f.Redirect != nil {
		l.Use(path, FeatureRedirect)
	}
	if len(f.Mirrors) > 0 {
		l.Use(path, FeatureMirror)
	}
}
