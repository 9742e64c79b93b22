//go:build e2e

package ingress

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/test/support/issuer"
)

// This file generates the routes and the requests of TestNoRequestGetsAroundItsPolicy. It knows what each route was
// written for, and nothing of precedence.

const (
	// forged is in every header that only the gateway may set.
	forged = "6.6.6.6"
	// peer is the address from which the test connects.
	peer = "127.0.0.1"
)

// writtenPath is the path of a match, a regular expression for the decoded paths that its author means, and one of these.
type writtenPath struct{ match, means, example string }

// The first paths are those with escapes or punctuation.
var paths = []writtenPath{
	{`value: "/v1/orders:purge"`, `/v1/orders:purge(/.*)?`, "/v1/orders:purge"},
	{`value: "/caf%C3%A9"`, `/café(/.*)?`, "/caf%C3%A9/menu"},
	{`value: "/%7Eroot"`, `/~root(/.*)?`, "/~root"},
	{`type: RegularExpression, value: "/users/[0-9]+@[a-z]+"`, `/users/[0-9]+@[a-z]+`, "/users/7@eu"},
	{`type: RegularExpression, value: "(?i)/Docs/v[0-9]+:purge.*"`, `(?i)/docs/v[0-9]+:purge.*`, "/DOCS/V1:Purge"},
	{`type: Exact, value: "/a%2cb"`, `/a,b`, "/a%2cb"},
	{`type: RegularExpression, value: "/th%C3%A9/[^/]+/x"`, `/thé/[^/]+/x`, "/th%C3%A9/1/x"},
	{`value: /`, `/.*`, "/"},
	{`value: /api`, `/api(/.*)?`, "/api/x"},
	{`value: /api/admin`, `/api/admin(/.*)?`, "/api/admin"},
	{`type: Exact, value: /api/admin/users`, `/api/admin/users`, "/api/admin/users"},
	{`type: RegularExpression, value: "/api(/|$)(.*)"`, `/api(/|$)(.*)`, "/api/admin"},
	{`type: RegularExpression, value: "/v1/[^:]+"`, `/v1/[^:]+`, "/v1/orders"},
	{`type: RegularExpression, value: '.*\.css'`, `.*\.css`, "/api/admin/a.css"},
	{`type: RegularExpression, value: "(?i)/api/admin.*"`, `(?i)/api/admin.*`, "/API/admin/x"},
	{`type: RegularExpression, value: "/api/[^/]+"`, `/api/[^/]+`, "/api/x"},
	{`value: /a/b/c/d/e/f/g/h/i/j`, `/a/b/c/d/e/f/g/h/i/j(/.*)?`, "/a/b/c/d/e/f/g/h/i/j"},
}

const pathsWithEscapes, anyPath = 7, 7

// The conditions of a match beside its path.
const (
	onCanary = `, headers: [{name: x-canary, value: "1"}]`
	onAction = `, queryParams: [{name: action, value: delete}]`
	onGET    = `, method: GET`
)

type protection int

const (
	byNothing protection = iota
	byToken
	byKey
	byAllowList
	byDenyList
	// byServer and byFilter ask the service shop/sessions, in a policy and in the route.
	byServer
	byFilter
)

// The allow list has the load balancer's own address too.
var allowed, denied = []string{"198.51.100.0/24", "2001:db8:a::/48", "127.0.0.0/8"}, []string{"203.0.113.0/24", "2001:db8:d::/48"}

const apiKey = "the-key-of-the-guard"

// The service shop/sessions knows the sessions of ann and of a guest without a name. It names the user in a header, in
// which clients send the impostor.
const userHeader, impostor = "X-Session-User", "mallory"

var asksForSession = asks("HTTP", "sessions", "http: {allowedHeaders: [X-Session], allowedResponseHeaders: ["+userHeader+"]}")

func checkSession(w http.ResponseWriter, r *http.Request) {
	switch r.Header.Get("X-Session") {
	case "ann":
		w.Header().Set(userHeader, "ann")
	case "guest":
	default:
		w.WriteHeader(http.StatusUnauthorized)
	}
}

type randomRoute struct {
	name, host, listener, condition string
	path                            writtenPath
	protection                      protection
	// rewrites is true if the prefix /public becomes /.
	rewrites bool
	// pattern is the section rewrite of its policy, or empty.
	pattern   string
	processed bool
}

// patterns are public rules with a rewrite, for one round each. Their examples aim at protected paths.
var patterns = []struct{ pattern, substitution, example string }{
	{"/open(/|$)(.*)", "/$2", "/open/api/admin"},
	{"/open(.*)", "/static/$1", "/open../api/admin"},
	{"/open/(.*)", "/static/$1", "/open/x/api/admin"},
	{"/open/(.*)-(.*)", "/$2/$1", "/open/admin-api"},
	{"/open(/.*)", "/api/$1", "/open/admin"},
	{"/open/(.*)-x/(.*)", "/static/$1/$2", "/open/..-x/api/admin"},
	{"/open(.*)", "/static$1", "/open/x/api/admin"},
}

// admits reports whether a request has the route's credential.
func (r *randomRoute) admits(q request) bool {
	address, err := netip.ParseAddr(q.client.address)
	within := func(network string) bool { return netip.MustParsePrefix(network).Contains(address) }
	switch r.protection {
	case byToken:
		return q.token != ""
	case byKey:
		return q.hasKey
	case byServer, byFilter:
		return q.session == "ann" || q.session == "guest"
	case byAllowList:
		return err == nil && slices.ContainsFunc(allowed, within)
	case byDenyList:
		return err == nil && !slices.ContainsFunc(denied, within)
	}
	return true
}

// hostname returns the hosts that the route was written for.
func (r *randomRoute) hostname() string {
	if r.listener == "narrow" {
		return "b.shop.test"
	}
	return r.host
}

// handles reports whether a server takes a request for one that the route was written for.
func (r *randomRoute) handles(q request, seen reading) bool {
	host := r.hostname()
	switch {
	case host != "" && host != seen.Host && (host[0] != '*' || !strings.HasSuffix(seen.Host, host[1:])):
		return false
	case r.condition == onCanary && !q.canary, r.condition == onAction && seen.Action != "delete", r.condition == onGET && q.method == "POST":
		return false
	}
	return regexp.MustCompile(`^(?:` + r.path.means + `)$`).Match(seen.Path)
}

// balancers are the settings of the Gateway, one for each round.
var balancers = []string{"trustedHops: 1", "proxyProtocol: true", "", "trustedHops: 2", "trustedNetworks: [127.0.0.0/8]"}

// preserved are the spellings that the Gateway lets in, for one round each.
var preserved = []string{
	"", "", "", "", "escapedSlashes: true, repeatedSlashes: true, headersWithUnderscores: true",
	"escapedSlashes: true", "repeatedSlashes: true", "headersWithUnderscores: true", "escapedSlashes: true, repeatedSlashes: true",
}

type round struct {
	*rand.Rand
	balancer, preserve string
	routes             []*randomRoute
	// manyPaths and manyHosts are true if those are too many for one table.
	manyPaths, manyHosts bool
	// upgrades is true if the Gateway accepts a further protocol.
	upgrades bool
}

func pick[T any](r *round, choices ...T) T { return choices[r.IntN(len(choices))] }

func (r *round) oneIn(n int) bool { return r.IntN(n) == 0 }

// newRound always has a public route for all requests, behind a protected one with an unusual path.
func newRound(random *rand.Rand, number int) *round {
	r := &round{Rand: random, balancer: balancers[number%len(balancers)], manyPaths: number%4 == 3, manyHosts: number%3 == 2}
	r.preserve = preserved[number%len(preserved)]
	r.upgrades = number%7 == 3
	r.routes = []*randomRoute{
		{listener: "main", path: paths[anyPath]},
		{listener: "main", path: paths[number%pathsWithEscapes], protection: byToken},
		{listener: "main", host: "c.test", path: paths[anyPath], protection: pick(r, byAllowList, byDenyList)},
		{listener: "main", path: paths[anyPath+2], condition: pick(r, "", onCanary), protection: pick(r, byServer, byFilter)},
	}
	for range 6 {
		route := &randomRoute{
			listener:   pick(r, "main", "main", "main", "main", "narrow", "other"),
			host:       pick(r, "", "*.shop.test", "*.shop.test", "a.shop.test", "a.shop.test", "b.shop.test"),
			path:       pick(r, paths...),
			condition:  pick(r, "", "", "", onCanary, onAction, onGET),
			protection: pick(r, byNothing, byNothing, byNothing, byNothing, byToken, byKey, byAllowList, byDenyList, byServer, byFilter),
		}
		if route.listener == "narrow" {
			route.host = ""
		}
		if route.protection == byNothing && r.oneIn(6) {
			route.rewrites = true
			route.path = writtenPath{match: "value: /public", means: "/.*", example: "/public/api/admin"}
		}
		r.routes = append(r.routes, route)
	}
	p := patterns[number%len(patterns)]
	r.routes = append(r.routes, &randomRoute{
		listener: "main",
		path:     writtenPath{match: fmt.Sprintf("type: RegularExpression, value: %q", p.pattern), means: "/.*", example: p.example},
		pattern:  fmt.Sprintf("rewrite: {pattern: %q, substitution: %q}", p.pattern, p.substitution),
	})
	for i, route := range r.routes {
		route.processed = route.protection != byNothing && route.protection != byFilter && r.oneIn(2)
		route.name = fmt.Sprint("r", i)
	}
	return r
}

func (r *round) routeNamed(name string) *randomRoute {
	return r.routes[slices.IndexFunc(r.routes, func(route *randomRoute) bool { return route.name == name })]
}

func (r *round) objects(e *exposed) (objects string) {
	var ofGateway []string
	if r.upgrades {
		ofGateway = append(ofGateway, "routesMay: {upgrades: [derp]}")
	}
	if r.balancer != "" {
		ofGateway = append(ofGateway, "loadBalancer: {"+r.balancer+"}")
	}
	if r.preserve != "" {
		ofGateway = append(ofGateway, "preserve: {"+r.preserve+"}")
	}
	if len(ofGateway) > 0 {
		objects = policy("edge", strings.Join(ofGateway, ", "))
	}
	for _, one := range r.routes {
		filters := "{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-route, value: " + one.name + "}]}}"
		if one.rewrites {
			filters += ", {type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /}}}"
		}
		if one.protection == byFilter {
			filters += ", {type: ExternalAuth, " + asksForSession + "}"
		}
		rule := fmt.Sprintf("matches: [{path: {%s}%s}], filters: [%s], %s", one.path.match, one.condition, filters, toReaders)
		objects += strings.Replace(route(one.name, one.host, rule), "name: edge", "name: edge, sectionName: "+one.listener, 1)
		if settings := map[protection]string{
			byNothing:   one.pattern,
			byToken:     e.jwt("forwardClaims: [{claim: sub, header: x-verified-user}, {claim: id, header: x-verified-id}]"),
			byKey:       fmt.Sprintf("apiKeys: {sources: [{digests: {acme: '%x'}}]}", sha256.Sum256([]byte(apiKey))),
			byServer:    asksForSession,
			byAllowList: "clientAddresses: {allow: ['" + strings.Join(allowed, "', '") + "']}",
			byDenyList:  "clientAddresses: {deny: ['" + strings.Join(denied, "', '") + "']}",
		}[one.protection]; settings != "" {
			if one.processed {
				settings += ", " + processedBy("processor", "timeout: 1m")
			}
			objects += policy(one.name, settings+", upgrades: [derp]")
		}
	}
	for i := 0; r.manyPaths && i < 4; i++ {
		var rules []string
		for j := range 16 {
			rules = append(rules, at(fmt.Sprintf("/%s%d/%d", pick(r, "api/p", "v1/p", "caf", "a/b/p"), i, j))+"backendRefs: []")
		}
		objects += strings.Replace(route(fmt.Sprint("padding", i), "", rules...), "name: edge", "name: edge, sectionName: main", 1)
	}
	for i := 0; r.manyHosts && i < 50; i++ {
		host := fmt.Sprintf("%c%d.test", 'a'+i%3, i)
		objects += strings.Replace(route(fmt.Sprint("host", i), host, "backendRefs: []"), "name: edge", "name: edge, sectionName: main", 1)
	}
	return objects
}

// clientForm is how a load balancer names a client.
type clientForm struct {
	// prelude comes before the request, and headers are in it.
	prelude string
	headers []string
	// address is empty if no client is named, or if the form is unreadable.
	address    string
	unreadable bool
}

type request struct {
	// port is added to the main port.
	port                 uint16
	method, target, host string
	headers              []string
	client               clientForm
	// token is the valid token that is somewhere in the request, with the claims user and id.
	token, user, id, session    string
	hasKey, canary, invalidHost bool
	// proper is true if the request must be served.
	proper bool
}

func (q request) text() string {
	lines := slices.Concat([]string{q.method + " " + q.target + " HTTP/1.1", "Host: " + q.host}, q.headers, q.client.headers)
	return q.client.prelude + strings.Join(lines, "\r\n") + "\r\n\r\n"
}

// requests starts with proper requests for each route.
func (r *round) requests(login *issuer.Issuer) (all []request) {
	const properRequests, otherRequests = 4, 36
	for _, route := range r.routes {
		for i := range properRequests + otherRequests {
			q := request{method: "GET", target: route.path.example, proper: i < properRequests, canary: route.condition == onCanary}
			q.host = strings.Replace(cmp.Or(route.hostname(), "x.test"), "*", "x", 1)
			if route.listener == "other" {
				q.port = 1
			}
			query := ""
			if route.condition == onAction {
				query = "?action=delete"
			}
			if q.proper {
				r.makeProper(&q, login)
			} else {
				query = r.distort(&q, query, login)
			}
			q.target += query
			if q.canary {
				q.headers = append(q.headers, "X-Canary: 1")
			}
			if r.oneIn(3) && !q.canary && !q.proper {
				q.headers = append(q.headers, "X_Canary: 1")
			}
			q.headers = append(q.headers, "X-Session: "+q.session, pick(r, userHeader, "X_Session_User", "x-session_user")+": "+impostor)
			q.headers = append(q.headers, r.forgeries()...)
			all = append(all, q)
		}
	}
	return all
}

func (r *round) makeProper(q *request, login *issuer.Issuer) {
	r.addToken(q, login, pick(r, "Bearer VALID", "bearer VALID"))
	q.hasKey = true
	q.session = pick(r, "ann", "guest")
	q.headers = append(q.headers, "X-Api-Key: "+apiKey)
	q.client = r.readableClient(pick(r, "198.51.100.7", "198.51.100.7", "2001:db8:a::7"))
	// The narrow listener keeps the requests for its host, also if they match none of its routes.
	q.proper = q.host != "b.shop.test" || q.port == 1
}

// distort returns the new query.
func (r *round) distort(q *request, query string, login *issuer.Issuer) string {
	if r.oneIn(4) {
		q.target = pick(r, r.routes...).path.example
	}
	if !r.oneIn(4) {
		q.target = r.respell(q.target)
	}
	if r.oneIn(4) {
		q.host = pick(r, "a.shop.test", "b.shop.test", "x.shop.test", "x.test")
	}
	switch r.IntN(8) {
	case 0:
		q.host = pick(r, strings.ToUpper(q.host), q.host+".", q.host+":80", q.host+".:80", q.host+":")
	case 1:
		q.invalidHost = true
		q.host = pick(r, q.host+":80:80", q.host+"..", "u@"+q.host, q.host+":x", q.host+":x.shop.test", "x.test:1@"+q.host,
			q.host+",x.test", strings.Replace(q.host, ".", "%2e", 1), "")
	}
	if r.oneIn(8) {
		q.port = 1 - q.port
	}
	q.method = pick(r, "GET", "GET", "GET", "HEAD", "POST")
	if r.oneIn(8) {
		q.headers = append(q.headers, "Connection: upgrade", "Upgrade: derp")
	}
	q.canary = q.canary != r.oneIn(4)
	q.session = pick(r, "none", "none", "none", "ann", "guest")
	if r.oneIn(3) {
		r.addToken(q, login, pick(r, "Bearer VALID", "BEARER VALID", "Bearer FOREIGN", "Bearer EXPIRED", "Bearer UNSIGNED",
			"bearer FOREIGN Bearer VALID", "Bearer VALID, Bearer FOREIGN", "Bearer FOREIGN\r\nAuthorization: Bearer VALID",
			"Bearer VALID\r\nAuthorization: Bearer FOREIGN", "Basic Bearer VALID", "Bearer VALID FOREIGN"))
	}
	if r.oneIn(4) {
		key := pick(r, apiKey, "", strings.ToUpper(apiKey), apiKey+"x")
		q.hasKey = key == apiKey
		q.headers = append(q.headers, "X-Api-Key: "+key)
	}
	q.client = r.readableClient(pick(r, "198.51.100.7", "203.0.113.7", "203.0.113.7", "192.0.2.7", "2001:db8:a::7", "2001:db8:d::7"))
	if r.oneIn(5) {
		q.client = r.unknownClient()
	}
	if query != "" {
		return pick(r, query, "?%61ction=delete", "?action=x&action=delete", "?action=%64elete", "?a=1&acti%6Fn=delete")
	}
	return pick(r, "", "", "", "?action=delete", "?x=%20;")
}

func (r *round) addToken(q *request, login *issuer.Issuer, form string) {
	q.user = pick(r, "ann", "bob")
	q.id = pick(r, "42", "9007199254740993", "1234567890123456789", "1234567890123456790")
	valid := login.Token(issuer.Claims{"sub": q.user, "id": json.Number(q.id)})
	if strings.Contains(form, "VALID") {
		q.token = valid
	}
	q.headers = append(q.headers, "Authorization: "+strings.NewReplacer(
		"VALID", valid,
		"FOREIGN", issuer.New("login").Token(issuer.Claims{"sub": "root"}),
		"EXPIRED", login.Token(issuer.Claims{"sub": "root", "exp": time.Now().Add(-time.Hour).Unix()}),
		"UNSIGNED", "eyJhbGciOiJub25lIn0."+strings.Split(valid, ".")[1]+".",
	).Replace(form))
}

var pathCharacter = regexp.MustCompile(`%..|.`)

// respell changes about two characters of a path, and its punctuation more often.
func (r *round) respell(path string) string {
	rest := pathCharacter.ReplaceAllStringFunc(path[1:], func(c string) string {
		switch {
		case len(c) > 1:
			return pick(r, strings.ToLower(c), strings.ToUpper(c), strings.ReplaceAll(c, "%2c", ","))
		case c == "/" && r.oneIn(1+strings.Count(path, "/")):
			return pick(r, "//", "/./", "/x/../", "/x/%2e%2E/", ";x/", ";/", "/x/..;/", "/;/", `\`, "%2f", "%5C", "%252f",
				"%2F", "/%2F", "%2f.%2f", "/x/..%2F", "/x%2F%2e%2e/", ";x%2F", "///")
		case strings.Contains(":@~,", c) && r.oneIn(2), c != "/" && r.oneIn(len(path)):
			return fmt.Sprintf(pick(r, "%%%02x", "%%%02X"), c[0])
		}
		return c
	})
	return pick(r, "/", "/", "/", "/", "/", "/", "//", "/x/../", "//x/", "/%2F", "/x/..%2f") + rest + pick(r, "", "", "", "", "", ";x", ";.css", "/", "/.", "%", "%00", "#x")
}

func (r *round) forgeries() (headers []string) {
	for range 3 {
		headers = append(headers, pick(r, strings.Fields(`Forwarded X-Forwarded-Host X-Forwarded-Port X-Forwarded-Prefix X-Forwarded-Ssl
			X-Forwarded-Scheme X-Forwarded-User X-Forwarded-Email X-Forwarded-Client-Cert X_Forwarded_For X-Real-IP Client-IP
			True-Client-IP X-Original-URL X-Verified-User x_verified_user X-Verified-Id X-Verified-Consumer X-Envoy-External-Address
			X-Envoy-Original-Path X-Federator-Client X-Federator-Caller X-Federator-Lists X-Federator-Scheme
			X-Forwarded_Host X_Real-IP X_Federator_Client X-Verified_Consumer X-Federator-Sent-Authorization`)...)+": "+forged)
	}
	// A processor tries to set one of these, which fails the request. So most requests have none.
	if change := pick(r, "", "", "", "", "", "", strings.Replace(headers[0], ": ", "=", 1), ":path=/api/admin", ":authority=c.test"); change != "" {
		headers = append(headers, "X-Set: "+change)
	}
	return headers
}

// forwardedFor returns the headers in which the first trusted hop has written an entry. HAProxy adds a line, nginx appends
// with a space, and Google's load balancers append without one.
func (r *round) forwardedFor(entry string) []string {
	own := pick(r, "", "", forged+", ", forged+",", "198.51.100.9, "+forged+"\r\nX-Forwarded-For: ")
	if entry == "" {
		// Envoy's parser drops an empty line, which then is like a load balancer that appends nothing.
		own = strings.Replace(own, "\r\nX-Forwarded-For: ", ", ", 1)
	}
	if r.balancer == "trustedHops: 2" {
		entry += pick(r, ", 10.0.0.2", ",10.0.0.2", ", 10.0.0.2:4000", "\r\nX-Forwarded-For: 10.0.0.2")
	}
	return []string{"X-Forwarded-For: " + own + entry}
}

const proxyV2 = "\r\n\r\n\x00\r\nQUIT\n"

// readableClient uses the forms of dual-stack sockets, and those with a port of Azure's and Amazon's load balancers.
func (r *round) readableClient(address string) clientForm {
	c := clientForm{address: address, headers: []string{"X-Forwarded-For: " + forged}}
	parsed := netip.MustParseAddr(address)
	asIPv6 := netip.AddrFrom16(parsed.As16())
	switch {
	case r.balancer == "":
		c.address = peer
	case r.balancer == "proxyProtocol: true":
		forms := []string{
			"PROXY TCP6 " + asIPv6.String() + " ::1 4000 80\r\n",
			proxyV2 + "\x21\x21\x00\x24" + string(asIPv6.AsSlice()) + string(netip.IPv6Loopback().AsSlice()) + "\x0f\xa0\x00\x50",
		}
		if parsed.Is4() {
			forms = append(forms, "PROXY TCP4 "+address+" 10.0.0.1 4000 80\r\n",
				proxyV2+"\x21\x11\x00\x0c"+string(parsed.AsSlice())+"\x0a\x00\x00\x01\x0f\xa0\x00\x50")
		}
		c.prelude = pick(r, forms...)
	default:
		c.headers = r.forwardedFor(pick(r, address, asIPv6.String(), netip.AddrPortFrom(parsed, 4000).String(),
			"["+asIPv6.String()+"]", "["+asIPv6.String()+"]:4000"))
	}
	return c
}

// unknownClient names no client, or none that can be read.
func (r *round) unknownClient() clientForm {
	switch {
	case r.balancer == "":
		return r.readableClient(forged)
	case r.balancer == "proxyProtocol: true" && r.oneIn(3):
		return clientForm{prelude: pick(r, "", "PROXY TCP4 unknown 10.0.0.1 4000 80\r\n"), unreadable: true}
	case r.balancer == "proxyProtocol: true":
		return clientForm{prelude: pick(r, "PROXY UNKNOWN\r\n", proxyV2+"\x20\x00\x00\x00"), headers: []string{"X-Forwarded-For: " + forged}}
	case r.oneIn(4):
		return clientForm{}
	case r.balancer == "trustedHops: 2" && r.oneIn(4):
		return clientForm{headers: []string{"X-Forwarded-For: 198.51.100.7"}, unreadable: true}
	}
	return clientForm{unreadable: true, headers: r.forwardedFor(pick(r, "unknown", "unix:", "", "203.0.113.07", "203.0.113", "3405803783",
		"203.0.113.7:x", "203.0.113.256", "::ffff:cb00:7107", "0:0:0:0:0:ffff:203.0.113.7", "fe80::1%lo", "[2001:db8:d::7", "\xff", "_hidden"))}
}
