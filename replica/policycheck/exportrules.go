package policycheck

import (
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var (
	codeExportRefused = problem.Policies.Declare("export-refused", problem.Warning, "Export is not allowed",
		problem.See("../failover/export.md#restrict-who-may-export-a-service"))
	codeExportRuleUnreadable = problem.Policies.Declare("export-rule-unreadable", problem.Error, "Export rule needs a newer release")
	codeExportRuleUnknown    = problem.Policies.Declare("export-rule-unknown", problem.Warning,
		"Export rule names unknown clusters or regions")
	codeExportRuleBeyond = problem.Policies.Declare("export-rule-beyond", problem.Error, "Export rules exceed the size limit")
)

// checkExportRules reports refused exports, and rules that are not enforced or that name unknown
// clusters.
func (s *Snapshot) checkExportRules(facts *feature.Facts) (out []feature.Problem) {
	for _, r := range s.Refusals {
		out = append(out, feature.Problem{Code: codeExportRefused,
			Subject:  "service " + r.Service.String() + " in cluster " + r.Cluster + " of " + r.Region,
			Expected: "an export rule allows the export",
			Found:    "refused by " + apierror.RulesNamed(r.Rules) + "; no clients are sent to it",
			Action: "stop exporting the service from that cluster, or allow cluster " + r.Cluster + " in one of the rules for the " +
				"service: federator get exportrule " + r.Rules[0] + " -o yaml",
			Affects: feature.OfService(r.Service)})
	}
	rules := map[string]catalog.ExportRule{}
	for _, o := range facts.Living(catalog.KindExportRule) {
		rule, err := catalog.ReadExportRule(o)
		if err != nil {
			out = append(out, feature.Problem{Code: codeExportRuleUnreadable, Subject: "export rule " + o.Name,
				Expected: "a rule that this release can read",
				Found:    err.Error() + "; it is not enforced here",
				Action:   "upgrade this replica, or apply the rule again"})
			continue
		}
		rules[o.Name] = rule
		strays := UnknownClusters(rule, facts.Members, func(cluster string) string { return regionOf(facts, cluster) })
		if len(strays) > 0 {
			out = append(out, feature.Problem{Code: codeExportRuleUnknown, Subject: "export rule " + o.Name,
				Expected: "clusters and regions of the federation",
				Found:    "unknown: " + strings.Join(brief.Most(strays, feature.MaxListed), ", "),
				Action:   "correct the names in the rule, unless these clusters or regions will join soon"})
		}
	}
	for _, name := range catalog.NewExportRules(rules).Beyond() {
		out = append(out, feature.Problem{Code: codeExportRuleBeyond, Subject: "export rule " + name,
			Expected: "the export rules together stay within the size limit",
			Found:    "this rule exceeds the limit, so it is not enforced",
			Action:   "combine rules with '*' patterns, or delete some rules"})
	}
	return out
}

// regionOf returns the region of a cluster, or "" if the cluster is unknown.
func regionOf(facts *feature.Facts, cluster string) string {
	for _, r := range facts.Regions {
		if slices.Contains(r.Clusters, cluster) {
			return r.Name
		}
	}
	return facts.Conditions.ClusterRegion[cluster]
}

// UnknownClusters returns the clusters and regions in a rule that are not part of the federation.
func UnknownClusters(r catalog.ExportRule, regions []string, regionOf func(cluster string) string) []string {
	var out []string
	for _, c := range r.Clusters {
		region, ofRegion := strings.CutPrefix(c, catalog.RegionSelector)
		switch {
		case ofRegion && !slices.Contains(regions, region):
			out = append(out, "region "+region)
		case !ofRegion && !strings.Contains(c, "*") && regionOf(c) == "":
			out = append(out, "cluster "+c)
		}
	}
	return out
}
