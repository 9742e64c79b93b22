package istio

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/traffic"
)

// Istio's policies select pods, and so govern all their ports. Here a policy targets Services, and a port without one obeys
// only the policies of its whole namespace. So a namespace in which a policy selects pods is closed: it denies by default,
// and each Service that Istio leaves open gets a policy that allows everything.

// meshAccess converts the policies of sidecars.
type meshAccess struct {
	*conversion
	strictness *strictness
	// closedBy has the first policy for which each namespace must be closed.
	closedBy map[string]*authorization
	// hasNarrowDenial has the namespaces in which a policy denies for only some ports or pods. No rule may then allow for
	// the whole namespace, because it would open the other ports of those pods.
	hasNarrowDenial map[string]bool
	// governing has the enforced policies of each Service.
	governing map[*service][]*authorization
	// waitingNamespaces has those in which a policy allows callers by their identity. allWait is true if one does so everywhere.
	waitingNamespaces map[string]bool
	allWait           bool
}

func (c *conversion) convertAccess(policies []*authorization, strictness *strictness) {
	m := meshAccess{
		conversion:        c,
		strictness:        strictness,
		closedBy:          map[string]*authorization{},
		hasNarrowDenial:   map[string]bool{},
		governing:         map[*service][]*authorization{},
		waitingNamespaces: map[string]bool{},
	}
	policies = slices.DeleteFunc(policies, func(p *authorization) bool { return !m.survey(p) })
	for _, p := range policies {
		for _, part := range p.byIdentity() {
			m.convert(part, policies)
		}
	}
	m.closeLayeredServices()
	for _, namespace := range slices.Sorted(maps.Keys(m.closedBy)) {
		m.close(namespace, policies)
	}
	for link, host := range c.links {
		parent := c.services[link[0]]
		backend := c.services[link[1]]
		if parent != nil && backend != nil && backend.parent != parent && link[0].Namespace == link[1].Namespace &&
			m.narrows(parent, backend) {
			c.warn(host, "the access policies of %s also govern %s, because it is a backend of its route; let them allow its callers",
				link[0], link[1].Name)
		}
	}
}

// survey records what a policy governs. It returns false if that is only a gateway.
func (m *meshAccess) survey(p *authorization) bool {
	if m.selectsOnlyGateways(p.scope) {
		return false
	}
	services := m.governed(p.scope)
	namespaces := m.namespacesOfPods(p.scope)
	for _, group := range byNamespace(services) {
		namespaces = append(namespaces, group[0].name.Namespace)
	}
	if len(services) == 0 && !p.isWide() {
		m.warn(p.source.root, "its rules are left out for sidecars, because it selects no Service of the input; "+
			"add the Services or gateways, and their workloads")
	}
	if p.dryRun || p.denies && p.alternatives == nil {
		return true
	}
	for _, s := range services {
		m.governing[s] = append(m.governing[s], p)
	}
	m.noteIdentities(p, services)
	deniesPorts := p.denies && slices.ContainsFunc(p.alternatives, func(t alternative) bool { return t.has("ports") })
	if p.selector == nil && !deniesPorts && (p.isWide() || len(services) == len(p.targets) || len(p.users) > 0) {
		return true
	}
	if p.everywhere && p.isWide() {
		namespaces = m.namespaces()
		m.warn(p.source.root, "its rules with ports deny only in the namespaces of the input; add any others")
	}
	if !p.everywhere || len(namespaces) == 0 {
		namespaces = []string{p.source.name.Namespace}
	}
	for _, namespace := range namespaces {
		m.closedBy[namespace] = cmp.Or(m.closedBy[namespace], p)
		m.hasNarrowDenial[namespace] = m.hasNarrowDenial[namespace] || p.denies
	}
	return true
}

func (m *meshAccess) convert(p *authorization, all []*authorization) {
	services := m.governed(p.scope)
	if p.provider != nil {
		m.warn(p.source.root, "sidecars deny the requests that it matches, because only a gateway can ask another server; "+
			"let the program ask it")
	}
	mayBeGeneral := p.isWide()
	for namespace, has := range m.hasNarrowDenial {
		mayBeGeneral = mayBeGeneral && (p.denies || !has || !p.reaches(namespace))
	}
	general := access.Policy{DefaultDeny: !p.denies, DryRun: p.dryRun}
	generalWaits := m.generalWaits(p)
	own := make([]targeted, len(services))
	for i, s := range services {
		own[i].waits = m.waits(p, s)
	}
	needsCopy := func(i int) bool { return generalWaits && !own[i].waits }
	for _, t := range p.alternatives {
		cl, matches := m.clauseOf(t, p.denies)
		if !matches || !m.spend(len(services)*20) {
			continue
		}
		isGeneral := mayBeGeneral && cl.isGeneral(p.denies, services)
		if isGeneral {
			m.addClause(&general, cl, p.denies, nil)
		} else if p.isWide() && !p.denies {
			m.warnOfUnlistedPorts(t.node, p.source.name.Namespace, "do not get this rule")
		}
		for i, s := range services {
			m.addFor(&own[i].Policy, cl, p.denies, s, isGeneral && !needsCopy(i))
		}
		m.warnOfClause(p, cl, services, all)
	}
	if p.isWide() {
		m.writeAccess(p.source, p.everywhere, p.source.name, general, generalWaits)
	}
	for i := range own {
		own[i].DefaultDeny = !p.denies && (!p.isWide() || needsCopy(i))
		own[i].DryRun = p.dryRun
	}
	m.writeTargeted(p.source, p.source.name.Name, services, own)
	for _, s := range services {
		if !p.denies && !p.dryRun && s.parent != nil && !p.governs(s.parent) && m.isRestricted(s.parent) {
			m.warn(p.source.root, "its pods also obey the policies of their Service %s, which lack its rules; "+
				"select all pods of that Service", s.parent.name)
		}
	}
}

// warnOfClause reports where a rule refuses more than it says.
func (m *meshAccess) warnOfClause(p *authorization, cl clause, services []*service, all []*authorization) {
	isPermissive := func(s *service) bool { return m.strictness.exempt[s] || !m.strictness.ofNamespace(s.name.Namespace) }
	hasPlaintext := slices.ContainsFunc(services, isPermissive) || p.isWide() && !m.strictness.ofNamespace(p.source.name.Namespace)
	if hasPlaintext && (p.denies && cl.callers != nil || !p.denies && cl.callers == nil && cl.exceptCallers != nil) {
		m.warn(cl.node, "it also refuses the callers in plaintext, because they cannot be identified; give them a sidecar")
	}
	if cl.exceptMethods == nil && cl.exceptPaths == nil {
		return
	}
	for _, other := range all {
		overlaps := other.isWide() && p.isWide() && (other.reaches(p.source.name.Namespace) || p.everywhere) ||
			slices.ContainsFunc(services, other.governs)
		if m.spend(len(services)) && !other.denies && overlaps && len(other.alternatives) > 0 && (other != p || len(p.alternatives) > 1) {
			m.warn(cl.node, "its notPaths and notMethods become deny rules, which also override the other allow rules; "+
				"check that none needs those requests")
		}
	}
}

func (m *meshAccess) isRestricted(s *service) bool {
	return slices.ContainsFunc(m.governing[s], func(p *authorization) bool { return !p.denies })
}

// narrows reports whether the policies of one Service may refuse what those of another allow.
func (m *meshAccess) narrows(s, other *service) bool {
	onlyOwn := func(p *authorization) bool {
		return !slices.Contains(m.governing[other], p) && (p.denies || !m.isRestricted(other))
	}
	onlyOther := func(p *authorization) bool { return !slices.Contains(m.governing[s], p) && !p.denies }
	return slices.ContainsFunc(m.governing[s], onlyOwn) || m.isRestricted(s) && slices.ContainsFunc(m.governing[other], onlyOther)
}

// close makes a namespace deny by default, unless it does already.
func (m *meshAccess) close(namespace string, policies []*authorization) {
	if slices.ContainsFunc(policies, func(p *authorization) bool { return p.isWide() && !p.denies && !p.dryRun && p.reaches(namespace) }) {
		return
	}
	from := m.closedBy[namespace].source
	m.warnOfUnlistedPorts(from.root, namespace, "refuse all requests")
	waits := m.namespaceWaits(namespace)
	m.writeAccess(from, false, traffic.Name{Namespace: namespace, Name: "default-deny"}, access.Policy{DefaultDeny: true}, waits)
	services := slices.DeleteFunc(m.meshServicesIn(namespace), m.isRestricted)
	open := make([]targeted, len(services))
	for i, s := range services {
		open[i].waits = waits
		m.addFor(&open[i].Policy, clause{alternative: alternative{node: from.root}}, false, s, false)
	}
	m.writeTargeted(from, "unrestricted", services, open)
}

// targeted has the rules for one Service.
type targeted struct {
	access.Policy
	// waits is true if they need identities.
	waits bool
}

// writeTargeted writes one object for the Services of a namespace that have the same rules.
func (m *meshAccess) writeTargeted(from *source, name string, services []*service, policies []targeted) {
	isWritten := make([]bool, len(services))
	for i, first := range services {
		if isWritten[i] || policies[i].Allow == nil && policies[i].Deny == nil && !policies[i].DefaultDeny || !m.spend(10*len(services)) {
			continue
		}
		policy := policies[i]
		for j := i; j < len(services) && len(policy.TargetRefs) < maxTargets; j++ {
			if !isWritten[j] && services[j].name.Namespace == first.name.Namespace && reflect.DeepEqual(policies[i], policies[j]) {
				isWritten[j] = true
				policy.TargetRefs = append(policy.TargetRefs, access.TargetRef{Kind: "Service", Name: services[j].name.Name})
			}
		}
		m.writeAccess(from, false, traffic.Name{Namespace: first.name.Namespace, Name: name}, policy.Policy, policy.waits)
	}
}

// writeAccess divides a policy with too many rules. If a part is invalid, its targets refuse every request.
func (m *meshAccess) writeAccess(from *source, everywhere bool, name traffic.Name, p access.Policy, waits bool) {
	var marks []string
	if waits {
		marks = []string{IdentityLabel}
	}
	write := func(part access.Policy) bool {
		if everywhere {
			return m.write(from, "FederationPolicy", m.newName("FederationPolicy", "", "istio-"+name.Name),
				defaults.Federation{Access: &part}, marks...)
		}
		return m.write(from, "AccessPolicy", m.newName("AccessPolicy", name.Namespace, name.Name), part, marks...)
	}
	const maxRules = 32
	allow := chunks(p.Allow, maxRules)
	deny := chunks(p.Deny, maxRules)
	for i := range max(len(allow), len(deny)) {
		part := access.Policy{TargetRefs: p.TargetRefs, DefaultDeny: p.DefaultDeny, DryRun: p.DryRun}
		if i < len(allow) {
			part.Allow = allow[i]
		}
		if i < len(deny) {
			part.Deny = deny[i]
		}
		if (part.Allow != nil || part.Deny != nil || part.DefaultDeny) && !write(part) {
			m.warn(from.root, "its Services refuse every request until you have written that policy")
			write(access.Policy{TargetRefs: p.TargetRefs, Deny: []access.Rule{denyAll()}, DryRun: p.DryRun})
			return
		}
	}
}
