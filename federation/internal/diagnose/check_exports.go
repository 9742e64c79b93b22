package diagnose

import (
	"slices"
	"strings"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/feature/apierror"
)

// Problem export-refused (warning): No [export rule](services.md#restrict-who-may-export-a-service) allows a cluster's export, so it gets
// no traffic.
//
// Problem export-rule-unreadable (error): A rule needs a newer release, and is not enforced here.
//
// Problem export-rule-unknown (warning): A rule names unknown clusters or regions.
//
// Problem export-rule-beyond (error): The rules together exceed the size limit, so this rule is not enforced.

// checkExportRules reports refused exports, and rules that are not enforced or that name unknown
// clusters.
func (v *View) checkExportRules() []problem {
	var out []problem
	for _, r := range v.Refusals {
		out = append(out, problem{severity: warning, code: "export-refused", subject: "service " + r.Service.String() + " in cluster " + r.Cluster + " of " + r.Region,
			affects:  feature.OfService(r.Service),
			expected: "an export rule allows the export", found: "refused by " + apierror.RulesNamed(r.Rules) + "; no clients are sent to it",
			action: "stop exporting the service from that cluster, or allow cluster " + r.Cluster + " in one of the rules for the service: federator get exportrule " + r.Rules[0] + " -o yaml"})
	}
	rules := map[string]catalog.ExportRule{}
	for _, o := range living(v.Objects, catalog.KindExportRule) {
		rule, err := catalog.ReadExportRule(o)
		if err != nil {
			out = append(out, problem{severity: severe, code: "export-rule-unreadable", subject: "export rule " + o.Name, expected: "a rule that this release can read", found: err.Error() + "; it is not enforced here",
				action: "upgrade this replica, or apply the rule again"})
			continue
		}
		rules[o.Name] = rule
		if strays := UnknownClusters(rule, v.KnownRegions, v.regionOf); len(strays) > 0 {
			out = append(out, problem{severity: warning, code: "export-rule-unknown", subject: "export rule " + o.Name, expected: "clusters and regions of the federation",
				found: "unknown: " + strings.Join(most(strays, maxSuggested), ", "), action: "correct the names in the rule, unless these clusters or regions will join soon"})
		}
	}
	for _, name := range catalog.NewExportRules(rules).Beyond() {
		out = append(out, problem{severity: severe, code: "export-rule-beyond", subject: "export rule " + name, expected: "the export rules together stay within the size limit",
			found: "this rule exceeds the limit, so it is not enforced", action: "combine rules with '*' patterns, or delete some rules"})
	}
	return out
}

// regionOf returns the region of a cluster, or "" if the cluster is unknown.
func (v *View) regionOf(cluster string) string {
	for _, r := range v.Regions {
		if r.Record != nil && !r.removed() && slices.Contains(r.Record.Clusters, cluster) {
			return r.Name
		}
	}
	return v.Conditions.ClusterRegion[cluster]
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
