package access

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/federator/federator/internal/lazyregexp"
)

// The limits of a policy. The markers in policy.go repeat them.
const (
	maxTargets = 16
	maxRules   = 32
	maxCallers = 64
	maxPorts   = 16
	maxMethods = 16
	maxPaths   = 32
	maxPath    = 256
	// maxMTLSPorts limits the ports and the redirects of an MTLSPolicy.
	maxMTLSPorts = 64
)

var (
	labelForm      = lazyregexp.New(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)
	callerForm     = lazyregexp.New(`^(\*|(spiffe://[a-z0-9._-]{1,255}/ns/[a-z0-9-]{1,63}/sa|[a-z0-9-]{1,63})/(\*|[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?))$`)
	methodForm     = lazyregexp.New(`^[A-Z][-A-Z]{0,31}$`)
	pathForm       = lazyregexp.New(`^(/([-A-Za-z0-9._~:@!$&'()+,=]+|\*))*/?$`)
	grpcMethodForm = lazyregexp.New(`^/?[A-Za-z_][A-Za-z0-9_.]*/([A-Za-z_][A-Za-z0-9_]*|\*)$`)
)

// fieldError is a validation error that package kinds reports at the line of its field.
type fieldError struct {
	path    []string
	message string
}

func (e *fieldError) FieldPath() []string { return e.path }

func (e *fieldError) Error() string {
	var name strings.Builder
	for _, step := range e.path {
		if _, err := strconv.Atoi(step); err == nil {
			name.WriteString("[" + step + "]")
		} else {
			name.WriteString("." + step)
		}
	}
	return strings.TrimPrefix(strings.TrimPrefix(name.String()+": "+e.message, "."), ": ")
}

func problem(format string, args ...any) []error {
	return []error{&fieldError{message: fmt.Sprintf(format, args...)}}
}

// within puts a field or an index before the paths of errors.
func within(step string, errs []error) []error {
	for _, err := range errs {
		if e, ok := err.(*fieldError); ok {
			e.path = slices.Insert(e.path, 0, step)
		}
	}
	return errs
}

// validateList rejects an empty list, because a template that renders no entries would otherwise
// remove the condition.
func validateList[T any](field string, list []T, limit int, validate func(T) []error) (errs []error) {
	switch {
	case list != nil && len(list) == 0:
		return within(field, problem("the list is empty; add an entry, or remove the field"))
	case len(list) > limit:
		return within(field, problem("expected at most %d entries, found %d", limit, len(list)))
	}
	for i, entry := range list {
		errs = append(errs, within(strconv.Itoa(i), validate(entry))...)
	}
	return within(field, errs)
}

func matching[T ~string](form lazyregexp.Regexp, expected string) func(T) []error {
	return func(value T) []error {
		if !form.MatchString(string(value)) {
			return problem("expected %s, found %.100q", expected, string(value))
		}
		return nil
	}
}

func validateLabel(name string) []error {
	return matching[string](labelForm, "a name of at most 63 lower-case letters, digits and hyphens")(name)
}

func validateCaller(c Caller) []error {
	return matching[Caller](callerForm, "NAMESPACE/ACCOUNT, NAMESPACE/*, the SPIFFE ID of a workload, or *")(c)
}

// Validate returns everything that is wrong with a policy. Every reader calls it.
func (p *Policy) Validate() []error {
	errs := slices.Concat(p.validateTargets(), validateList("allow", p.Allow, maxRules, Rule.validate), validateList("deny", p.Deny, maxRules, Rule.validate))
	if p.Allow == nil && p.Deny == nil && !p.DefaultDeny {
		errs = append(errs, problem(`expected allow rules, deny rules or "defaultDeny: true", found none`)...)
	}
	errs = append(errs, within("pathParsing", p.PathParsing.validate())...)
	hasPaths := func(r Rule) bool { return r.allPaths() != nil }
	if p.PathParsing != (PathParsing{}) && !slices.ContainsFunc(slices.Concat(p.Allow, p.Deny), hasPaths) {
		errs = append(errs, within("pathParsing", problem("it applies only to the paths of this policy, which has none; put it into the policy with the paths"))...)
	}
	return errs
}

func (p *Policy) validateTargets() []error {
	return validateList("targetRefs", p.TargetRefs, maxTargets, func(t TargetRef) []error {
		errs := within("name", validateLabel(t.Name))
		if t.Kind != "Service" && t.Kind != "ServiceImport" {
			errs = append(errs, within("kind", problem("expected Service or ServiceImport, found %.100q", t.Kind))...)
		}
		if t.Group != "" && t.Group != "core" && t.Group != "multicluster.x-k8s.io" {
			errs = append(errs, within("group", problem("expected no group, core or multicluster.x-k8s.io, found %.100q", t.Group))...)
		}
		return errs
	})
}

func (r Rule) validate() []error {
	errs := slices.Concat(
		validateList("callers", r.Callers, maxCallers, validateCaller),
		validateList("exceptCallers", r.ExceptCallers, maxCallers, validateCaller),
		validateList("ports", r.Ports, maxPorts, validatePort),
		validateList("methods", r.Methods, maxMethods, matching[string](methodForm, "an HTTP method in upper case, such as GET")),
		validateList("paths", r.Paths, maxPaths, validatePath),
		validateList("grpcMethods", r.GRPCMethods, maxPaths, validateGRPCMethod),
	)
	if r.Name != "" {
		errs = append(errs, within("name", validateLabel(r.Name))...)
	}
	if len(errs) == 0 && !r.namesCallers() && r.Ports == nil && !r.hasHTTPConditions() {
		return problem(`expected at least one condition; callers: ["*"] matches every workload`)
	}
	return errs
}

func validatePort(port uint32) []error {
	if port < 1 || port > 65535 {
		return problem("expected a port number from 1 to 65535, found %d", port)
	}
	return nil
}

func validatePath(path string) []error {
	if len(path) > maxPath || !pathForm.MatchString(path) || (PathParsing{}).Ambiguous(path) {
		return problem(`expected a path such as /orders, /orders/* or /users/*/orders of at most %d bytes, without a query, "//", "..", ";" or "%%", found %.100q`, maxPath, path)
	}
	return nil
}

func validateGRPCMethod(method string) []error {
	if len(method) > maxPath || !grpcMethodForm.MatchString(method) {
		return problem("expected PACKAGE.SERVICE/METHOD or PACKAGE.SERVICE/* of at most %d bytes, found %.100q", maxPath, method)
	}
	return nil
}

// Validate returns everything that is wrong with the spec, without regard to its service.
func (m *MTLS) Validate() []error {
	errs := validateList("callers", m.Callers, maxCallers, validateCaller)
	if len(m.Ports) > 0 {
		errs = append(errs, validateList("ports", m.Ports, maxMTLSPorts, validateLabel)...)
	}
	if len(m.Redirect) > maxMTLSPorts {
		return append(errs, within("redirect", problem("expected at most %d entries, found %d", maxMTLSPorts, len(m.Redirect)))...)
	}
	for _, from := range slices.Sorted(maps.Keys(m.Redirect)) {
		errs = append(errs, within("redirect", append(validateLabel(from), validateLabel(m.Redirect[from])...))...)
	}
	return errs
}
