package istio

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
)

// This file evaluates the constraints that say where a request goes. Routes tell those apart, and edge policies check the rest.

// truth says what some requests do with a constraint. The union of several is their bitwise or.
type truth uint8

const (
	allMeet truth = 1 << iota
	noneMeets
	someMeet = allMeet | noneMeets
)

func truthOf(meets bool) truth {
	if meets {
		return allMeet
	}
	return noneMeets
}

func (t truth) and(other truth) truth { return t&other&allMeet | (t|other)&noneMeets }
func (t truth) or(other truth) truth  { return t.not().and(other.not()).not() }
func (t truth) not() truth            { return t&allMeet<<1 | t&noneMeets>>1 }

var headerKey = regexp.MustCompile(`^when request\.headers\[([-A-Za-z0-9]+)\]$`)

// header returns the name of the header whose presence a constraint tests, or "".
func (con constraint) header() string {
	found := headerKey.FindStringSubmatch(con.key)
	if found == nil || !slices.Equal(con.values, []string{anything}) {
		return ""
	}
	return strings.ToLower(found[1])
}

// isPlace reports whether routes can stand for a constraint of a policy.
func (con constraint) isPlace(p *authorization) bool {
	switch con.key {
	case "hosts", "ports", "paths":
		return true
	case "methods":
		return !slices.ContainsFunc(con.values, func(name string) bool { return name != anything && !slices.Contains(traffic.HTTPMethods(), name) })
	}
	// A route misses a header that is not UTF-8, so the requests without the header must be those with fewer permissions.
	// Other actions than CUSTOM see the headers that a server or a token has set, which a route would take from the client.
	name := con.header()
	return name != "" && con.negated && p.provider != nil && name != "host" && !traffic.RemovedBeforeRouting(name, false)
}

// virtualHost has the requests that one table of routes gets.
type virtualHost struct {
	// name may have a wildcard. The names among others that it covers have their own tables.
	name   string
	others []string
	// port is the one that clients call, and podPorts are those that Istio may see for it.
	port     uint16
	podPorts []uint16
}

func newVirtualHost(g *gatewayPods, l *listener, name string, others []string) virtualHost {
	h := virtualHost{others: others, port: l.servers[0].port}
	h.name, _ = commonHost(name, l.host)
	switch {
	case g.services != nil:
		for _, p := range g.services[0].ports {
			if p.Port == int32(h.port) {
				h.podPorts = g.services[0].podPorts(p)
			}
		}
	case h.port == 80 || h.port == 443: // Istio's charts differ in this
		h.podPorts = []uint16{h.port, h.port + 8000}
	}
	return h
}

// meets evaluates an alternative's hosts and ports.
func (h virtualHost) meets(t alternative) truth {
	result := allMeet
	if t.has("ports") {
		result = 0
		for _, port := range h.podPorts {
			result |= truthOf(t.acceptsPort(port))
		}
		result = cmp.Or(result, someMeet)
	}
	for _, con := range t.constraints {
		if con.key != "hosts" {
			continue
		}
		named := noneMeets
		for _, value := range con.values {
			named = named.or(h.isNamedBy(value))
		}
		if con.negated {
			named = named.not()
		}
		result = result.and(named)
	}
	return result
}

// isNamedBy evaluates one of a policy's hosts. Like routes, it ignores whether the header Host has the listener's port.
func (h virtualHost) isNamedBy(value string) truth {
	name, port, hasPort := strings.Cut(strings.ToLower(value), ":")
	prefix, isPrefix := strings.CutSuffix(name, "*")
	switch {
	case hasPort && strings.Count(value, "*") > 1: // Istio takes the second star literally
		return noneMeets
	case hasPort && port != anything && port != fmt.Sprint(h.port):
		return h.isNamedBy(name).and(someMeet)
	case covers(name, h.name):
		return allMeet
	case !strings.HasPrefix(h.name, "*"):
		return truthOf(isPrefix && !hasPort && strings.HasPrefix(h.name, prefix))
	case isPrefix || (covers(h.name, name) && narrowestCover(append([]string{h.name}, h.others...), name) == h.name):
		return someMeet
	}
	return noneMeets
}

// policyPath converts one of a policy's paths.
func policyPath(value string) stringMatch {
	const segment = `-\w.~%!$&'()*+,;=:@`
	suffix, isSuffix := strings.CutPrefix(value, "*")
	prefix, isPrefix := strings.CutSuffix(value, "*")
	switch {
	case value == anything:
		return stringMatch{value: "/"}
	case strings.Contains(value, "{*}") || strings.Contains(value, "{**}"):
		return regexOf(strings.NewReplacer(`\{\*\}`, "["+segment+"]+", `\{\*\*\}`, "["+segment+"/]*").Replace(regexp.QuoteMeta(value)))
	case isSuffix:
		return regexOf(".*" + regexp.QuoteMeta(suffix))
	case isPrefix:
		return stringMatch{value: prefix}
	}
	return stringMatch{kind: exactMatch, value: value}
}

// regexOf returns a match that accepts no path if the expression is invalid.
func regexOf(expression string) stringMatch {
	compiled, err := regexp.Compile(`^(?:` + expression + `)$`)
	if err != nil {
		return stringMatch{kind: exactMatch}
	}
	return stringMatch{kind: regexMatch, value: expression, regex: compiled}
}

// requestTest is a constraint on the path, the method or a header. A request meets it by one of the values, or if it is
// negated by none.
type requestTest struct {
	// attribute is zero for the path.
	attribute
	values  []stringMatch
	negated bool
}

func requestTests(t alternative, p *authorization) (all []requestTest) {
	for _, con := range t.constraints {
		test := requestTest{negated: con.negated}
		switch {
		case !con.isPlace(p) || con.key == "hosts" || con.key == "ports":
			continue
		case con.key == "paths":
			for _, value := range con.values {
				test.values = append(test.values, policyPath(value))
			}
		case con.key != "methods":
			test.attribute = attribute{inHeader, con.header()}
			test.values = []stringMatch{{}}
		case slices.Contains(con.values, anything):
			test.values = []stringMatch{policyPath(anything)}
		default:
			test.attribute = method
			for _, name := range con.values {
				test.values = append(test.values, stringMatch{kind: exactMatch, value: name})
			}
		}
		all = append(all, test)
	}
	return all
}

func (test requestTest) isOnPath() bool { return test.attribute == attribute{} }

func (r request) fails(test requestTest) bool {
	value, isPresent := r.path, true
	if !test.isOnPath() {
		value, isPresent = r.values[test.attribute]
	}
	return (isPresent && slices.ContainsFunc(test.values, func(m stringMatch) bool { return m.accepts(value) })) == test.negated
}
