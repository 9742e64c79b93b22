package traffic

import "slices"

// ChangesPath reports whether the rewrite, which may be nil, replaces the path or a part of it.
func (r *Rewrite) ChangesPath() bool { return r != nil && (r.FullPath != nil || r.Prefix != nil) }

// forwarding returns the backends that receive requests, whatever their weights are now.
func (a *Action) forwarding() []Backend {
	return slices.DeleteFunc(slices.Clone(a.Backends), func(b Backend) bool { return b.Filters.Redirect != nil })
}

// Ignored returns the settings of a valid route that other settings, or Envoy, leave without effect.
func (r *Route) Ignored() (warnings []error) {
	ignore := func(set bool, field, why string) {
		if set {
			warnings = append(warnings, FieldErrorf(field, "ignored, because %s", why))
		}
	}
	for i := range r.Rules {
		rule := &r.Rules[i]
		at := indexed("rules", i)
		warnings = append(warnings, rule.Filters.headerWarnings(at+".filters")...)
		for j, b := range rule.Backends {
			field := indexed(at+".backendRefs", j) + ".filters"
			ignore(b.Filters.Redirect != nil && b.Filters.RequestHeaders != nil, field+".requestHeaderModifier", "the backend redirects, and gets no request")
			warnings = append(warnings, b.Filters.headerWarnings(field)...)
		}
		forwarding := rule.forwarding()
		rewrite := rule.Filters.Rewrite
		if len(forwarding) == 0 {
			const why = "the rule forwards no request"
			ignore(rule.Filters.RequestHeaders != nil, at+".filters.requestHeaderModifier", why)
			ignore(rewrite != nil, at+".filters.urlRewrite", why)
			ignore(len(rule.Filters.Mirrors) > 0, at+".filters.requestMirror", why)
			ignore(rule.Timeouts != nil, at+".timeouts", why)
			ignore(rule.Retry != nil, at+".retry", why)
			continue
		}
		if rewrite == nil {
			continue
		}
		const why = "every backend sets its own"
		takesHost := slices.ContainsFunc(forwarding, func(b Backend) bool { return b.Filters.Rewrite == nil || b.Filters.Rewrite.Hostname == "" })
		takesPath := slices.ContainsFunc(forwarding, func(b Backend) bool { return !b.Filters.Rewrite.ChangesPath() })
		ignore(rewrite.Hostname != "" && !takesHost, at+".filters.urlRewrite.hostname", why)
		ignore(rewrite.ChangesPath() && !takesPath, at+".filters.urlRewrite.path", why)
	}
	return warnings
}

// headerWarnings returns the header changes that Envoy undoes.
func (f *Filters) headerWarnings(at string) []error {
	if h := f.ResponseHeaders; h != nil && slices.Contains(h.Remove, "date") {
		return []error{FieldErrorf(at+".responseHeaderModifier.remove", "ignored for Date, because a proxy must add that header to a response without one")}
	}
	return nil
}
