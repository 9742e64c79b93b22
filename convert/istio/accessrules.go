package istio

import (
	"cmp"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/internal/lists"
)

// clause is an alternative in federator's words, without its ports. A nil list matches everything.
type clause struct {
	alternative
	callers, exceptCallers, methods, paths []string
	// exceptMethods and exceptPaths occur only in a clause that allows.
	exceptMethods, exceptPaths []string
}

// clauseOf converts an alternative. If it denies, the clause matches at least its requests, and otherwise at most. It returns
// false if the clause matches nothing.
func (c *conversion) clauseOf(t alternative, denies bool) (cl clause, matches bool) {
	cl.alternative = t
	matches = true
	for _, con := range t.constraints {
		switch {
		case con.key == "ports":
		case slices.Contains(callerKeys, con.key):
			callers := c.approximate(con, denies, c.callerBounds)
			switch {
			case con.negated:
				cl.exceptCallers = append(cl.exceptCallers, callers...)
			case cl.callers == nil:
				cl.callers = callers
			case c.spend(len(cl.callers) * len(callers) * 10):
				cl.callers = commonCallers(cl.callers, callers)
			}
		case con.key == "methods" && !con.negated:
			cl.methods = c.approximate(con, denies, methodBounds)
		case con.key == "paths" && !con.negated:
			cl.paths = c.approximate(con, denies, pathBounds)
		case con.key == "methods" && !denies:
			cl.exceptMethods = c.approximate(con, denies, methodBounds)
		case con.key == "paths" && !denies:
			cl.exceptPaths = c.approximate(con, denies, pathBounds)
		case con.key == "hosts" && !con.negated && slices.Contains(con.values, anything):
		case denies:
			c.warn(con.node, "the rule denies more, because it cannot have this condition; %s", sidecarAdvice(con))
		default:
			c.warn(con.node, "the rule is left out, because it cannot have this condition; %s", sidecarAdvice(con))
			matches = false
		}
	}
	isEmpty := func(list []string) bool { return list != nil && len(list) == 0 }
	matches = matches && !isEmpty(cl.callers) && !isEmpty(cl.methods) && !isEmpty(cl.paths) && !slices.Contains(cl.exceptMethods, anything)
	if slices.Contains(cl.methods, anything) {
		cl.methods = nil
	}
	if !denies && t.readsHTTP() && cl.methods == nil && cl.paths == nil { // it must not allow other protocols
		cl.paths = []string{anyPath}
	}
	return cl, matches
}

func sidecarAdvice(con constraint) string {
	switch con.key {
	case unreadable:
		return "correct it"
	case "methods", "paths":
		return "write allow rules for what remains"
	case "ipBlocks", "remoteIpBlocks":
		return "name the callers instead, or check addresses at a gateway"
	}
	return "check it in the program, or with an EdgePolicy at a gateway"
}

// approximate converts the values of a constraint. Where it must, it errs toward refusing a request.
func (c *conversion) approximate(con constraint, denies bool, convert func(constraint, string) bounds) []string {
	all := []string{}
	for _, value := range con.values {
		b := convert(con, value)
		if denies != con.negated {
			b.inner = b.outer
		}
		if !c.spend(1000 + len(all)) {
			break
		}
		for _, converted := range b.inner {
			all = lists.AppendNew(all, converted)
		}
		if b.advice != "" {
			c.warn(con.node, "%.200q becomes %q, which refuses more: %s", value, b.inner, b.advice)
		}
	}
	return all
}

// selectedPorts returns the ports of a Service on which Istio applies an alternative, apart from its protocols. Istio names the pod's port.
func (c *conversion) selectedPorts(t alternative, denies bool, s *service) []corev1.ServicePort {
	atWaypoint := t.has("ports") && cmp.Or(t.node.source.spec().get("targetRefs"), t.node.source.spec().get("targetRef")) != nil
	return slices.DeleteFunc(slices.Clone(s.ports), func(port corev1.ServicePort) bool {
		numbers := s.podPorts(port)
		if numbers == nil && t.has("ports") {
			c.warn(t.node, "its ports cannot be compared with the named port %.100s of %s, which is refused; "+
				"add the workload to the input", port.TargetPort.StrVal, s.name)
			return !denies
		}
		if atWaypoint && !slices.Contains(numbers, uint16(port.Port)) {
			c.warn(t.node, "at a waypoint, its ports may mean those of %s or those of its pods, so it refuses either; name both", s.name)
			numbers = append(numbers, uint16(port.Port))
		}
		// If the pods differ, one of them decides a denial, and all of them a permission.
		decides := slices.ContainsFunc(numbers, func(number uint16) bool { return t.acceptsPort(number) == denies })
		return t.has("ports") && decides != denies
	})
}

func (t alternative) acceptsPort(number uint16) bool {
	isNumber := func(value string) bool {
		parsed, err := strconv.ParseUint(value, 10, 16)
		return err == nil && uint16(parsed) == number
	}
	return !slices.ContainsFunc(t.constraints, func(con constraint) bool {
		return con.key == "ports" && slices.ContainsFunc(con.values, isNumber) == con.negated
	})
}

// isGeneral reports whether a clause means the same for all of the Services, and for those that the input lacks.
func (cl clause) isGeneral(denies bool, services []*service) bool {
	readsTLSAsHTTP := func(s *service) bool {
		return slices.ContainsFunc(s.ports, func(p corev1.ServicePort) bool { return isOpaque(p) && protocolOf(p) != access.TCP })
	}
	switch {
	case cl.has("ports"):
		return false
	case denies:
		return true
	case cl.readsHTTP():
		return !slices.ContainsFunc(services, readsTLSAsHTTP)
	}
	return cl.callers != nil || cl.exceptCallers != nil
}

// addFor adds a clause to the policy of one Service. If the clause is also in a general policy, it adds only the rest.
func (c *conversion) addFor(p *access.Policy, cl clause, denies bool, s *service, isInGeneral bool) {
	var readable, opaque []uint32
	for _, port := range c.selectedPorts(cl.alternative, denies, s) {
		if isOpaque(port) && (cl.methods != nil || cl.paths != nil) {
			opaque = append(opaque, uint32(port.Port))
		} else {
			readable = append(readable, uint32(port.Port))
		}
	}
	// Istio drops the conditions of HTTP from a rule that denies on another port.
	if denies && opaque != nil {
		c.addClause(p, clause{alternative: cl.alternative, callers: cl.callers, exceptCallers: cl.exceptCallers}, true, opaque)
	}
	switch {
	case readable == nil || isInGeneral:
	case len(readable) == len(s.ports) && (denies || cl.callers != nil || cl.exceptCallers != nil || cl.readsHTTP()):
		c.addClause(p, cl, denies, nil)
	default:
		c.addClause(p, cl, denies, readable)
	}
}

// addClause adds the rules of a clause for some ports, or for all.
func (c *conversion) addClause(p *access.Policy, cl clause, denies bool, ports []uint32) {
	rule := access.Rule{
		Callers:       asCallers(cl.callers),
		ExceptCallers: asCallers(cl.exceptCallers),
		Ports:         ports,
		Methods:       cl.methods,
		Paths:         cl.paths,
	}
	if denies {
		p.Deny = append(p.Deny, c.validRules(cl.node, rule, true)...)
		return
	}
	p.Allow = append(p.Allow, c.validRules(cl.node, rule, false)...)
	if len(cl.exceptMethods) > 0 {
		exception := rule
		exception.Methods = cl.exceptMethods
		p.Deny = append(p.Deny, c.validRules(cl.node, exception, true)...)
	}
	if len(cl.exceptPaths) > 0 {
		rule.Paths = cl.exceptPaths
		p.Deny = append(p.Deny, c.validRules(cl.node, rule, true)...)
	}
}

func asCallers(names []string) []access.Caller {
	return lists.Map(names, func(name string) access.Caller { return access.Caller(name) })
}

// denyAll also matches callers in plaintext.
func denyAll() access.Rule { return access.Rule{Callers: []access.Caller{anything}} }

// validRules divides a rule whose lists are too long.
func (c *conversion) validRules(n *node, rule access.Rule, denies bool) (rules []access.Rule) {
	if rule.Callers == nil && rule.ExceptCallers == nil && rule.Ports == nil && rule.Methods == nil && rule.Paths == nil && denies {
		return []access.Rule{denyAll()}
	}
	for _, callers := range chunks(rule.Callers, 64) {
		for _, ports := range chunks(rule.Ports, 16) {
			for _, paths := range chunks(rule.Paths, 32) {
				part := access.Rule{Callers: callers, ExceptCallers: rule.ExceptCallers, Ports: ports, Methods: rule.Methods, Paths: paths}
				if !c.spend(100 * (1 + len(callers) + len(paths) + len(rule.ExceptCallers))) {
					return nil
				}
				switch errs := (&access.Policy{Allow: []access.Rule{part}}).Validate(); {
				case len(errs) == 0:
					rules = append(rules, part)
				case denies:
					c.warn(n, "the rule denies every request until you correct it: %v", errs[0])
					return []access.Rule{denyAll()}
				default:
					c.warn(n, "the rule is left out until you correct it: %v", errs[0])
				}
			}
		}
	}
	return rules
}

// chunks returns at least one part, which is nil for an empty list.
func chunks[T any](list []T, size int) [][]T {
	if len(list) == 0 {
		return [][]T{nil}
	}
	return slices.Collect(slices.Chunk(list, size))
}
