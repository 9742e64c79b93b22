package diagnose

import (
	"fmt"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/traffic"
)

// FailingRequests describes the requests that the routes of a service fail.
func FailingRequests(s *catalog.Service) (found []string) {
	if s.Traffic == nil {
		return nil
	}
	add := func(format string, args ...any) {
		if text := fmt.Sprintf(format, args...); !slices.Contains(found, text) {
			found = append(found, text)
		}
	}
	type clients struct {
		port    uint16
		cluster string
	}
	catchAll := map[clients]bool{}
	for i := range s.Traffic.Rules {
		if rule := &s.Traffic.Rules[i]; rule.Match.All() {
			catchAll[clients{rule.Port, rule.Cluster}] = true
		}
	}
	for i := range s.Traffic.Rules {
		rule := &s.Traffic.Rules[i]
		if why := whyRequestsFail(rule); why != "" {
			share := "all"
			if slices.ContainsFunc(rule.Backends, func(b traffic.Backend) bool { return b.Weight > 0 && b.Problem == "" }) {
				share = "some"
			}
			add("%s requests that match rule %d of %s fail: %s", share, rule.Index+1, rule.Origin, why)
		}
		if !catchAll[clients{rule.Port, rule.Cluster}] {
			add("requests to port %d that match no rule fail, because every rule has matches", rule.Port)
		}
	}
	return found
}
