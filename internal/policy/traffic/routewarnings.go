package traffic

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Warnings returns the parts of a valid route that its author probably did not intend.
func (r *Route) Warnings() (warnings []error) {
	catchAll := false
	for i := range r.Rules {
		rule := &r.Rules[i]
		at := indexed("rules", i)
		catchAll = catchAll || len(rule.Matches) == 0
		for j, m := range rule.Matches {
			if m.PathType == PathRegex && (m.Path == ".*" || m.Path == "/.*") {
				m.Path = ""
			}
			catchAll = catchAll || m.All()
			if m.PathType != PathRegex && strings.Contains(m.Path, "*") {
				warnings = append(warnings, FieldErrorf(indexed(at+".matches", j)+".path.value", "%s", literalStar(m.Path)))
			}
		}
		if rule.Filters.Redirect == nil && !slices.ContainsFunc(rule.Backends, func(b Backend) bool { return b.Weight > 0 }) {
			warnings = append(warnings, FieldErrorf(at+".backendRefs",
				"no backend has a weight above 0, so every request that matches this rule fails with status 500 or UNAVAILABLE; add a backend with a weight"))
		}
	}
	if !catchAll && !r.onlyForGateways() {
		warnings = append(warnings, FieldErrorf("rules", "every rule has matches, so other requests fail with status 404 or UNAVAILABLE "+
			"unless another route of the service matches them; to serve them, add a rule without matches"))
	}
	return warnings
}

// BackendsOn returns the backends and mirrors of a route on a port of its parent, with their ports filled in.
func (r *Route) BackendsOn(port uint16) (backends []Backend) {
	for i := range r.Rules {
		for b := range r.Rules[i].everyBackend {
			backends = append(backends, Backend{Service: b.Service, Port: cmp.Or(b.Port, port)})
		}
	}
	return backends
}

func literalStar(path string) string {
	remedy := "use the type RegularExpression"
	if prefix, ok := strings.CutSuffix(path, "/*"); ok && !strings.Contains(prefix, "*") {
		remedy = fmt.Sprintf("use the type PathPrefix with the value %.100q", prefix+"/")
	}
	return fmt.Sprintf(`"*" is not a wildcard here, so %.100q matches only paths that contain that character; %s`, path, remedy)
}
