package traffic

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Request is what a client knows about a request when it chooses a rule.
type Request struct {
	Method string
	// Path may end in a query. That of a gRPC call is /SERVICE/METHOD.
	Path string
	// Headers have names in lower case. A repeated header has several values.
	Headers map[string][]string
	// Client is the kind of client that routes the request.
	Client Client
}

// joinedByEnvoy are common headers that Envoy stores as one value, however often they are repeated.
var joinedByEnvoy = []string{"accept", "cache-control", "user-agent", "via", "x-forwarded-for"}

// headerValues returns the values of which one must meet a condition. Envoy compares each value of
// a repeated header, and gRPC joins them by commas.
func (r *Request) headerValues(name string) []string {
	values := r.Headers[name]
	if len(values) > 1 && (r.Client != Envoy || slices.Contains(joinedByEnvoy, name)) {
		return []string{strings.Join(values, ",")}
	}
	return values
}

// queryValue returns the first value of a query parameter. It does not decode it; see [QueryPattern].
func (r *Request) queryValue(name string) (string, bool) {
	_, query, _ := strings.Cut(r.Path, "?")
	for pair := range strings.SplitSeq(query, "&") {
		if key, value, _ := strings.Cut(pair, "="); key == name {
			return value, true
		}
	}
	return "", false
}

// condition is one part of a match, evaluated for a request.
type condition struct {
	text  string
	holds bool
}

func (v ValueMatch) describe(subject string) string {
	if v.Regex {
		return subject + " matches " + v.Value
	}
	return subject + " is " + v.Value
}

func (v ValueMatch) accepts(found string) bool {
	if !v.Regex {
		return found == v.Value
	}
	matches, _ := regexp.MatchString(`^(?:`+v.Value+`)$`, found) // an invalid expression matches nothing
	return matches
}

// conditions evaluates a valid match as clients do.
func (m *Match) conditions(r *Request) (all []condition) {
	compare := func(subject, wanted string, isRegex bool, found string, present bool) {
		v := ValueMatch{Value: wanted, Regex: isRegex}
		all = append(all, condition{v.describe(subject), present && v.accepts(found)})
	}
	path, _, _ := strings.Cut(r.Path, "?")
	switch {
	case m.Path == "":
	case m.PathType == PathPrefix:
		all = append(all, condition{"path is under " + m.Path, strings.HasPrefix(path+"/", m.Path+"/")})
	case m.Written != "":
		all = append(all, condition{"path matches " + m.Written, ValueMatch{Value: m.Path, Regex: true}.accepts(path)})
	default:
		compare("path", m.Path, m.PathType == PathRegex, path, true)
	}
	service, method, isCall := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	if m.GRPCService != "" {
		compare("gRPC service", m.GRPCService, m.GRPCRegex, service, isCall)
	}
	if m.GRPCMethod != "" {
		compare("gRPC method", m.GRPCMethod, m.GRPCRegex, method, isCall)
	}
	if m.Method != "" {
		compare("method", m.Method, false, r.Method, true)
	}
	for _, h := range m.Headers {
		all = append(all, condition{h.describe("header " + h.Name), slices.ContainsFunc(r.headerValues(h.Name), h.accepts)})
	}
	for _, q := range m.Query {
		found, present := r.queryValue(q.Name)
		encoded := ValueMatch{Value: QueryPattern(q), Regex: true}
		all = append(all, condition{q.describe("query parameter " + q.Name), present && encoded.accepts(found)})
	}
	return all
}

// Evaluate describes each condition of the match, such as "method is GET". unmet is the first one
// that the request does not meet, and is empty if the match applies.
func (m *Match) Evaluate(r *Request) (conditions []string, unmet string) {
	for _, c := range m.conditions(r) {
		conditions = append(conditions, c.text)
		if !c.holds {
			unmet = cmp.Or(unmet, c.text)
		}
	}
	return conditions, unmet
}

// Apply returns the path, with its query, after the rewrite of a request that met the match. The
// receiver may be nil.
func (r *Rewrite) Apply(m *Match, target string) string {
	path, query, hasQuery := strings.Cut(target, "?")
	switch {
	case r == nil:
	case r.FullPath != nil:
		path = *r.FullPath
	case r.Prefix != nil:
		path = cmp.Or(strings.TrimSuffix(*r.Prefix, "/")+strings.TrimPrefix(path, m.Path), "/")
	}
	if hasQuery {
		return path + "?" + query
	}
	return path
}

// Effects describes what the filters do to a request for a path that met the match.
func (f Filters) Effects(m *Match, path string) (effects []string) {
	effects = append(f.RequestHeaders.effects("request"), f.ResponseHeaders.effects("response")...)
	if r := f.Rewrite; r != nil {
		effects = append(effects, "rewrite to "+r.Hostname+r.Apply(m, path))
	}
	if r := f.Redirect; r != nil {
		location := r.Hostname
		if r.Scheme != "" || r.Port != 0 {
			location = cmp.Or(location, "HOST")
		}
		if r.Scheme != "" {
			location = r.Scheme + "://" + location
		}
		if r.Port != 0 {
			location += fmt.Sprint(":", r.Port)
		}
		effects = append(effects, fmt.Sprintf("redirect with status %d to %s%s", r.StatusCode, location, r.Apply(m, path)))
	}
	for _, mirror := range f.Mirrors {
		effect := fmt.Sprintf("mirror %g%% to %s", float64(mirror.PerMillion)/10_000, mirror.Backend.Service)
		if mirror.Backend.Problem != "" {
			effect += " (skipped: " + mirror.Backend.Problem + ")"
		}
		effects = append(effects, effect)
	}
	return effects
}

func (h *HeaderChanges) effects(side string) (effects []string) {
	if h == nil {
		return nil
	}
	for _, header := range h.Set {
		effects = append(effects, fmt.Sprintf("set %s header %s: %s", side, header.Name, header.Value))
	}
	for _, header := range h.Add {
		effects = append(effects, fmt.Sprintf("add %s header %s: %s", side, header.Name, header.Value))
	}
	for _, name := range h.Remove {
		effects = append(effects, fmt.Sprintf("remove %s header %s", side, name))
	}
	return effects
}

// Problems returns everything that keeps the object, or a part of it, from taking effect.
func (s *Status) Problems() (problems []string) {
	if s.Acceptance.Reason != Accepted {
		return []string{"not in effect: " + s.Acceptance.Message}
	}
	if s.Backends.Message != "" && s.Backends.Reason != ResolvedRefs {
		problems = append(problems, s.Backends.Message)
	}
	return append(problems, s.Shadowed...)
}
