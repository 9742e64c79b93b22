package istio

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/internal/lists"
)

// peerAuthentication is a PeerAuthentication. An empty mode is inherited.
type peerAuthentication struct {
	scope
	mode defaults.Mode
	// ports are those of the pods.
	ports map[uint16]defaults.Mode
}

// strictness says where the result refuses plaintext.
type strictness struct {
	mesh bool
	// namespaces has those with policies of their own.
	namespaces map[string]bool
	exempt     map[*service]bool
}

func (s *strictness) ofNamespace(namespace string) bool {
	if strict, hasOwn := s.namespaces[namespace]; hasOwn {
		return strict
	}
	return s.mesh
}

func (c *conversion) readPeerAuthentications() (all []*peerAuthentication) {
	for _, s := range c.objectsOf("PeerAuthentication") {
		p := &peerAuthentication{scope: c.readScope(s, false), mode: readMode(s.spec().get("mtls")), ports: map[uint16]defaults.Mode{}}
		for _, field := range s.spec().get("portLevelMtls").entries() {
			if port, err := strconv.ParseUint(field.key, 10, 16); err == nil && p.selector != nil {
				p.ports[uint16(port)] = readMode(field)
			} else {
				field.refuse("a port number, in a policy with a selector")
			}
		}
		if s.hasUnreadValue() || p.targets != nil {
			c.warn(s.root, "converted as STRICT, because a part of it cannot be read; correct it")
			p.mode = defaults.Strict
			p.targets = nil
		}
		all = append(all, p)
	}
	return all
}

// readMode treats DISABLE as PERMISSIVE, because sidecars always accept mTLS.
func readMode(n *node) defaults.Mode {
	switch n.get("mode").oneOf("UNSET", "STRICT", "PERMISSIVE", "DISABLE") {
	case "UNSET":
		return ""
	case "PERMISSIVE", "DISABLE":
		return defaults.Permissive
	}
	return defaults.Strict
}

func (c *conversion) convertMTLS(policies []*peerAuthentication) *strictness {
	result := &strictness{namespaces: map[string]bool{}, exempt: map[*service]bool{}}
	wide := map[string]*peerAuthentication{} // the key of the mesh's is empty
	narrow := map[string][]*peerAuthentication{}
	var namespaces []string
	for _, p := range policies {
		namespace := p.source.name.Namespace
		if p.everywhere {
			namespace = ""
		} else {
			namespaces = lists.AppendNew(namespaces, namespace)
		}
		switch {
		case !p.isWide():
			narrow[namespace] = append(narrow[namespace], p)
		case wide[namespace] != nil:
			c.warn(p.source.root, "left out, because Istio uses only the oldest policy without a selector, here %s",
				wide[namespace].source)
		default:
			wide[namespace] = p
		}
	}
	inherited := defaults.Permissive
	if p := wide[""]; p != nil && p.mode == defaults.Strict {
		inherited = defaults.Strict
		result.mesh = true
		spec := defaults.Federation{MTLS: &defaults.MTLS{Mode: defaults.Strict}}
		c.write(p.source, "FederationPolicy", c.newName("FederationPolicy", "", "istio-mtls"), spec, IdentityLabel)
	}
	for _, namespace := range namespaces {
		c.convertNamespaceMTLS(result, namespace, inherited, wide[namespace], narrow[namespace])
	}
	return result
}

// convertNamespaceMTLS makes a namespace strict if any of its pods is, and exempts the other Services.
func (c *conversion) convertNamespaceMTLS(
	result *strictness, namespace string, base defaults.Mode, wide *peerAuthentication, narrow []*peerAuthentication,
) {
	var spec defaults.MTLS
	from := wide
	if wide != nil {
		base = cmp.Or(wide.mode, base)
		spec.Mode = wide.mode
	}
	for _, p := range narrow {
		from = cmp.Or(from, p)
		isStrict := p.mode == defaults.Strict
		for _, mode := range p.ports {
			isStrict = isStrict || mode == defaults.Strict
		}
		switch {
		case c.selectsOnlyGateways(p.scope):
			c.note(p.source.root, "left out for the gateway, whose listeners decide how its clients connect")
		case isStrict && base != defaults.Strict && spec.Mode != defaults.Strict:
			spec.Mode = defaults.Strict
			c.warnOfUnlistedPorts(p.source.root, namespace, "require mTLS")
		}
		c.warnOfUnmatchedPeers(p)
	}
	result.namespaces[namespace] = cmp.Or(spec.Mode, base) == defaults.Strict
	for _, s := range c.meshServicesIn(namespace) {
		exemption := defaults.Exemption{Service: s.name.Name}
		for _, port := range s.ports {
			if result.namespaces[namespace] && c.spend(len(narrow)) && modeOf(s, port, base, narrow) == defaults.Permissive {
				exemption.Ports = append(exemption.Ports, uint32(port.Port))
				if s.parent != nil && modeOf(s.parent, port, base, narrow) == defaults.Strict {
					c.warn(from.source.root, "the pods of %s stay strict, because %s is; give all pods of a Service the same mode",
						s.name, s.parent.name.Name)
				}
			}
		}
		if exemption.Ports == nil {
			continue
		}
		if len(exemption.Ports) == len(s.ports) {
			exemption.Ports = nil
		}
		spec.Exempt = append(spec.Exempt, exemption)
		result.exempt[s] = true
	}
	const most = 32
	for spec.Mode != "" || len(spec.Exempt) > 0 {
		part := defaults.MTLS{Mode: spec.Mode, Exempt: spec.Exempt[:min(most, len(spec.Exempt))]}
		c.write(from.source, "NamespacePolicy", c.newName("NamespacePolicy", namespace, "istio-mtls"), defaults.Namespace{MTLS: part},
			IdentityLabel)
		spec = defaults.MTLS{Exempt: spec.Exempt[len(part.Exempt):]}
	}
}

// modeOf returns the mode of the oldest policy that selects a Service's pods.
func modeOf(s *service, port corev1.ServicePort, base defaults.Mode, narrow []*peerAuthentication) defaults.Mode {
	i := slices.IndexFunc(narrow, func(p *peerAuthentication) bool { return p.governs(s) })
	if i < 0 {
		return base
	}
	p := narrow[i]
	numbers := s.podPorts(port)
	if numbers == nil { // it may be any
		numbers = []uint16{0}
		numbers = slices.AppendSeq(numbers, maps.Keys(p.ports))
	}
	if slices.ContainsFunc(numbers, func(number uint16) bool { return cmp.Or(p.ports[number], p.mode, base) == defaults.Strict }) {
		return defaults.Strict
	}
	return defaults.Permissive
}

func (c *conversion) warnOfUnmatchedPeers(p *peerAuthentication) {
	services := c.governed(p.scope)
	if len(services) == 0 && !c.selectsOnlyGateways(p.scope) {
		c.warn(p.source.root, "it selects no Service of the input, so its pods get the mode of the namespace; "+
			"add their Service and workload")
		return
	}
	for _, field := range p.source.spec().get("portLevelMtls").entries() {
		number, _ := strconv.ParseUint(field.key, 10, 16) // an invalid one has a remark
		leadsThere := func(s *service) bool {
			return slices.ContainsFunc(s.ports, func(port corev1.ServicePort) bool {
				return slices.Contains(s.podPorts(port), uint16(number))
			})
		}
		if !slices.ContainsFunc(services, leadsThere) {
			c.warn(field, "left out, because no Service of the input leads to this port; add the Service and its workload")
		}
	}
}
