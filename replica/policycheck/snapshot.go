package policycheck

import (
	"slices"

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
func (s *Snapshot) Examine(facts *feature.Facts) []feature.Problem {
	return slices.Concat(s.checkExportRules(facts), s.checkPolicies(facts), s.checkRoutes(facts), checkDefaults(facts))
}
