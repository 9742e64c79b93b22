package edgepolicy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
)

// resolveAll names the policies a, b, c and so on, from the oldest.
func resolveAll(t *testing.T, texts []string) (ofGateway, ofRoute []*Resolved) {
	for i, text := range texts {
		o := &traffic.Object{
			Origin:    traffic.Origin{Kind: Kind, Namespace: "shop", Name: string(rune('a' + i))},
			CreatedAt: time.Unix(int64(i), 0),
			Spec:      parse(t, text),
		}
		r := Resolve(o, func(name string) (map[string][]byte, bool) { return nil, name == "keys" })
		if r.Spec.TargetRefs[0].IsGateway() {
			ofGateway = append(ofGateway, r)
		} else {
			ofRoute = append(ofRoute, r)
		}
	}
	return ofGateway, ofRoute
}

func describe(e *Effective) string {
	if e == nil {
		return "nothing"
	}
	var parts []string
	add := func(set bool, text ...any) {
		if set {
			parts = append(parts, fmt.Sprint(text...))
		}
	}
	name := func(p *Resolved) string {
		if p == nil {
			return "-"
		}
		return p.Name
	}
	add(e.Failure != "", "500")
	for _, p := range e.Tokens {
		add(!e.IsOptional(p), "token:", p.Name)
		add(e.IsOptional(p), "optional:", p.Name)
	}
	for _, b := range e.Claims {
		add(b.Policy != b.Token, "claims:", b.Policy.Name, "/", name(b.Token))
	}
	for _, p := range e.Keys {
		add(true, "key:", p.Name)
	}
	add(e.AsksFirst, "first")
	for _, p := range e.Checks {
		add(true, "check:", p.Name)
	}
	for _, p := range e.Addresses {
		add(true, "addresses:", p.Name)
	}
	for _, b := range e.Limits {
		add(true, "limits:", b.Policy.Name, "/", name(b.Token), "/", name(b.Key))
	}
	add(len(e.Unverified) > 0, "unverified:", e.Unverified)
	add(e.MaxBodyBytes > 0, "body:", e.MaxBodyBytes)
	add(e.Compression, "compression")
	if e.RequestID != nil {
		add(true, "id:", e.RequestID.HeaderName())
	}
	add(e.Processor != nil, "processor:", name(e.Processor))
	add(e.Upgrades != nil, "upgrades:", e.Upgrades)
	add(e.Cache, "cache")
	for _, n := range e.Notes {
		add(true, "note:", n.Policy.Name)
	}
	return strings.Join(parts, " ")
}

func TestMerge(t *testing.T) {
	const (
		jwt        = "jwt: {" + providers + "}\n"
		keys       = someKeys + "\n"
		addresses  = "clientAddresses: {allow: [192.0.2.0/24]}\n"
		limits     = "rateLimits: [{requests: 1, unit: Second, per: Consumer}]\n"
		otherRule  = "targetRefs: [{kind: HTTPRoute, name: api, sectionName: other}]\n"
		check      = "externalAuth: {protocol: HTTP, backendRef: {name: a}, http: {allowedResponseHeaders: [X-User, Authorization]}}\n"
		otherCheck = "externalAuth: {protocol: GRPC, backendRef: {name: a}}\n"
		login      = "externalAuth: {protocol: GRPC, backendRef: {name: login}, beforeJWT: true}\n"
		processor  = "externalProcessor: {backendRef: {name: a}}\n"
		ownKeys    = "apiKeys: {sources: [{secret: keys}]}\n"
		noRule     = "targetRefs: [{kind: HTTPRoute, name: api, sectionName: renamed}]\n"
	)
	for _, c := range []struct {
		what     string
		policies []string
		want     string
	}{
		{"the policy of another rule", []string{otherRule + jwt}, "nothing"},
		{"a route of another kind", []string{"targetRefs: [{kind: GRPCRoute, name: api}]\n" + jwt}, "nothing"},
		{"restrictions add up", []string{onRule + jwt + addresses, onRoute + keys, onGateway + jwt + addresses},
			"token:c token:a key:b addresses:c addresses:a"},
		{"a processor replaces the cache", []string{onGateway + "cache: {}", onRoute + processor}, "processor:b note:a"},
		{"a route keeps its Gateway's processor", []string{onGateway + processor, onRoute + "exempt: [externalProcessor]"}, "processor:a note:b"},
		{"two processors", []string{onGateway + processor, onRoute + "externalProcessor: {backendRef: {name: a}, request: Body}"}, "500"},
		{"a processor and two checks", []string{onGateway + check, onRoute + otherCheck + processor}, "500"},
		{"an upgrade needs permission", []string{onGateway + "routesMay: {upgrades: [x]}", onRoute + "upgrades: [x, z]"}, "upgrades:[x] note:b"},
		{"also on one level", []string{onRoute + jwt, onRoute + jwt}, "token:a token:b"},
		{"a route cannot raise the size", []string{onGateway + "maxBodyBytes: 10", onRoute + "maxBodyBytes: 20"}, "body:10 note:b"},
		{"a route can lower the size", []string{onGateway + "maxBodyBytes: 10", onRoute + "maxBodyBytes: 5"}, "body:5"},
		{"an exemption needs the Gateway's permission", []string{onGateway + jwt, onRoute + "exempt: [jwt]"}, "token:a note:b"},
		{"a permitted exemption", []string{onGateway + jwt + addresses + "routesMay: {exempt: [jwt]}", onRule + "exempt: [jwt, clientAddresses]"},
			"addresses:a note:b"},
		{"a permission covers only its own policy", []string{
			onGateway + jwt + "routesMay: {exempt: [jwt]}", onGateway + jwt, onRoute + "exempt: [jwt]",
		}, "token:b note:c"},
		{"a rule is exempt from its route", []string{onRoute + jwt, onRule + "exempt: [jwt]\n" + keys}, "key:b"},
		{"an exemption does not reach its own level", []string{onRoute + jwt, onRoute + "exempt: [jwt]"}, "token:a"},
		{"an exempt rule still loses forged claims", []string{
			onRoute + "jwt: {" + providers + ", forwardClaims: [{claim: sub, header: X-User}]}", onRule + "exempt: [jwt]",
		}, "unverified:[x-user]"},
		{"options need no permission", []string{onGateway + "compression: {}", onRoute + "exempt: [compression]"}, ""},
		{"the narrowest and oldest option wins", []string{
			onGateway + "requestID: {header: a}", onRoute + "requestID: {header: b}", onRoute + "requestID: {header: c}",
		}, "id:b"},

		{"scopes use the nearest token", []string{onGateway + jwt, onRoute + jwt, onRule + "jwt: {scopes: [a]}"}, "token:a token:b claims:c/b"},
		{"scopes without a token", []string{onRoute + "jwt: {scopes: [a]}"}, "500"},
		{"scopes do not use a narrower token", []string{onRoute + "jwt: {scopes: [a]}", onRule + jwt}, "500"},
		{"a route cannot rename the Gateway's consumers", []string{onGateway + jwt + limits, onRoute + jwt + keys},
			"token:a token:b key:b limits:a/a/-"},
		{"a Gateway's limit counts a route's consumers", []string{onGateway + limits, onRoute + keys}, "key:b limits:a/-/b"},
		{"a limit without consumers", []string{onGateway + limits}, "limits:a/-/- note:a"},

		{"checks add up", []string{onRule + otherCheck, onGateway + check}, "check:b check:a"},
		{"a login comes first", []string{onGateway + check, onRoute + login + ownKeys}, "key:b first check:b check:a"},
		{"but not before the Gateway's credentials", []string{onGateway + ownKeys, onRoute + login}, "key:a check:b note:b"},
		{"unless the Gateway allows it", []string{onGateway + ownKeys + "routesMay: {exempt: [apiKeys]}", onRoute + login}, "key:a first check:b"},
		{"only one check comes first", []string{onGateway + login, onRoute + strings.Replace(login, "GRPC", "HTTP", 1)}, "first check:a check:b note:b"},
		{"one check is made once", []string{onGateway + check, onRoute + check, onRule + check}, "check:a"},
		{"too many checks", []string{onGateway + check, onRoute + otherCheck, onRule + "externalAuth: {protocol: HTTP, backendRef: {name: a}}"}, "500"},
		{"a tenant cannot leave the Gateway's check", []string{onGateway + check, onRoute + "exempt: [externalAuth]"}, "check:a note:b"},
		{"an exempt rule loses the server's headers", []string{onRoute + check, onRule + "exempt: [externalAuth]"}, "unverified:[x-user]"},
		{"a limit does not see them", []string{onRoute + check + "rateLimits: [{requests: 1, unit: Second, per: Header, header: x-user}]"},
			"check:a limits:a/-/- note:a"},
		{"no cache with a check", []string{onGateway + "cache: {}", onRule + check}, "check:b note:a"},

		{"the cache of a Gateway", []string{onGateway + "cache: {}"}, "cache"},
		{"a route's cache needs permission", []string{onRoute + "cache: {}"}, "note:a"},
		{"a permitted cache", []string{onGateway + "routesMay: {cache: true}", onRoute + "cache: {}"}, "cache"},
		{"no cache with a token", []string{onGateway + "cache: {}", onRule + jwt}, "token:b note:a"},
		{"no cache with a key", []string{onGateway + keys + "routesMay: {cache: true}", onRule + "cache: {}"}, "key:a note:b"},

		{"an invalid restriction", []string{onGateway + addresses, onRule + "jwt: {}"}, "500"},
		{"an invalid restriction of another rule", []string{otherRule + "jwt: {}"}, "nothing"},
		{"no exemption from an invalid policy", []string{onGateway + "jwt: {}\nroutesMay: {exempt: [jwt]}", onRoute + "exempt: [jwt]"}, "500"},
		{"a missing Secret", []string{onRoute + "apiKeys: {sources: [{secret: missing}]}"}, "500"},
		{"a policy whose misspelled section was pruned", []string{onRoute}, "500"},
		{"an invalid option is ignored", []string{onGateway + addresses, onRoute + "requestID: {header: host}"}, "addresses:a"},
		{"a restricted rule was renamed", []string{noRule + jwt}, "500"},
		{"another rule was renamed", []string{noRule + "compression: {}"}, "nothing"},
		{"too many policies", slices.Repeat([]string{onRoute + addresses}, MaxPolicies+1), "500"},
	} {
		ofGateway, ofRoute := resolveAll(t, c.policies)
		rule := Rule{Route: traffic.Origin{Kind: traffic.HTTPRoute, Namespace: "shop", Name: "api"}, Name: "admin", Names: []string{"admin", "other"}}
		for range 2 {
			if got := describe(Merge(ofGateway, ofRoute, rule)); got != c.want {
				t.Errorf("%s: expected %q, found %q", c.what, c.want, got)
			}
			slices.Reverse(ofGateway)
			slices.Reverse(ofRoute)
		}
	}
}

func TestAPolicyThatCannotBeDecodedFails(t *testing.T) {
	r := Resolve(&traffic.Object{Spec: parse(t, onGateway+"compression: {}"), Invalid: "it cannot be decoded"}, nil)
	if got := describe(MergeGateway([]*Resolved{r}).Default); got != "500" {
		t.Errorf("expected 500, found %q", got)
	}
}

func TestAnInvalidPolicyKeepsTheListenersAsTheyAre(t *testing.T) {
	const invalid = onGateway + "jwt: {}\nloadBalancer: {proxyProtocol: true}"
	ofGateway, _ := resolveAll(t, []string{invalid, onGateway + "loadBalancer: {trustedHops: 1}"})
	if g := MergeGateway(ofGateway); !g.ProxyProtocol || g.TrustedHops != 0 || g.Default.Failure == "" {
		t.Errorf("expected the PROXY protocol and a failure, found %+v", g)
	}
}
