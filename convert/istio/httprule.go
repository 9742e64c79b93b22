package istio

import (
	"cmp"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/lists"
)

// faultLifetime is how long a converted fault lasts.
const faultLifetime = time.Hour

// httpRule is a rule of a VirtualService, before it is known which port it serves.
type httpRule struct {
	node    *node
	owner   *virtualService
	name    string
	matches []*match

	destinations []destination
	// mirrors have their share of a million requests as their weight.
	mirrors  []destination
	redirect *traffic.Redirect
	// keepsPort is true if a redirect leads to the port of the request.
	keepsPort bool
	fixed     *traffic.FixedResponse
	// newHost and newPath are those of the rewrite or the redirect. newPath replaces what the match has matched, or
	// the whole path.
	newHost, newPath  string
	replacesWholePath bool
	// pattern changes the path in place of newPath.
	pattern    *edgepolicy.Rewrite
	headers    headerChanges
	cors       *traffic.CORS
	timeout    *traffic.Duration
	tryTimeout *traffic.Duration
	retry      *traffic.Retry
	fault      *traffic.Fault
	// fails is true if the requests would reach the wrong resource.
	fails bool

	// isConsidered is true once the rule is in a table, and isUsed once it is in a route.
	isConsidered, isUsed bool
	// original is the rule of which this one is a copy, or nil.
	original *httpRule
}

func (r *httpRule) asWritten() *httpRule { return cmp.Or(r.original, r) }

type headerChanges struct {
	request, response *traffic.HeaderChanges
	host              string
}

func (c *conversion) readHTTPRule(vs *virtualService, n *node) *httpRule {
	r := &httpRule{
		node:    n,
		owner:   vs,
		name:    cmp.Or(n.get("name").text(), fmt.Sprint("rule-", n.index+1)),
		headers: c.readHeaders(n.get("headers")),
		cors:    c.readCORS(n.get("corsPolicy")),
	}
	switch {
	case n.get("redirect") != nil:
		r.readRedirect(n.get("redirect"))
	case n.get("directResponse") != nil:
		r.fixed = &traffic.FixedResponse{
			Status: n.get("directResponse", "status").number(599),
			Body:   n.get("directResponse", "body", "string").text(),
		}
	default:
		r.destinations = c.readDestinations(n.get("route"), true)
		r.timeout = n.get("timeout").duration()
		r.retry, r.tryTimeout = c.readRetries(n.get("retries"))
		c.readMirrors(r)
	}
	c.readFault(r, n.get("fault"))
	c.readMatches(r)
	if r.redirect == nil && n.get("directResponse") == nil {
		c.readRewrite(r, n.get("rewrite"))
	}
	return r
}

func (c *conversion) readMatches(r *httpRule) {
	written := r.node.get("match")
	if written.isEmpty() {
		written.mark(skipped)
		r.matches = []*match{{node: r.node, uri: stringMatch{value: "/"}}}
	}
	for _, n := range written.items() {
		matches, complete := c.readMatch(n, n.source.name.Namespace)
		switch {
		case complete:
		case r.fixed != nil && r.fixed.Status >= 400:
			c.warn(n, "refuses more requests than in Istio, because one of its conditions cannot be converted")
		default:
			c.warn(n, "left out, because one of its conditions cannot be converted; its requests take a later rule")
			continue
		}
		r.matches = append(r.matches, matches...)
	}
}

func (r *httpRule) readRedirect(n *node) {
	r.redirect = &traffic.Redirect{
		Scheme:     n.get("scheme").text(),
		Port:       n.get("port").port(),
		StatusCode: int(cmp.Or(n.get("redirectCode").number(599), 301)),
	}
	r.newHost = strings.ToLower(n.get("authority").text())
	r.keepsPort = n.get("derivePort").oneOf("FROM_PROTOCOL_DEFAULT", "FROM_REQUEST_PORT") == "FROM_REQUEST_PORT"
	if host, written, err := net.SplitHostPort(r.newHost); err == nil {
		if port, err := strconv.ParseUint(written, 10, 16); err == nil {
			r.newHost = host
			r.redirect.Port = cmp.Or(r.redirect.Port, uint16(port))
		}
	}
	r.newPath = n.get("prefixRewrite").text()
	if r.newPath == "" {
		r.newPath = n.get("uri").text()
		r.replacesWholePath = true
	}
}

func (c *conversion) readRewrite(r *httpRule, n *node) {
	r.newPath = n.get("uri").text()
	r.newHost = c.readAuthority(n.get("authority"))
	r.pattern = c.readPattern(r, n.get("uriRegexRewrite"))
	if n.firstUnread() != nil {
		c.warn(n, "the rule answers 500, because its requests would reach other paths than in Istio; write its rewrite yourself")
		r.fails = true
	}
}

func (c *conversion) readAuthority(n *node) string {
	authority := strings.ToLower(n.text())
	if host, _, err := net.SplitHostPort(authority); err == nil {
		c.warn(n, "the port is left out, because a rewrite has only a host name; check that the backend does not need it")
		return host
	}
	return authority
}

func (c *conversion) readMirrors(r *httpRule) {
	add := func(target *node, percent float64) {
		d := c.readDestination(target)
		d.weight = uint32(math.Round(percent * 10_000))
		r.mirrors = append(r.mirrors, d)
	}
	share := func(n *node) float64 {
		if n == nil {
			return 100
		}
		return n.get("value").percentage()
	}
	if target := r.node.get("mirror"); target != nil {
		older := cmp.Or(r.node.get("mirrorPercent"), r.node.get("mirror_percent"))
		if older != nil && r.node.get("mirrorPercentage") == nil {
			add(target, older.percentage())
		} else {
			add(target, share(r.node.get("mirrorPercentage")))
		}
	}
	for _, n := range r.node.get("mirrors").items() {
		if target := n.get("destination"); target != nil {
			add(target, share(n.get("percentage")))
		}
	}
}

func (c *conversion) readHeaders(n *node) (h headerChanges) {
	h.request = c.readHeaderChanges(n.get("request"), &h.host)
	h.response = c.readHeaderChanges(n.get("response"), new(string))
	return h
}

// readHeaderChanges stores a change of the Host header in host.
func (c *conversion) readHeaderChanges(n *node, host *string) *traffic.HeaderChanges {
	var changes traffic.HeaderChanges
	changes.Remove = lists.Map(n.get("remove").texts(), strings.ToLower)
	headers := func(operation string) (all []traffic.Header) {
		for _, field := range n.get(operation).entries() {
			name := strings.ToLower(field.key)
			switch {
			case name == "host" || name == ":authority":
				*host = c.readAuthority(field)
			case field.text() == "" || strings.Contains(strings.ReplaceAll(field.text(), "%%", ""), "%"):
				c.report(field, "the header is removed instead, because a value must be literal text that is not empty")
				changes.Remove = append(changes.Remove, name)
			default:
				all = append(all, traffic.Header{Name: name, Value: strings.ReplaceAll(field.text(), "%%", "%")})
			}
		}
		return all
	}
	changes.Add = headers("add")
	changes.Set = headers("set")
	if len(changes.Set)+len(changes.Add)+len(changes.Remove) == 0 {
		return nil
	}
	return &changes
}

func (c *conversion) readCORS(n *node) *traffic.CORS {
	cors := &traffic.CORS{
		AllowOrigins:     n.get("allowOrigin").texts(),
		AllowMethods:     n.get("allowMethods").texts(),
		AllowHeaders:     n.get("allowHeaders").texts(),
		ExposeHeaders:    n.get("exposeHeaders").texts(),
		AllowCredentials: n.get("allowCredentials").flag(),
		MaxAgeSeconds:    5, // what browsers assume
	}
	if age := n.get("maxAge").duration(); age != nil {
		cors.MaxAgeSeconds = int32(min(max(time.Duration(*age)/time.Second, 1), math.MaxInt32))
	}
	if n.get("allowOrigins") != nil {
		cors.AllowOrigins = nil
	}
	for _, origin := range n.get("allowOrigins").items() {
		switch m := readStringMatch(origin); {
		case origin.firstUnread() != nil:
		case m.value == "*" || m.kind == regexMatch && (m.value == ".*" || m.value == ".+"):
			cors.AllowOrigins = append(cors.AllowOrigins, "*")
		case m.kind == exactMatch && !strings.Contains(m.value, "*"):
			cors.AllowOrigins = append(cors.AllowOrigins, m.value)
		default:
			c.report(origin, "this origin is no longer allowed; add its names, or a wildcard such as https://*.example.com")
		}
	}
	if slices.Contains(cors.AllowOrigins, "*") {
		cors.AllowOrigins = []string{"*"}
	}
	if cors.AllowOrigins == nil {
		return nil
	}
	return cors
}

// defaultRetry is Istio's. federator always repeats the requests that no server has received.
func defaultRetry() *traffic.Retry {
	return &traffic.Retry{Attempts: new(uint32(2)), GRPCCodes: []string{"CANCELLED", "UNAVAILABLE"}}
}

// readRetries also returns the timeout of each try.
func (c *conversion) readRetries(n *node) (*traffic.Retry, *traffic.Duration) {
	if n == nil {
		return nil, nil
	}
	const most = 10
	attempts := n.get("attempts").number(math.MaxInt32)
	if attempts == 0 {
		for _, key := range []string{"perTryTimeout", "retryOn", "backoff"} {
			if ignored := n.get(key); ignored != nil {
				c.dismiss(ignored, "left out, because Istio ignores it without attempts")
			}
		}
		return &traffic.Retry{Attempts: &attempts}, nil
	}
	if attempts > most {
		c.warn(n.get("attempts"), "lowered to %d, which is the limit", most)
	}
	retry := defaultRetry()
	retry.Attempts = new(min(attempts, most))
	retry.Backoff = n.get("backoff").duration()
	if conditions := n.get("retryOn"); conditions.text() != "" {
		retry.Codes, retry.GRPCCodes = c.readRetryConditions(conditions)
	}
	return retry, n.get("perTryTimeout").duration()
}

func (c *conversion) readRetryConditions(n *node) (codes []uint32, grpcCodes []string) {
	resets := false
	for word := range strings.SplitSeq(n.text(), ",") {
		word = strings.TrimSpace(word)
		switch word {
		case "", "connect-failure", "refused-stream", "reset-before-request", "retriable-status-codes":
		case "reset":
			resets = true
		case "5xx":
			codes = append(codes, 500, 501, 502, 503, 504, 505, 506, 507, 508, 509, 510, 511)
		case "gateway-error":
			codes = append(codes, 502, 503, 504)
		case "retriable-4xx":
			codes = append(codes, 409)
		case "cancelled", "deadline-exceeded", "internal", "resource-exhausted", "unavailable":
			grpcCodes = append(grpcCodes, strings.ToUpper(strings.ReplaceAll(word, "-", "_")))
		default:
			if code, err := strconv.Atoi(word); err == nil && code >= 400 && code <= 599 {
				codes = append(codes, uint32(code))
			} else {
				c.warn(n, "the condition %.100q is left out; list status codes from 400 to 599 instead", word)
			}
		}
	}
	if resets && !slices.Contains(codes, 504) {
		c.warn(n, "only idempotent requests are retried after a reset; to retry all, add the code 504")
	}
	slices.Sort(codes)
	slices.Sort(grpcCodes)
	return slices.Compact(codes), slices.Compact(grpcCodes)
}

func (c *conversion) readFault(r *httpRule, n *node) {
	var fault traffic.Fault
	delay := n.get("delay")
	share := cmp.Or(delay.get("percentage", "value"), delay.get("percent")).percentage()
	if length := delay.get("fixedDelay").duration(); length != nil && share > 0 {
		fault.Delay = &traffic.FaultDelay{FixedDelay: *length, Percentage: share}
	}
	abort := traffic.FaultAbort{
		HTTPStatus: n.get("abort", "httpStatus").number(599),
		GRPCStatus: n.get("abort", "grpcStatus").text(),
		Percentage: n.get("abort", "percentage", "value").percentage(),
	}
	if abort.Percentage > 0 {
		fault.Abort = &abort
	}
	switch {
	case n == nil:
	case fault.Delay == nil && fault.Abort == nil:
		c.note(n, "left out, because Istio injects no fault without a percentage")
	case abort.Percentage == 100 && abort.HTTPStatus >= 400 && abort.HTTPStatus < 500 && fault.Delay == nil:
		// This is how older configurations block a path, which must not open when a fault expires.
		r.fixed = &traffic.FixedResponse{Status: abort.HTTPStatus, Body: "fault filter abort"}
		if route := r.node.get("route"); route != nil {
			c.note(route, "left out, because the fault refuses all requests")
		}
	default:
		fault.ExpiresAt = new(c.Now.Add(faultLifetime).UTC().Truncate(time.Second))
		r.fault = &fault
		c.warn(n, "the fault ends in an hour, because every fault must expire; set its expiresAt to a time within the next 24 hours")
	}
}
