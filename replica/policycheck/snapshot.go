package policycheck

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
)

// Snapshot has the catalog's verdicts on the policies of one moment.
type Snapshot struct {
	Refusals        []catalog.Refusal        // by service and cluster
	Policies        []catalog.PolicyStanding // of clusters
	TrafficStatuses []traffic.Status
	AccessStatuses  []access.Status
}

// Examine implements [feature.Snapshot].
func (s *Snapshot) Examine(facts *feature.Facts) []feature.Examination {
	return []feature.Examination{
		{Name: "export rules", Area: feature.Policies, Problems: s.checkExportRules(facts)},
		{Name: "policies", Area: feature.Policies, Problems: s.checkPolicies(facts)},
		{
			Name:     "routes, traffic policies and access policies",
			Area:     feature.Policies,
			Skipped:  len(s.TrafficStatuses)+len(s.AccessStatuses)+len(facts.Conditions.Defaults.All()) == 0,
			Problems: append(s.checkRoutes(facts), checkDefaults(facts)...),
		},
	}
}
