package live

import (
	"slices"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature/hide"
)

// hidden replaces each value that a route or a policy sets or matches for a header or a query parameter. Any of
// them can be a credential, whatever its name. The functions of this file change copies, and never the catalog.
const hidden = hide.Mark

func hideInMatch(m traffic.Match) traffic.Match {
	for _, list := range []*[]traffic.ValueMatch{&m.Headers, &m.Query} {
		*list = slices.Clone(*list)
		for i := range *list {
			(*list)[i].Value = hidden
		}
	}
	return m
}

func hideInFilters(f traffic.Filters) traffic.Filters {
	f.RequestHeaders, f.ResponseHeaders = hideInChanges(f.RequestHeaders), hideInChanges(f.ResponseHeaders)
	return f
}

func hideInChanges(changes *traffic.HeaderChanges) *traffic.HeaderChanges {
	if changes == nil {
		return nil
	}
	names := func(headers []traffic.Header) (out []traffic.Header) {
		for _, h := range headers {
			out = append(out, traffic.Header{Name: h.Name, Value: hidden})
		}
		return out
	}
	return &traffic.HeaderChanges{Set: names(changes.Set), Add: names(changes.Add), Remove: changes.Remove}
}

func hideInSettings(s traffic.Settings) traffic.Settings {
	s.RateLimits = slices.Clone(s.RateLimits)
	for i, limit := range s.RateLimits {
		if limit.Header != nil && limit.Header.Value != "" {
			s.RateLimits[i].Header = &traffic.RateLimitHeader{Name: limit.Header.Name, Value: hidden}
		}
	}
	return s
}
