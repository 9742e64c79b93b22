package ingress

import (
	"strings"
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/edgepolicy"
)

// preservedFate is like fate on a Gateway that preserves every spelling. The header, if any, has the value 1.
func preservedFate(protected traffic.Match, target, header string) string {
	all := edgepolicy.Preserve{EscapedSlashes: true, RepeatedSlashes: true, HeadersWithUnderscores: true}
	request := traffic.Request{Method: "GET", Path: target, Headers: map[string][]string{header: {"1"}}, Client: traffic.Envoy}
	for _, step := range Steps([]*Rule{
		{Name: "protected", Match: protected, Edge: &edgepolicy.Effective{Preserve: all, Keys: []*edgepolicy.Resolved{{}}}},
		{Name: "public", Edge: &edgepolicy.Effective{Preserve: all}},
	}) {
		if step.Refuses(request) {
			return "refused"
		}
		if step.Rule == nil {
			continue
		}
		if _, unmet := step.Rule.Match.Evaluate(&request); unmet == "" {
			return step.Rule.Name
		}
	}
	return "none"
}

func TestPreservedSlashesDoNotLeadPastAProtectedRule(t *testing.T) {
	regex := func(pattern string) traffic.Match {
		expanded, _ := traffic.ExpandAnyCase(pattern)
		return traffic.Match{Path: expanded, PathType: traffic.PathRegex}
	}
	for _, c := range []struct {
		match                      traffic.Match
		protected, refused, public string
	}{
		{
			traffic.Match{Path: "/api/admin"}, "/api/admin/a%2Fb /api/admin//",
			"/api%2Fadmin /api/admin%2fx /api%5Cadmin /api//admin //api/admin /%2Fapi/admin /api;x%2Fadmin //host/api/admin " +
				"/x/..%2Fapi/admin /x%2F.%2Fy /x%2F%2e%2E /x%2F..;/y /api/admin/..%2Fx",
			"/api/a%2Fb /api%2Fadmins /api//x /a%2F.gitignore /a%2F... /x?next=%2Fapi%2Fadmin /x?a=%2F..%2F",
		},
		{regex(`^/u/[0-9]+/x$`), "/u/1/x", "/u/1%2Fx /u//1/x //host/u/1/x", "/u/1%2Fy"},
		{regex(`(?i)/admin/[a-c].*`), "/ADMIN/B", "/Admin;x/a /aDmin%2FC", "/ADMIN/d"},
		{regex(`/big/[^/]{150}`), "", "/big%2F" + strings.Repeat("a", 150), "/big/a"},
		{traffic.Match{GRPCService: "a.B", GRPCMethod: "C"}, "/a.B/C", "/a.B%2FC", "/a.B%2FD"},
	} {
		for want, targets := range map[string]string{"protected": c.protected, "refused": c.refused, "public": c.public} {
			for target := range strings.FieldsSeq(targets) {
				if found := preservedFate(c.match, target, ""); found != want {
					t.Errorf("%.40s at %s: expected %s, found %s", target, c.match.Path, want, found)
				}
			}
		}
	}
}

func TestPreservedUnderscoresDoNotLeadPastAProtectedRule(t *testing.T) {
	for _, c := range [][3]string{
		{"x-is-admin", "x-is-admin", "protected"},
		{"x-is-admin", "x_is-admin", "refused"},
		{"x-is-admin", "x_is_admin", "refused"},
		{"x-is-admin", "x_other", "public"},
		{"a-b-c-d-e-f-g", "a_b_c_d_e_f_g", "refused"},
	} {
		if found := preservedFate(traffic.Match{Headers: []traffic.ValueMatch{{Name: c[0], Value: "1"}}}, "/", c[1]); found != c[2] {
			t.Errorf("%s at a rule for %s: expected %s, found %s", c[1], c[0], c[2], found)
		}
	}
}
