package defaults

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
)

func asJSON(t testing.TB, spec string) []byte {
	data, err := yaml.YAMLToJSON([]byte(spec))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// setOf reads lines such as "namespacepolicy shop/a {mtls: {mode: Strict}}".
func setOf(t *testing.T, lines ...string) *Set {
	var objects []*Object
	for _, line := range lines {
		parts := strings.SplitN(line, " ", 3)
		if strings.HasPrefix(parts[0], "cluster") {
			parts[2] = "{spec: " + parts[2] + "}"
		}
		objects = append(objects, Decode(parts[0], parts[1], asJSON(t, parts[2])))
	}
	return NewSet(objects)
}

var web = traffic.Name{Namespace: "shop", Name: "web"}

func TestTheNarrowestPolicyDecidesAboutMTLSUnlessAWiderOneIsFinal(t *testing.T) {
	const (
		strict     = "federationpolicy all {mtls: {mode: Strict}}"
		final      = "federationpolicy all {final: true, mtls: {mode: Strict}}"
		namespace  = "namespacepolicy shop/ns {mtls: {mode: Strict}}"
		permissive = "clusternamespacepolicy west-1/shop/open {mtls: {mode: Permissive}}"
		exemption  = "clusternamespacepolicy west-1/shop/web {mtls: {exempt: [{service: web, ports: [80]}]}}"
	)
	for _, tt := range []struct {
		name     string
		policies []string
		want     string
	}{
		{"none", nil, "false "},
		{"the federation", []string{strict}, "true all"},
		{"its region", []string{"federationpolicy all {regions: [west], mtls: {mode: Strict}}"}, "true all"},
		{"another region", []string{"federationpolicy all {regions: [east], mtls: {mode: Strict}}"}, "false "},
		{"an excepted namespace", []string{"federationpolicy all {exceptNamespaces: [shop], mtls: {mode: Strict}}"}, "false "},
		{"the namespace", []string{namespace}, "true ns"},
		{"another namespace", []string{"namespacepolicy bank/ns {mtls: {mode: Strict}}"}, "false "},
		{"a permissive namespace", []string{strict, permissive}, "false open"},
		{"an exempt port", []string{strict, namespace, exemption}, "false web"},
		{"another exempt port", []string{strict, "namespacepolicy shop/web {mtls: {exempt: [{service: web, ports: [81]}]}}"}, "true all"},
		{"another exempt service", []string{strict, "namespacepolicy shop/web {mtls: {exempt: [{service: db}]}}"}, "true all"},
		{"a port of every service", []string{"federationpolicy all {mtls: {mode: Strict, exempt: [{ports: [80]}]}}"}, "false all"},
		{"another cluster's exemption", []string{strict, "clusternamespacepolicy west-2/shop/open {mtls: {mode: Permissive}}"}, "true all"},
		{"a final federation", []string{final, permissive, exemption}, "true all"},
		{"a final namespace", []string{"namespacepolicy shop/ns {final: true, mtls: {mode: Strict}}", exemption}, "true ns"},
		{"a final policy's own exemption", []string{"federationpolicy all {final: true, mtls: {mode: Strict, exempt: [{service: shop/web}]}}"},
			"false all"},
		{"a namespace that is stricter", []string{"federationpolicy all {mtls: {mode: Strict, exempt: [{service: shop/web}]}}", namespace},
			"true ns"},
		{"two of one level", []string{namespace, permissive}, "true ns"},
		{"a field of a later release", []string{strict, "namespacepolicy shop/new {mtls: {mode: Permissive, until: x}}"}, "true new"},
	} {
		d := setOf(t, tt.policies...).MTLS(Port{"west", "west-1", web, 80})
		if found := fmt.Sprint(d.Strict, " ", d.By.Name); found != tt.want {
			t.Errorf("%s: expected %q, found %q", tt.name, tt.want, found)
		}
	}
}

func TestANamespaceCannotLiftADenialOfTheFederation(t *testing.T) {
	const (
		deny    = "federationpolicy all {access: {defaultDeny: true}}"
		monitor = "federationpolicy all {access: {allow: [{callers: [ops/prom]}]}}"
		front   = `{"allow": [{"callers": ["shop/front", "bank/x"]}]}`
	)
	for _, tt := range []struct {
		name, federation, admin, cluster string
		allowed                          string
	}{
		{"default deny", deny, "", "", ""},
		{"another region", "federationpolicy all {regions: [east], access: {defaultDeny: true}}", "", "", "shop/front bank/x ops/prom"},
		{"a dry run", "federationpolicy all {access: {defaultDeny: true, dryRun: true}}", "", "", "shop/front bank/x ops/prom"},
		{"a namespace enforces a dry run", "federationpolicy all {access: {defaultDeny: true, dryRun: true}}", "",
			`{"defaultDeny": true, "dryRun": false}`, ""},
		{"a namespace denies by default", "federationpolicy all {access: {defaultDeny: false, deny: [{callers: [bank/*]}]}}", "",
			`{"defaultDeny": true}`, ""},
		{"an admin allows", deny, front, "", "shop/front bank/x"},
		{"a cluster allows", deny, "", front, "shop/front bank/x"},
		{"a cluster only denies", deny, "", `{"deny": [{"callers": ["bank/x"]}]}`, ""},
		{"allow rules add up", monitor, front, `{"allow": [{"callers": ["shop/*"]}]}`, "shop/front ops/prom"},
		{"a namespace denies", monitor, "", `{"deny": [{"callers": ["ops/*"]}]}`, ""},
		{"a deny rule", "federationpolicy all {access: {deny: [{callers: [bank/*]}]}}", front, front, "shop/front"},
		{"a deny rule alone", "federationpolicy all {access: {deny: [{callers: [bank/*]}]}}", "", "", "shop/front ops/prom"},
		{"final", "federationpolicy all {final: true, access: {allow: [{callers: [shop/*, ops/*]}]}}", "", front, "shop/front"},
		{"invalid", "federationpolicy all {access: {allow: [{later: true}]}}", front, "", ""},
	} {
		objects := setOf(t, tt.federation).Access()
		origin := traffic.Origin{Kind: access.AccessPolicy, Namespace: "shop", Name: "own"}
		if tt.admin != "" {
			objects = append(objects, access.Decode(origin, []byte(tt.admin)))
		}
		if tt.cluster != "" {
			origin.Cluster = "west-1"
			objects = append(objects, access.Decode(origin, []byte(`{"spec": `+tt.cluster+"}")))
		}
		set := access.NewSet(objects)
		scope := access.Scope{Service: web, Port: access.Port{Number: 80}, Region: "west", Clusters: []string{"west-1"}}
		table := set.Compile(access.Server{TrustDomain: "td", Callers: []string{access.Caller("*").ID("td")}, Scopes: []access.Scope{scope}})
		var allowed []string
		for _, caller := range []access.Caller{"shop/front", "bank/x", "ops/prom"} {
			d := set.Decide(scope, access.Request{TrustDomain: "td", Caller: caller.ID("td")})
			if d.Allowed {
				allowed = append(allowed, string(caller))
			}
			if d.Allowed == table.ClassOf(caller.ID("td")).Denied {
				t.Errorf("%s: the table of %s contradicts %q", tt.name, caller, d.Reason)
			}
		}
		if found := strings.Join(allowed, " "); found != tt.allowed {
			t.Errorf("%s: expected %q, found %q", tt.name, tt.allowed, found)
		}
	}
}

func TestEachSectionOfTrafficAndTelemetryComesFromTheNarrowestPolicy(t *testing.T) {
	const sections = "traffic: {timeouts: {request: 9s}, retry: {attempts: 1}}, telemetry: {accessLog: {}}}"
	own := []*traffic.Object{
		traffic.Decode(traffic.Stored{Kind: "trafficpolicy", Name: "shop/own",
			Spec: asJSON(t, "{targetRefs: [{kind: Service, name: web}], timeouts: {request: 1s}}")}),
		traffic.Decode(traffic.Stored{Kind: "telemetrypolicy", Name: "shop/own", Spec: []byte("{}")}),
	}
	for _, tt := range []struct {
		name, spec string
		own        []*traffic.Object
		// want has the sources of timeouts, retry and telemetry, and the number of objects that lose.
		want string
	}{
		{"alone", "{" + sections, nil, "all all all 0"},
		{"replaced", "{" + sections, own, "own all own 0"},
		{"final", "{final: true, " + sections, own, "all all all 2"},
		{"another region", "{final: true, regions: [east], " + sections, own, "own  own 0"},
	} {
		config, statuses := traffic.Merge(traffic.Input{
			Name:     web,
			Service:  &traffic.Service{Ports: []traffic.Port{{Number: 80}}},
			Objects:  tt.own,
			Defaults: setOf(t, "federationpolicy all "+tt.spec).Traffic("west", "shop"),
		})
		losers := 0
		for _, s := range statuses {
			if s.Acceptance.Reason == traffic.Conflicted && strings.Contains(s.Acceptance.Message, "federationpolicy/all takes precedence") {
				losers++
			}
		}
		sources := config.Policy.Sources
		found := fmt.Sprint(sources["timeouts"].Name, " ", sources["retry"].Name, " ", config.Telemetry.Origin.Name, " ", losers)
		if found != tt.want {
			t.Errorf("%s: expected %q, found %q", tt.name, tt.want, found)
		}
		if config.Policy.HasOwnSection() != strings.HasPrefix(tt.want, "own") {
			t.Errorf("%s: HasOwnSection is wrong for %v", tt.name, sources)
		}
	}
}

func TestNoRouteReplacesAFinalSection(t *testing.T) {
	second := traffic.Duration(time.Second)
	route := &traffic.Object{Origin: traffic.Origin{Kind: traffic.HTTPRoute, Namespace: "shop", Name: "r"}, Route: &traffic.Route{
		Parents: []traffic.Parent{{Service: web}},
		Rules:   []traffic.RouteRule{{Action: traffic.Action{Timeouts: &traffic.Timeouts{Request: &second}}}},
	}}
	ofGateway := traffic.Effective{Settings: traffic.Settings{Timeouts: &traffic.Timeouts{Request: &second}}}
	for final, want := range map[bool]string{false: "1s 1s", true: "9s 9s"} {
		set := setOf(t, fmt.Sprintf("federationpolicy all {final: %t, traffic: {timeouts: {request: 9s}}}", final))
		config, _ := traffic.Merge(traffic.Input{
			Name:     web,
			Service:  &traffic.Service{Ports: []traffic.Port{{Number: 80}}},
			Objects:  []*traffic.Object{route},
			Defaults: set.Traffic("west", "shop"),
		})
		if found := fmt.Sprint(config.Rules[0].Policy.Timeouts.Request, ofGateway.Over(config.Policy).Timeouts.Request); found != want {
			t.Errorf("with final %t: expected %s, found %s", final, want, found)
		}
	}
}

func TestStatusesNameThePartsWithoutEffect(t *testing.T) {
	set := setOf(t,
		"federationpolicy all {final: true, regions: [west, wset], mtls: {mode: Strict}}",
		"clusternamespacepolicy west-1/shop/web {mtls: {exempt: [{service: web}]}}",
		"clusternamespacepolicy east-1/shop/web {mtls: {exempt: [{service: web}]}}")
	var found []string
	for _, s := range set.Statuses([]string{"east", "west"}, map[string]string{"west-1": "west", "east-1": "east"}) {
		for _, w := range s.Warnings {
			found = append(found, w.Message)
		}
	}
	want := "the federation has no region wset; its regions are east, west\n" +
		"mtls.exempt[0] has no effect in cluster west-1, because federationpolicy/all takes precedence"
	if strings.Join(found, "\n") != want {
		t.Errorf("found %q", found)
	}
}

func TestMistakesAreReportedAtTheirFields(t *testing.T) {
	for spec, want := range map[string]string{
		"{regions: [], mtls: {mode: Strict}}":                                     "regions",
		"{exceptNamespaces: [Shop], mtls: {mode: Strict}}":                        "exceptNamespaces.0",
		"{mtls: {mode: Permissive}}":                                              "mtls.mode",
		"{mtls: {mode: Strict, exempt: [{}]}}":                                    "mtls.exempt.0",
		"{mtls: {mode: Strict, exempt: [{service: web}]}}":                        "mtls.exempt.0.service",
		"{mtls: {mode: Strict, exempt: [{service: shop/web, ports: []}]}}":        "mtls.exempt.0.ports",
		"{mtls: {mode: Strict, exempt: [{ports: [65616]}]}}":                      "mtls.exempt.0.ports",
		"{access: {defaultDeny: true, targetRefs: [{kind: Service, name: web}]}}": "access.targetRefs",
		"{access: {allow: [{callers: [web]}]}}":                                   "access.allow.0.callers.0",
		"{traffic: {}}":                                                           "traffic",
		"{traffic: {retry: {attempts: 99}}}":                                      "traffic.retry.attempts",
		"{telemetry: {tracing: {collector: {}}}}":                                 "telemetry.tracing.collector",
	} {
		var f Federation
		if err := yaml.UnmarshalStrict([]byte(spec), &f); err != nil {
			t.Fatal(err)
		}
		var located interface{ FieldPath() []string }
		if errs := f.Validate(); len(errs) != 1 || !errors.As(errs[0], &located) || strings.Join(located.FieldPath(), ".") != want {
			t.Errorf("%s: expected one error at %s, found %v", spec, want, errs)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add("a", asJSON(f, "{regions: [west], mtls: {mode: Strict, exempt: [{ports: [1]}]}, access: {defaultDeny: true}, traffic: {retry: {}}}"))
	f.Add("c/shop/a", asJSON(f, "{spec: {final: true, mtls: {mode: Permissive}}}"))
	f.Fuzz(func(t *testing.T, name string, spec []byte) {
		for _, kind := range StoredKinds() {
			o := Decode(kind, name, spec)
			if o == nil {
				continue
			}
			if o.Invalid != "" && (o.MTLS != nil && (o.MTLS.Mode != Strict || o.MTLS.Exempt != nil) || o.Traffic != nil) {
				t.Errorf("the invalid %s exempts or sets something", o.Origin)
			}
			set := NewSet([]*Object{o})
			set.MTLS(Port{"west", "c", web, 80})
			set.Statuses(nil, map[string]string{"c": "west"})
		}
	})
}
