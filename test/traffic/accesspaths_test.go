//go:build e2e

package traffic

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
)

// spellings returns other ways to write a path of two segments.
func spellings(first, second string) (all []string) {
	for form := range strings.FieldsSeq(`
		/A/B /A/B/ /A/B// //A/B /A//B A/B /./A/B /A/./B /A/B/. /x/../A/B /A/x/../B /A/B/.. /A/B/../../other /public/../A/B
		/%2e/A/B /x/%2e%2e/A/B /x/.%2E/A/B /x/..;/A/B /x/%252e%252e/A/B /x/%c0%ae%c0%ae/A/B /x/.../A/B /x/..%20/A/B
		/A%2fB /A%2FB /A%252fB /A%5cB /A\B /x\..\A/B /A;v=1/B /A/B;v=1 /A/B%3bv /A/B%00 /A/B%09 /A/B%20 /A./B /A/B. /%20A/B
		/A/B? /A/B?x=1 /A/B?x=/../y /other?/A/B /A/B%3fx /A/B#x /A/B?x#y /A/B%23x /A/B% /A/B%zz /A/B%u0041 /A/B%C3%A9 /A/Bx /Ax/B /A/B/below /A *
		http://shop/A/B HTTP://shop/A/B http://shop/x/../A/B http://shop//A/B`) {
		all = append(all, strings.NewReplacer("/A", "/"+first, "/B", "/"+second, "A/", first+"/", "fB", "f"+second, "FB", "F"+second, "cB", "c"+second, `\B`, `\`+second).Replace(form))
	}
	plain := "/" + first + "/" + second
	return append(all, strings.ToUpper(plain), strings.ToLower(plain), strings.Replace(plain, "e", "%65", 1), strings.Replace(plain, "e", "%2565", 1), strings.ReplaceAll(plain, ":", "%3a"))
}

// Servers must decide every spelling as package access does, whose own tests say which are denied.
func TestServersDecideEverySpellingOfAPathAsResolveDoes(t *testing.T) {
	for name, parsing := range map[string]string{
		"default":         `{}`,
		"decode-segments": `{"percentEncoding": "DecodeSegments", "semicolons": "Literal"}`,
		"decode-path":     `{"percentEncoding": "DecodePath", "semicolons": "Parameters"}`,
	} {
		t.Run(name, func(t *testing.T) { decideEverySpelling(t, parsing) })
	}
}

func decideEverySpelling(t *testing.T, parsing string) {
	s := newScenario(t)
	proxyless, behindEnvoy, _ := s.securedServers()
	spec := s.expand(`{
		"pathParsing": ` + parsing + `,
		"allow": [{"callers": ["$NS/most"]}, {"callers": ["$NS/few"], "paths": ["/public/*", "/users/*"], "methods": ["GET", "POST"]}, {"callers": ["$NS/few"], "grpcMethods": ["/test.Echo/Call"]}],
		"deny": [{"grpcMethods": ["test.Echo/Secret"]}, {"paths": ["/private/*", "/*/job:delete", "/` + strings.Repeat("long:", 51) + `"]}, {"methods": ["DELETE"]}]}`)
	s.enforce("west", accessYAML("shop", strings.ReplaceAll(spec, "\n\t\t", " ")))
	set := access.NewSet([]*access.Object{access.Decode(traffic.Origin{Kind: access.AccessPolicy, Namespace: s.namespace}, []byte(spec))})
	paths := slices.Concat(spellings("test.Echo", "Secret"), spellings("test.Echo", "Call"), spellings("private", "key"), spellings("public", "job:delete"))
	for _, account := range []string{"most", "few"} {
		allows := func(method, path string) bool {
			r := access.Request{TrustDomain: "td", Caller: access.Caller(s.identity(account)).ID("td"), Method: method, Path: path}
			return set.Decide(access.Scope{Service: traffic.Name{Namespace: s.namespace, Name: "shop"}}, r).Allowed
		}
		config := s.callerTLS(account)
		s.awaitStatus(config, behindEnvoy, "GET", "/private/key", 403)
		for _, method := range []string{"GET", "PUT", "DELETE"} {
			if found := rawStatus(config, behindEnvoy.address(), method, "/public/page"); (found == 200) != allows(method, "/public/page") {
				t.Errorf("%s, %s: got the status %d", account, method, found)
			}
		}
		for _, path := range paths {
			found, want := rawStatus(config, behindEnvoy.address(), "GET", path), allows("GET", path)
			if want && found != 200 || !want && !slices.Contains([]int{http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound}, found) {
				t.Errorf("%s, HTTP/1.1 %s: got the status %d, and resolve says allowed=%t", account, path, found, want)
			}
		}
		for _, server := range []*echoServer{proxyless, behindEnvoy} {
			c := s.directGRPC(config, server)
			c.await(request{path: "/test.Echo/Secret"}, "a denial", accessDenied)
			c.await(request{}, "an answer", accessAllowed)
			for _, path := range paths {
				r, want := c.call(request{path: path}), allows("POST", path)
				// HTTP/2 has no absolute form, and gRPC itself rejects a method without a service.
				rpcShaped := strings.HasPrefix(path, "/") && strings.Count(strings.Split(path, "?")[0], "/") > 1
				if r.err == nil && !want || r.err != nil && want && rpcShaped {
					t.Errorf("%s, %s %s: got %v, and resolve says allowed=%t", account, c.kind, path, r.err, want)
				}
			}
		}
	}
}
