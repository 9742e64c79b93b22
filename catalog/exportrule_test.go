package catalog

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// The rule allows no cluster, so a service is refused exactly if the pattern matches it.
func TestExportRuleServicePatterns(t *testing.T) {
	for _, tt := range []struct {
		pattern      string
		matches      []string // namespace/name
		doesNotMatch []string
	}{
		{"payments/api", []string{"payments/api"}, []string{"payments/api2", "payments/ap", "payment/api", "xpayments/api"}},
		{"payments/*", []string{"payments/api", "payments/a"}, []string{"payments2/api", "pay/ments"}},
		{"*/*", []string{"payments/api", "a/b"}, nil},
		{"*/api", []string{"payments/api", "shop/api"}, []string{"shop/apis"}},
		{"pay*/api", []string{"pay/api", "payments/api"}, []string{"pa/api", "xpay/api"}},
		{"*-prod/*-api", []string{"shop-prod/v1-api"}, []string{"shop-prod/api", "prod/v1-api", "shop-prod2/v1-api"}},
		{"p*s/a*a", []string{"ps/aa", "payments/abba"}, []string{"p/aa", "ps/a"}},
		{"payments/ab*ba", []string{"payments/abba", "payments/abxba"}, []string{"payments/aba"}},
	} {
		rules := NewExportRules(map[string]ExportRule{"r": {Services: []string{tt.pattern}}})
		for _, name := range tt.matches {
			if !verdictOf(t, rules, "west", "w1", name).Refused() {
				t.Errorf("%s: expected it to match %s", tt.pattern, name)
			}
		}
		for _, name := range tt.doesNotMatch {
			if verdictOf(t, rules, "west", "w1", name).Refused() {
				t.Errorf("%s: expected it not to match %s", tt.pattern, name)
			}
		}
	}
}

func verdictOf(t *testing.T, rules *ExportRules, region, cluster, name string) ExportVerdict {
	t.Helper()
	service, err := ParseServiceName(name)
	if err != nil {
		t.Fatal(err)
	}
	return rules.Verdict(region, cluster, service)
}

func TestExportRuleClusterSelectors(t *testing.T) {
	for _, tt := range []struct {
		selector, region, cluster string
		allows                    bool
	}{
		{selector: "w1", region: "west", cluster: "w1", allows: true},
		{selector: "w1", region: "west", cluster: "w12", allows: false},
		{selector: "w*", region: "west", cluster: "w12", allows: true},
		{selector: "*-1", region: "west", cluster: "west-1", allows: true},
		{selector: "*", region: "west", cluster: "any.cluster", allows: true},
		{selector: "*.corp", region: "west", cluster: "west-1.corp", allows: true},
		{selector: "west-1.corp", region: "west", cluster: "west-1", allows: false},
		{selector: "region:west", region: "west", cluster: "w1", allows: true},
		{selector: "region:west", region: "east", cluster: "west", allows: false},
		{selector: "region:west", region: "western", cluster: "w1", allows: false},
		{selector: "west", region: "west", cluster: "w1", allows: false},
	} {
		rules := NewExportRules(map[string]ExportRule{"r": {Services: []string{"*/*"}, Clusters: []string{tt.selector}}})
		if got := !verdictOf(t, rules, tt.region, tt.cluster, "a/b").Refused(); got != tt.allows {
			t.Errorf("%s and cluster %s of %s: expected allowed %v, found %v", tt.selector, tt.cluster, tt.region, tt.allows, got)
		}
	}
}

// A verdict lists the rules that match a service (naming), and those among them that allow the cluster (allowing). One allowing rule
// is enough. The rule a-deny matches every service and allows no cluster.
func TestExportRulesVerdict(t *testing.T) {
	rules := NewExportRules(map[string]ExportRule{
		"a-deny":   {Services: []string{"*/*"}},
		"payments": {Services: []string{"payments/*", "payments/api"}, Clusters: []string{"w1"}},
		"tools":    {Services: []string{"*/tool"}, Clusters: []string{"region:east"}},
	})
	for _, tt := range []struct {
		region, cluster, service string
		naming, allowing         string
	}{
		{region: "west", cluster: "w1", service: "payments/api", naming: "a-deny payments", allowing: "payments"},
		{region: "west", cluster: "w2", service: "payments/api", naming: "a-deny payments", allowing: ""},
		{region: "east", cluster: "e1", service: "payments/tool", naming: "a-deny payments tools", allowing: "tools"},
		{region: "west", cluster: "w1", service: "payments/tool", naming: "a-deny payments tools", allowing: "payments"},
		{region: "west", cluster: "w1", service: "shop/checkout", naming: "a-deny", allowing: ""},
	} {
		v := verdictOf(t, rules, tt.region, tt.cluster, tt.service)
		if got := strings.Join(v.Naming, " "); got != tt.naming {
			t.Errorf("%s of %s: expected it to be named by %q, found %q", tt.service, tt.cluster, tt.naming, got)
		}
		if got := strings.Join(v.Allowing, " "); got != tt.allowing || v.Refused() != (tt.allowing == "") {
			t.Errorf("%s of %s: expected it to be allowed by %q, found %q and refused %v",
				tt.service, tt.cluster, tt.allowing, got, v.Refused())
		}
	}
	if v := verdictOf(t, new(ExportRules), "west", "w1", "a/b"); v.Refused() || len(v.Naming) > 0 {
		t.Errorf("without rules: expected everything to be allowed, found %v", v)
	}
}

// A service pattern is NAMESPACE/NAME, where each part is a lower-case DNS label with at most one "*". A cluster selector is a name of
// one or two labels, also with at most one "*", or "region:" and the exact name of a region.
func TestValidateExportRule(t *testing.T) {
	many := make([]string, MaxRulePatterns+1)
	for i := range many {
		many[i] = fmt.Sprintf("c%d", i)
	}
	for _, tt := range []struct {
		name string // of the rule
		rule ExportRule
		want []string // the beginning of each error
	}{
		{name: "ok", rule: ExportRule{Services: []string{"*/*", "a/b", "a-*/*-b"}, Clusters: []string{"a", "a.b", "a*", "*", "region:west"}}},
		{
			name: "No",
			want: []string{
				`name: export rule "No": expected a DNS label`,
				"services: expected 1 to 256 patterns such as payments/* or */*, found 0",
			},
		},
		{
			name: "bad-services",
			rule: ExportRule{Services: []string{"api", "a/b/c", "**/a", "a/", "A/b", "-*/b", "a/b", "a/b"}},
			want: []string{
				`services[0]: pattern "api": expected NAMESPACE/NAME`,
				`services[1]: pattern "a/b/c"`,
				`services[2]: pattern "**/a"`,
				`services[3]: pattern "a/"`,
				`services[4]: pattern "A/b"`,
				`services[5]: pattern "-*/b"`,
				`services[7]: "a/b" is listed twice; remove the duplicate`,
			},
		},
		{
			name: "bad-clusters",
			rule: ExportRule{Services: []string{"*/*"}, Clusters: []string{"", "a.b.c", "region:", "region:*", "a*b*", "West"}},
			want: []string{
				`clusters[0]: cluster ""`,
				`clusters[1]: cluster "a.b.c": expected the name of a cluster`,
				`clusters[2]: cluster "region:": expected the name of a region`,
				`clusters[3]: cluster "region:*"`,
				`clusters[4]: cluster "a*b*"`,
				`clusters[5]: cluster "West"`,
			},
		},
		{
			name: "too-many-clusters",
			rule: ExportRule{Services: []string{"a/b"}, Clusters: many},
			want: []string{"clusters: expected at most 256 clusters, found 257"},
		},
	} {
		errs := ValidateExportRule(tt.name, tt.rule)
		if len(errs) != len(tt.want) {
			t.Errorf("expected %d errors, found %d: %v", len(tt.want), len(errs), errors.Join(errs...))
			continue
		}
		for i, err := range errs {
			var field *ExportRuleError
			if !errors.As(err, &field) || !strings.HasPrefix(err.Error(), tt.want[i]) {
				t.Errorf("expected %q, found %q", tt.want[i], err)
			}
		}
	}
}

// Export rules are enforced in the order of their names, up to 10,000 patterns in all (MaxExportPatterns). The test makes 40 rules
// with 256 patterns each, so only the last one, r39, does not fit. No rule allows any cluster, so a service is refused exactly if
// its rule is enforced.
func TestExportRulesBeyondLimitAreNotEnforced(t *testing.T) {
	rules := map[string]ExportRule{}
	for i := range MaxExportPatterns/MaxRulePatterns + 1 {
		services := make([]string, MaxRulePatterns)
		for j := range services {
			services[j] = fmt.Sprintf("ns%d/s%d", i, j)
		}
		rules[fmt.Sprintf("r%02d", i)] = ExportRule{Services: services}
	}
	all := NewExportRules(rules)
	if got := all.Beyond(); len(got) != 1 || got[0] != "r39" {
		t.Errorf("expected the last to be left out, found %v", got)
	}
	if verdictOf(t, all, "west", "w1", "ns39/s0").Refused() || !verdictOf(t, all, "west", "w1", "ns38/s0").Refused() {
		t.Error("expected all but the last to be enforced")
	}
}
