package istio

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
)

type matchKind uint8

const (
	prefixMatch matchKind = iota
	exactMatch
	regexMatch
)

// stringMatch is Istio's condition on a text. The zero value accepts every text.
type stringMatch struct {
	kind       matchKind
	value      string
	ignoreCase bool
	regex      *regexp.Regexp
}

// accepts is the reference for what Istio does. It does not depend on the conversion.
func (m stringMatch) accepts(text string) bool {
	value := m.value
	if m.ignoreCase {
		value = strings.ToLower(value)
		text = strings.ToLower(text)
	}
	switch m.kind {
	case prefixMatch:
		return strings.HasPrefix(text, value)
	case exactMatch:
		return text == value
	}
	return m.regex.MatchString(text)
}

// expression returns a regular expression for the whole of the accepted texts.
func (m stringMatch) expression() string {
	if m.kind == regexMatch {
		return m.value
	}
	expression := regexp.QuoteMeta(m.value)
	if m.ignoreCase {
		expression = "(?i)" + expression
	}
	if m.kind == prefixMatch {
		expression += ".*"
	}
	return expression
}

// readStringMatch also reads the empty match, which requires only that a value is present.
func readStringMatch(n *node) (m stringMatch) {
	if n != nil && n.shape == nullShape {
		n.mark(read)
		return m
	}
	if exact := n.get("exact"); exact != nil {
		return stringMatch{kind: exactMatch, value: exact.text()}
	}
	if prefix := n.get("prefix"); prefix != nil {
		return stringMatch{value: prefix.text()}
	}
	written := n.get("regex")
	if written == nil || written.text() == "*" {
		return m
	}
	const longest = 1024
	_, err := regexp.Compile(written.text()[:min(len(written.text()), longest)])
	if err == nil && len(written.text()) <= longest {
		m.regex, err = regexp.Compile(`^(?:` + written.text() + `)$`)
	}
	if m.regex == nil || err != nil {
		written.refuse("a regular expression in RE2 syntax, of at most 1024 bytes")
		return stringMatch{}
	}
	m.kind = regexMatch
	m.value = written.text()
	return m
}

// attribute is a part of a request other than its path.
type attribute struct{ place, name string }

const (
	inHeader = "header"
	inQuery  = "query parameter"
)

var method = attribute{place: "method"}

// condition requires an attribute with an accepted value.
type condition struct {
	attribute
	stringMatch
}

// match is one entry of a rule's matches. One that accepts several methods is repeated for each.
type match struct {
	node       *node
	uri        stringMatch
	conditions []condition

	// These are known before a request arrives.
	port     uint16
	scheme   stringMatch
	gateways []string
}

func (m *match) acceptsAll() bool {
	return len(m.conditions) == 0 && (m.uri.kind == prefixMatch && m.uri.value == "/" || m.uri.kind == regexMatch && m.uri.value == ".*")
}

// readMatch returns false if the result lacks a condition, and so accepts more requests than the input.
func (c *conversion) readMatch(n *node, namespace string) (all []*match, complete bool) {
	m := &match{
		node:     n,
		uri:      readStringMatch(n.get("uri")),
		port:     n.get("port").port(),
		scheme:   readStringMatch(n.get("scheme")),
		gateways: gatewayNames(n.get("gateways"), namespace),
	}
	n.get("name").mark(skipped)
	n.get("statPrefix").mark(skipped)
	m.uri.ignoreCase = n.get("ignoreUriCase").flag() && m.uri.kind != regexMatch
	if m.uri.kind == prefixMatch && cmp.Or(m.uri.value, "/") == "/" {
		m.uri = stringMatch{value: "/"}
	}
	if ours := plainPath(m.uri); !ours.IsValid(traffic.HTTPRoute) {
		n.get("uri").refuse("a path or an expression that an HTTPRoute accepts")
		m.uri = stringMatch{value: "/"}
	}
	c.readConditions(m, inHeader, n.get("headers"))
	c.readConditions(m, inQuery, n.get("queryParams"))
	for _, key := range []string{"authority", "sourceLabels", "sourceNamespace", "withoutHeaders"} {
		if n.get(key).isEmpty() {
			n.get(key).mark(skipped)
		}
	}
	for _, name := range c.readMethods(n.get("method")) {
		each := *m
		each.conditions = append(slices.Clone(m.conditions), condition{method, stringMatch{kind: exactMatch, value: name}})
		all = append(all, &each)
	}
	if all == nil {
		all = []*match{m}
	}
	return all, n.firstUnread() == nil
}

func (c *conversion) readConditions(m *match, place string, written *node) {
	const most = 16
	for _, field := range written.entries() {
		cond := condition{attribute{place, field.key}, readStringMatch(field)}
		if place == inHeader {
			cond.name = strings.ToLower(cond.name)
		}
		ours := withConditions(traffic.Match{}, []condition{cond})
		switch {
		case place == inHeader && slices.Contains([]string{"uri", "scheme", "method", "authority"}, cond.name):
			c.dismiss(field, "left out, because Istio ignores a header of this name")
		case place == inQuery && (strings.Contains(cond.value, "%") || cond.kind != regexMatch && strings.ContainsAny(cond.value, "+ &#")):
			field.refuse("a value without escapes, because federator compares the decoded value; write the match yourself")
		case cond.name == "host" || !ours.IsValid(traffic.HTTPRoute) || len(m.conditions) == most || has(m.conditions, cond.attribute):
			field.refuse("a condition that an HTTPRoute accepts, which excludes claims, the host and pseudo-headers")
		default:
			m.conditions = append(m.conditions, cond)
		}
	}
}

func has(conditions []condition, a attribute) bool {
	return slices.ContainsFunc(conditions, func(c condition) bool { return c.attribute == a })
}

// readMethods lists the accepted methods, or none if any is accepted. An HTTPRoute knows only the standard ones.
func (c *conversion) readMethods(n *node) (names []string) {
	m := readStringMatch(n)
	if m == (stringMatch{}) {
		return nil
	}
	standard := traffic.HTTPMethods()
	values, complete := c.witnesses([]string{m.expression(), strings.Join(standard, "|"), ""}, "", "ABCDEFGHIJKLMNOPQRSTUVWXYZ")
	values = slices.DeleteFunc(values, func(value string) bool { return value == "" })
	if complete && !slices.ContainsFunc(values, func(value string) bool { return !m.accepts(value) }) {
		return nil
	}
	names = slices.DeleteFunc(slices.Clone(standard), func(name string) bool { return !m.accepts(name) })
	isUnusual := func(value string) bool { return m.accepts(value) && !slices.Contains(standard, value) }
	if len(names) == 0 || !complete || slices.ContainsFunc(values, isUnusual) {
		n.refuse("only standard methods in upper case, such as GET")
		return nil
	}
	return names
}

// gatewayNames returns "mesh", and other names as NAMESPACE/NAME.
func gatewayNames(n *node, namespace string) (names []string) {
	for _, name := range n.texts() {
		parts := strings.Split(name, ".")
		switch {
		case name == meshGateway:
		case strings.Contains(name, "/"):
			if own, ok := strings.CutPrefix(name, "./"); ok {
				name = namespace + "/" + own
			}
		case len(parts) > 1: // the older form, NAME.NAMESPACE.svc.cluster.local
			name = parts[1] + "/" + parts[0]
		default:
			name = namespace + "/" + name
		}
		names = append(names, name)
	}
	return names
}

// plainPath returns a match for exactly the same paths. Istio's prefix /api also matches /apis.
func plainPath(uri stringMatch) traffic.Match {
	exact := traffic.Match{Path: uri.value, PathType: traffic.PathExact}
	switch {
	case uri.kind == prefixMatch && uri.value == "/" || uri.kind == regexMatch && uri.value == ".*":
		return traffic.Match{}
	case uri.kind == exactMatch && !uri.ignoreCase && exact.IsValid(traffic.HTTPRoute):
		return exact
	}
	return traffic.Match{Path: portable(uri.expression()), PathType: traffic.PathRegex}
}

// withConditions returns a match with the path of another, and the given conditions.
func withConditions(path traffic.Match, conditions []condition) traffic.Match {
	m := traffic.Match{Path: path.Path, PathType: path.PathType}
	for _, cond := range conditions {
		value := traffic.ValueMatch{Name: cond.name, Value: cond.value}
		if cond.kind != exactMatch || cond.value == "" {
			value.Regex = true
			value.Value = portable(cond.expression())
		}
		switch cond.place {
		case inHeader:
			m.Headers = append(m.Headers, value)
		case inQuery:
			m.Query = append(m.Query, value)
		default:
			m.Method = cond.value
		}
	}
	return m
}
