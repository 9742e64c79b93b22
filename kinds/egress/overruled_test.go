package egress

import (
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog/policy/defaults"
)

func TestDefaultStatusesReportOverruledParts(t *testing.T) {
	const (
		strict    = "{mtls: {mode: Strict}}"
		exempting = "{mtls: {mode: Strict, exempt: [{service: hooks/hook, ports: [443]}]}}"
	)
	for _, c := range []struct {
		name string
		// policy is named own, and is in the cluster west-1. other is in east-1.
		policy, otherName, other string
		want                     []string
	}{
		{"equal copies", exempting, "own", exempting, nil},
		{"different copies", exempting, "own", strict, []string{"it differs from federationpolicy/own in cluster east-1", "mtls.exempt[0] has no effect"}},
		{"another policy lacks the exemption", exempting, "old", strict, []string{"mtls.exempt[0] has no effect in the clusters east-1, west-1"}},
		{"it excepts the namespace", exempting, "old", "{exceptNamespaces: [hooks], mtls: {mode: Strict}}", nil},
		{
			"a final policy allows another caller", "{access: {allow: [{callers: [a/x, b/*]}]}}", "final",
			"{final: true, access: {allow: [{callers: [b/y]}]}}", []string{"allow[0] has no effect for the caller a/x in region east"},
		},
		{
			"it allows another port", "{access: {allow: [{ports: [80]}]}}", "final",
			"{final: true, access: {allow: [{ports: [81]}]}}", []string{"allow[0] has no effect in region east"},
		},
		{
			"it allows other paths", "{access: {allow: [{paths: [/admin/*]}, {paths: [/api/v1]}]}}", "final",
			"{final: true, access: {allow: [{paths: [/api/*]}]}}", []string{"allow[0] has no effect"},
		},
		{"it only denies", "{access: {allow: [{callers: [a/x]}]}}", "final", "{final: true, access: {deny: [{callers: [b/y]}]}}", nil},
		{"it is for another region", "{regions: [west], access: {allow: [{ports: [80]}]}}", "final", "{final: true, regions: [east], access: {defaultDeny: true}}", nil},
		{"it is not final", "{access: {allow: [{ports: [80]}]}}", "other", "{access: {defaultDeny: true}}", nil},
		{
			"a final policy allows other networks", "{egress: {allow: [{networks: [192.0.2.0/24, 10.1.0.0/16]}]}}", "final",
			"{final: true, egress: {allow: [{networks: [10.0.0.0/8]}]}}", []string{"the rule for 192.0.2.0/24 has no effect"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			decode := func(name, spec string) *defaults.Object {
				data, err := yaml.YAMLToJSON([]byte("{spec: " + spec + "}"))
				o := defaults.Decode(defaults.FederationPolicy.StoredFromClusterAs(), name, data)
				if err != nil || o.Invalid != "" {
					t.Fatal(err, o.Invalid)
				}
				return o
			}
			own := decode("west-1/own", c.policy)
			set := defaults.NewSet([]*defaults.Object{own, decode("east-1/"+c.otherName, c.other)})
			status := DefaultStatuses(set, []string{"east", "west"}, map[string]string{"east-1": "east", "west-1": "west"})[slices.Index(set.All(), own)]
			var got []string
			for _, w := range status.Warnings {
				got = append(got, w.Message)
			}
			if !slices.EqualFunc(got, c.want, strings.HasPrefix) {
				t.Errorf("got the warnings %q, want %q", got, c.want)
			}
		})
	}
}
