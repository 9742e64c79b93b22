package istio

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/internal/lists"
)

// These stand for every caller or method, and for every path.
const (
	anything = "*"
	anyPath  = "/*"
)

// bounds convert one value of a constraint. Everything in inner matches the value, and outer has everything that does.
type bounds struct {
	inner, outer []string
	// advice is empty if the two are the same.
	advice string
}

func exactly(values ...string) bounds { return bounds{inner: values, outer: values} }

var (
	principalForm = regexp.MustCompile(`^([^/]+)/ns/([a-z0-9-]{1,63})/(?:\*|sa/(\*|[a-z0-9][a-z0-9.-]*))$`)
	accountForm   = regexp.MustCompile(`^(?:([a-z0-9-]{1,63})/)?([a-z0-9][a-z0-9.-]*)$`)
	namespaceForm = regexp.MustCompile(`^[a-z0-9-]{1,63}$`)
	methodForm    = regexp.MustCompile(`^[A-Z][-A-Z]{0,31}$`)
)

// callerBounds converts a value of a constraint on the caller's identity.
func (c *conversion) callerBounds(con constraint, value string) bounds {
	unclear := bounds{outer: []string{anything}, advice: "a caller is a whole namespace or service account; list those"}
	isOwn := func(domain string) bool { return slices.Contains(c.mesh.trustDomains, domain) }
	domain, rest, _ := strings.Cut(value, "/")
	principal := principalForm.FindStringSubmatch(value)
	account := accountForm.FindStringSubmatch(value)
	switch {
	case value == anything:
		return exactly(anything)
	case con.key == "namespaces" && namespaceForm.MatchString(value):
		return exactly(value + "/*")
	case con.key == "serviceAccounts" && account != nil:
		return exactly(c.withGateways(cmp.Or(account[1], con.node.source.name.Namespace) + "/" + account[2])...)
	case con.key == "trustDomains" && isOwn(value):
		return exactly(anything)
	case con.key != "principals":
	case isOwn(domain) && (rest == "*" || rest == "ns/*"):
		return exactly(anything)
	case principal == nil || strings.Count(value, "*") > 1:
	case isOwn(domain) || domain == anything:
		return exactly(c.withGateways(principal[2] + "/" + cmp.Or(principal[3], "*"))...)
	default:
		unclear.outer = c.withGateways(principal[2] + "/" + cmp.Or(principal[3], "*"))
		unclear.advice = "its trust domain is not that of the mesh; if it should be, add Istio's ConfigMap istio to the input"
	}
	return unclear
}

// withGateways adds the identity of the Gateway that replaces a caller.
func (c *conversion) withGateways(caller string) []string {
	callers := []string{caller}
	for _, g := range c.ingresses {
		if c.spend(1) && !g.isEgress && g.name.Namespace+"/"+g.account == caller {
			callers = append(callers, g.caller())
		}
	}
	return callers
}

func methodBounds(_ constraint, value string) bounds {
	unclear := bounds{outer: []string{anything}, advice: "a method is a whole word in upper case; list those"}
	if value == anything || methodForm.MatchString(value) {
		return exactly(value)
	}
	if upper := strings.ToUpper(value); methodForm.MatchString(upper) {
		unclear.outer = []string{upper}
	}
	return unclear
}

// pathBounds converts a path. Here /api/* also matches /api, and a final * is never a single segment.
func pathBounds(_ constraint, value string) bounds {
	below := func(directory string) []string {
		if directory == "/" {
			return []string{anyPath}
		}
		return []string{directory, directory + "*/*"}
	}
	isPlain := func(path string) bool { return !strings.Contains(path, "*") && isValidPath(path) }
	stem, isPrefix := strings.CutSuffix(value, "*")
	switch {
	case value == anything:
		return exactly(anyPath)
	case isPlain(value):
		return exactly(value)
	case isPrefix && isPlain(stem) && strings.HasSuffix(stem, "/"):
		return exactly(below(stem)...)
	}
	// The part before the first irregular character is common to all matching paths.
	literal := value[:strings.IndexAny(value+"*", "*{%;")]
	unclear := bounds{outer: []string{anyPath}, advice: "* stands for whole segments here; list the paths, or end them with /*"}
	if directory := literal[:strings.LastIndex(literal, "/")+1]; isPlain(directory) {
		unclear.outer = below(directory)
	}
	if isPrefix && isPlain(stem) {
		unclear.inner = []string{stem + "/*"}
	}
	template, isOpen := strings.CutSuffix(value, "{**}")
	pattern := strings.ReplaceAll(template, "{*}", "*")
	switch {
	case strings.Contains(strings.ReplaceAll(template, "{*}", ""), "*") || !isValidPath(pattern):
	case isOpen && strings.HasSuffix(pattern, "/"):
		return exactly(below(pattern)...)
	case !isOpen && !strings.HasSuffix(pattern, "*"):
		return exactly(pattern)
	case !isOpen:
		unclear.outer = []string{pattern + "/*"}
		unclear.advice = "a final * also matches the paths below; if that is acceptable, end the path with {**}"
	}
	return unclear
}

func isValidPath(path string) bool {
	return path != "" && len((&access.Policy{Allow: []access.Rule{{Paths: []string{path}}}}).Validate()) == 0
}

// commonCallers returns the callers that are in both lists.
func commonCallers(a, b []string) []string {
	common := []string{}
	for _, x := range a {
		for _, y := range b {
			if access.Includes(x, y) {
				common = lists.AppendNew(common, y)
			} else if access.Includes(y, x) {
				common = lists.AppendNew(common, x)
			}
		}
	}
	return common
}
