// Code generated from package builtin by "make manual". DO NOT EDIT.

package kindindex

// Stored describes the kinds that require a protocol, by the names under which their objects are stored.
var Stored = map[string]Entry{
	"accesspolicy": {Kind: "AccessPolicy", Protocol: 9, Fields: Fields{
		"pathParsing": 11,
	}},
	"active-backend":     {Kind: "ActiveBackend", Protocol: 9},
	"backendtlspolicy":   {Kind: "BackendTLSPolicy", Protocol: 13, Ingress: true},
	"cluster-evacuation": {Kind: "Evacuation", Protocol: 9},
	"clusteraccesspolicy": {Kind: "AccessPolicy", Protocol: 9, Fields: Fields{
		"pathParsing": 11,
	}},
	"clusteregressgateway": {Kind: "EgressGateway", Protocol: 17},
	"clusterfederationpolicy": {Kind: "FederationPolicy", Protocol: 17, Fields: Fields{
		"traffic.objective.errorStatuses": 20,
	}},
	"clustergrpcroute": {Kind: "GRPCRoute", Protocol: 9, Values: GatewayReferences, Fields: Fields{
		"rules.*.externalAuth.beforeJWT":            19,
		"rules.*.externalAuth.http.overrideHeaders": 19,
	}},
	"clusterhttproute": {Kind: "HTTPRoute", Protocol: 9, Values: GatewayReferences, Fields: Fields{
		"rules.*.externalAuth.beforeJWT":            19,
		"rules.*.externalAuth.http.overrideHeaders": 19,
	}},
	"clustermtls":            {Kind: "MTLSPolicy", Protocol: 9},
	"clusternamespacepolicy": {Kind: "NamespacePolicy", Protocol: 17},
	"clusterreferencegrant":  {Kind: "ReferenceGrant", Protocol: 9, Values: GatewayReferences},
	"clustertelemetrypolicy": {Kind: "TelemetryPolicy", Protocol: 9, Values: GatewayTargets, Fields: Fields{
		"tracing.b3": 17,
	}},
	"clustertrafficpolicy": {Kind: "TrafficPolicy", Protocol: 9, Fields: Fields{
		"circuitBreaker.maxRequestsPerConnection": 17,
		"fixedResponse":                17,
		"objective":                    16,
		"objective.errorStatuses":      20,
		"rateLimits.*.responseHeaders": 17,
		"rateLimits.*.scope":           13,
	}},
	"dnsrecord": {Kind: "DNSRecord", Protocol: 17},
	"edgepolicy": {Kind: "EdgePolicy", Protocol: 13, Values: EdgeValues, MaxSpec: 1048576, Ingress: true, Fields: Fields{
		"externalAuth":                      17,
		"externalAuth.beforeJWT":            19,
		"externalAuth.http.overrideHeaders": 19,
		"externalProcessor":                 19,
		"forwardingHeaders":                 17,
		"grpcWeb":                           17,
		"jwt.optional":                      19,
		"jwt.providers.*.anyAudience":       21,
		"jwt.providers.*.jwks.maxAge":       16,
		"jwt.providers.*.requireExpiration": 16,
		"loadBalancer.trustedNetworks":      17,
		"preserve":                          17,
		"rateLimits.*.responseHeaders":      17,
		"rewrite":                           19,
		"routesMay.upgrades":                19,
		"upgrades":                          19,
	}},
	"egressgateway": {Kind: "EgressGateway", Protocol: 17},
	"egresspolicy":  {Kind: "EgressPolicy", Protocol: 14},
	"externalservice": {Kind: "ExternalService", Protocol: 14, Fields: Fields{
		"circuitBreaker.maxRequestsPerConnection": 17,
		"fault":                            17,
		"ports.*.tls.clientCertificateRef": 17,
		"via":                              17,
	}},
	"federationpolicy": {Kind: "FederationPolicy", Protocol: 17, Fields: Fields{
		"traffic.objective.errorStatuses": 20,
	}},
	"grpcroute": {Kind: "GRPCRoute", Protocol: 9, Values: GatewayReferences, Ingress: true, Fields: Fields{
		"rules.*.externalAuth.beforeJWT":            19,
		"rules.*.externalAuth.http.overrideHeaders": 19,
	}},
	"httproute": {Kind: "HTTPRoute", Protocol: 9, Values: GatewayReferences, Ingress: true, Fields: Fields{
		"rules.*.externalAuth.beforeJWT":            19,
		"rules.*.externalAuth.http.overrideHeaders": 19,
	}},
	"ingressgateway": {Kind: "Gateway", Protocol: 13, Ingress: true},
	"listenerset":    {Kind: "ListenerSet", Protocol: 13, Ingress: true},
	"maintenance": {Kind: "Maintenance", Protocol: 0, Fields: Fields{
		"closeAllAfter":    24,
		"closeConnections": 22,
	}},
	"namespacepolicy": {Kind: "NamespacePolicy", Protocol: 17},
	"policy": {Kind: "ResolutionPolicy", Protocol: 0, Fields: Fields{
		"capacity":         19,
		"capacity.load":    20,
		"closeConnections": 22,
		"failback":         19,
		"fixedOrder":       16,
		"ignoreCallers":    22,
		"outsideTraffic":   20,
		"regionGroups":     19,
		"singleWriter":     25,
		"skipProbes":       20,
		"spreadWithin":     19,
		"testRequest":      20,
	}},
	"referencegrant": {Kind: "ReferenceGrant", Protocol: 9, Values: GatewayReferences, Ingress: true},
	"rollout":        {Kind: "Rollout", Protocol: 9},
	"schedule": {Kind: "DrillSchedule", Protocol: 0, Fields: Fields{
		"calls":            19,
		"closeConnections": 22,
	}},
	"tcproute": {Kind: "TCPRoute", Protocol: 13, Ingress: true},
	"telemetrypolicy": {Kind: "TelemetryPolicy", Protocol: 9, Values: GatewayTargets, Ingress: true, Fields: Fields{
		"tracing.b3": 17,
	}},
	"tlsroute": {Kind: "TLSRoute", Protocol: 13, Ingress: true},
	"trafficpolicy": {Kind: "TrafficPolicy", Protocol: 9, Ingress: true, Fields: Fields{
		"circuitBreaker.maxRequestsPerConnection": 17,
		"fixedResponse":                17,
		"objective":                    16,
		"objective.errorStatuses":      20,
		"rateLimits.*.responseHeaders": 17,
		"rateLimits.*.scope":           13,
	}},
}

// Components has the Kubernetes resources that the core installation cannot read.
var Components = map[string]Component{
	"backendtlspolicies": "federator-ingress",
	"edgepolicies":       "federator-ingress",
	"egresspolicies":     "federator-sidecars",
	"externalservices":   "federator-sidecars",
	"gatewayclasses":     "federator-ingress",
	"gateways":           "federator-ingress",
	"listenersets":       "federator-ingress",
	"tcproutes":          "federator-ingress",
	"tlsroutes":          "federator-ingress",
}
