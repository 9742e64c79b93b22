package istio

import "slices"

// This file warns of the facts that the input lacks as a whole, and whose defaults may allow more than the real ones.

// restricts reports whether an object decides who may call what.
func (s *source) restricts() bool {
	return s.isIstio() && slices.Contains([]string{"AuthorizationPolicy", "PeerAuthentication", "RequestAuthentication"}, s.kind)
}

func (c *conversion) warnOfGuesses() {
	dependsOnMesh := func(s *source) bool { return s.restricts() || s.isIstio() && s.kind == "ServiceEntry" }
	configuresMesh := func(s *source) bool {
		return s.kind == operatorKind || s.kind == "ConfigMap" && s.root.get("data", "mesh") != nil
	}
	if i := slices.IndexFunc(c.sources, dependsOnMesh); i >= 0 && !slices.ContainsFunc(c.sources, configuresMesh) {
		c.warn(c.sources[i].root, "the result assumes Istio's defaults, and may allow more if the mesh has another rootNamespace, "+
			"trustDomain, gatewayTopology or outboundTrafficPolicy; add the ConfigMap istio or the IstioOperator to the input")
	}
	for _, s := range c.sources {
		if s.restricts() && s.isNamespaceGuessed {
			c.warn(s.root, "it has no namespace, and protects only the namespace default; pass --namespace")
		}
	}
}
