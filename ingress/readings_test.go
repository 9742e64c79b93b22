package ingress

import (
	"strings"
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/edgepolicy"
)

// fate returns what happens to a target on a host with a protected rule for some matches, and a public one for the rest.
func fate(target string, matches ...traffic.Match) string {
	protection := &edgepolicy.Effective{Keys: []*edgepolicy.Resolved{{}}}
	var rules []*Rule
	for _, written := range matches {
		for _, m := range Spellings(written) {
			rules = append(rules, &Rule{Name: "protected", Match: m, Edge: protection})
		}
	}
	request := traffic.Request{Method: "GET", Path: target, Client: traffic.Envoy}
	for _, step := range Steps(append(rules, &Rule{Name: "public"})) {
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

func TestOtherSpellingsOfAProtectedRuleAreProtectedOrRefused(t *testing.T) {
	regex := func(pattern string) traffic.Match { return traffic.Match{Path: pattern, PathType: traffic.PathRegex} }
	action := traffic.Match{Path: "/do", Query: []traffic.ValueMatch{{Name: "action", Value: "^de[l]ete$", Regex: true}}}
	for _, c := range []struct {
		match                      traffic.Match
		protected, refused, public string
	}{
		{traffic.Match{Path: "/v1/a:b"}, "/v1/a:b/%20", "/v1/a%3Ab /v1/a%3ab/x /v1/a%3Ab;x /v1;x/a%3Ab", "/v1/a%3Abc /v1/a%253Ab /v1/a"},
		{traffic.Match{Path: "/a%3Ab", PathType: traffic.PathExact}, "/a%3Ab /a%3ab", "/a:b", "/a:b/c"},
		{traffic.Match{Path: "/caf%C3%A9"}, "/caf%C3%A9 /caf%c3%a9/x", "/caf%C3%a9", "/caf%C3%A8 /cafe"},
		{traffic.Match{Path: "/%7Eroot"}, "/~root", "/~root;x", "/~roo"},
		{traffic.Match{Path: "/1/2/3/4/5/6/7/8/9/10"}, "/1/2/3/4/5/6/7/8/9/10", "/1/2/3/4/5/6/7/8/9;/10", "/1/2/3/4/5/6/7/8/9/11"},
		{regex(`^/u/[0-9]+[:@]x$`), "/u/1:x", "/u/1%40x /u/1:x;y /u/1%3ax;y", "/u/1%2Cx /u/a:x"},
		{regex(`/[a-z]+/.{2}/x`), "/a/bc/x", "/a;y/bc/x /a/b%C3%A9/x /a/%20%20/x", "/a/bcd/x"},
		{regex(`/%7E(a%C3%A8|a%C3%A9)`), "/~a%C3%A8 /~a%c3%a9", "/~a%c3%A9", "/~a%C3%A7"},
		{regex(`/big/[^/]{150}`), "/big/" + strings.Repeat("a", 150), "/big/" + strings.Repeat("%20", 150), "/big/a /other/%20"},
		{action, "/do?action=delete", "/do?%61ction=delete /do?action=x&action=%64elete", "/do?action=x /do?reaction=delete /x?action=delete"},
	} {
		for want, targets := range map[string]string{"protected": c.protected, "refused": c.refused, "public": c.public} {
			for target := range strings.FieldsSeq(targets) {
				if found := fate(target, c.match); found != want {
					t.Errorf("%.40s at %s: expected %s, found %s", target, c.match.Path, want, found)
				}
			}
		}
	}
	if found := fate("/a:b", traffic.Match{Path: "/a%3Ab"}, traffic.Match{Path: "/a:b"}); found != "protected" {
		t.Errorf("expected a rule to take both spellings that it lists, found %s", found)
	}
}
