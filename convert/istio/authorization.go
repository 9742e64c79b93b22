package istio

import (
	"slices"
	"strconv"
	"strings"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/internal/lists"
)

// authorization is an AuthorizationPolicy that allows or denies.
type authorization struct {
	scope
	// denies is also true for the action CUSTOM, whose server may deny each request that matches.
	denies bool
	// provider is the name of that server.
	provider *node
	dryRun   bool
	// A request matches if it meets one of the alternatives.
	alternatives []alternative
}

// alternative is one source of a rule with one of its operations. A request must meet all its constraints.
type alternative struct {
	node        *node
	constraints []constraint
}

// constraint requires that an attribute has one of the values or, if it is negated, none of them.
type constraint struct {
	node *node
	// key is the name of the field in a source or an operation, without "not", or else the key of a condition.
	key     string
	negated bool
	values  []string
}

// unreadable is the key of a constraint that stands for a mistake.
const unreadable = "?"

var (
	callerKeys    = []string{"principals", "namespaces", "serviceAccounts", "trustDomains"}
	sourceKeys    = append([]string{"requestPrincipals", "ipBlocks", "remoteIpBlocks"}, callerKeys...)
	operationKeys = []string{"ports", "methods", "paths", "hosts"}
	conditionKeys = map[string]string{
		"source.principal":       "principals",
		"source.namespace":       "namespaces",
		"source.serviceAccount":  "serviceAccounts",
		"source.trustDomain":     "trustDomains",
		"request.auth.principal": "requestPrincipals",
		"source.ip":              "ipBlocks",
		"remote.ip":              "remoteIpBlocks",
		"destination.port":       "ports",
	}
)

// readSecurity comes before the routes of gateways, which carry some of the policies.
func (c *conversion) readSecurity() {
	c.authorizations = c.readAuthorizations()
	c.authentications = c.readRequestAuthentications()
	for _, g := range c.ingresses {
		g.edge = c.newEdge(g)
	}
}

func (c *conversion) convertSecurity() {
	peers := c.readPeerAuthentications()
	for _, p := range peers {
		c.separate(p.scope)
	}
	inMesh := slices.Concat(c.authorizations, c.denyUnauthenticated(c.authentications))
	for _, p := range inMesh {
		c.separate(p.scope)
	}
	c.convertAccess(inMesh, c.convertMTLS(peers))
	for _, g := range c.ingresses {
		g.edge.convertGateway()
	}
}

func (c *conversion) readAuthorizations() (all []*authorization) {
	for _, s := range c.objectsOf("AuthorizationPolicy") {
		spec := s.spec()
		action := spec.get("action").oneOf("ALLOW", "DENY", "CUSTOM", "AUDIT")
		if action == "AUDIT" {
			c.report(s.root, "not converted; to record these requests, write a TelemetryPolicy with an accessLog")
			continue
		}
		p := &authorization{scope: c.readScope(s, true), denies: action != "ALLOW"}
		annotation := s.root.get("metadata", "annotations", access.IstioDryRunAnnotation)
		p.dryRun, _ = strconv.ParseBool(annotation.text()) // Istio enforces it otherwise
		if action == "CUSTOM" {
			p.provider = spec.get("provider", "name")
			p.provider.text()
		}
		rules := spec.get("rules")
		p.alternatives = lists.FlatMap(rules.items(), c.readAlternatives)
		// A misspelled field may have been the action, the selector or the rules.
		if s.hasUnreadValue() {
			c.warn(s.root, "it denies every request, because a part of it cannot be read; correct it")
			p.denies = true
			p.provider = nil
			p.alternatives = []alternative{{node: s.root}}
		}
		all = append(all, p)
	}
	return all
}

func (c *conversion) readAlternatives(rule *node) (alternatives []alternative) {
	if !rule.is(objectShape, "a rule") {
		return nil
	}
	readList := func(list, part string, keys []string) (all [][]constraint) {
		for _, item := range rule.get(list).items() {
			var constraints []constraint
			for _, key := range keys {
				negation := "not" + strings.ToUpper(key[:1]) + key[1:]
				constraints = appendConstraints(constraints, key, item.get(part, key), item.get(part, negation))
			}
			all = append(all, constraints)
		}
		if all == nil {
			return [][]constraint{nil}
		}
		return all
	}
	var conditions []constraint
	for _, n := range rule.get("when").items() {
		key := n.get("key").text()
		if field, isField := conditionKeys[key]; isField {
			key = field
		} else {
			key = "when " + key
		}
		conditions = appendConstraints(conditions, key, n.get("values"), n.get("notValues"))
	}
	operations := readList("to", "operation", operationKeys)
	sources := readList("from", "source", sourceKeys)
	if unread := rule.firstUnread(); unread != nil {
		conditions = append(conditions, constraint{node: unread, key: unreadable})
		c.reportUnread(rule, "AuthorizationPolicy", "rules")
	}
	for _, source := range sources {
		for _, operation := range operations {
			if c.spend(10_000) {
				alternatives = append(alternatives, alternative{rule, slices.Concat(source, operation, conditions)})
			}
		}
	}
	return alternatives
}

func appendConstraints(all []constraint, key string, values, notValues *node) []constraint {
	if texts := values.texts(); texts != nil {
		all = append(all, constraint{node: values, key: key, values: texts})
	}
	if texts := notValues.texts(); texts != nil {
		all = append(all, constraint{node: notValues, key: key, negated: true, values: texts})
	}
	return all
}

func (t alternative) has(keys ...string) bool {
	return slices.ContainsFunc(t.constraints, func(con constraint) bool { return slices.Contains(keys, con.key) })
}

// readsHTTP reports whether the alternative has a constraint that Istio can check only for HTTP.
func (t alternative) readsHTTP() bool { return t.has("methods", "paths", "hosts") }
