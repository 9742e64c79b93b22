// Code generated from package builtin by "make manual". DO NOT EDIT.

package kindindex

// Stored describes the kinds that require a protocol, by the names under which their objects are stored.
var Stored = map[string]Entry{
	"accesspolicy":            {Kind: "AccessPolicy", Protocol: 9, Fields: PathParsing},
	"active-backend":          {Kind: "ActiveBackend", Protocol: 9},
	"backendtlspolicy":        {Kind: "BackendTLSPolicy", Protocol: 13, Ingress: true},
	"cluster-evacuation":      {Kind: "Evacuation", Protocol: 9},
	"clusteraccesspolicy":     {Kind: "AccessPolicy", Protocol: 9, Fields: PathParsing},
	"clusteregressgateway":    {Kind: "EgressGateway", Protocol: 17},
	"clusterfederationpolicy": {Kind: "FederationPolicy", Protocol: 17},
	"clustergrpcroute":        {Kind: "GRPCRoute", Protocol: 9, Fields: GatewayReferences},
	"clusterhttproute":        {Kind: "HTTPRoute", Protocol: 9, Fields: GatewayReferences},
	"clustermtls":             {Kind: "MTLSPolicy", Protocol: 9},
	"clusternamespacepolicy":  {Kind: "NamespacePolicy", Protocol: 17},
	"clusterreferencegrant":   {Kind: "ReferenceGrant", Protocol: 9, Fields: GatewayReferences},
	"clustertelemetrypolicy":  {Kind: "TelemetryPolicy", Protocol: 9, Fields: GatewayTargets},
	"clustertrafficpolicy":    {Kind: "TrafficPolicy", Protocol: 9, Fields: TrafficOptions},
	"dnsrecord":               {Kind: "DNSRecord", Protocol: 17},
	"edgepolicy":              {Kind: "EdgePolicy", Protocol: 13, Fields: TokenOptions, MaxSpec: 1048576, Ingress: true},
	"egressgateway":           {Kind: "EgressGateway", Protocol: 17},
	"egresspolicy":            {Kind: "EgressPolicy", Protocol: 14},
	"externalservice":         {Kind: "ExternalService", Protocol: 14, Fields: ExternalOptions},
	"federationpolicy":        {Kind: "FederationPolicy", Protocol: 17},
	"grpcroute":               {Kind: "GRPCRoute", Protocol: 9, Fields: GatewayReferences, Ingress: true},
	"httproute":               {Kind: "HTTPRoute", Protocol: 9, Fields: GatewayReferences, Ingress: true},
	"ingressgateway":          {Kind: "Gateway", Protocol: 13, Ingress: true},
	"listenerset":             {Kind: "ListenerSet", Protocol: 13, Ingress: true},
	"namespacepolicy":         {Kind: "NamespacePolicy", Protocol: 17},
	"policy":                  {Kind: "ResolutionPolicy", Protocol: 0, Fields: ResolutionOptions},
	"referencegrant":          {Kind: "ReferenceGrant", Protocol: 9, Fields: GatewayReferences, Ingress: true},
	"rollout":                 {Kind: "Rollout", Protocol: 9},
	"schedule":                {Kind: "DrillSchedule", Protocol: 0, Fields: CallBudget},
	"tcproute":                {Kind: "TCPRoute", Protocol: 13, Ingress: true},
	"telemetrypolicy":         {Kind: "TelemetryPolicy", Protocol: 9, Fields: GatewayTargets, Ingress: true},
	"tlsroute":                {Kind: "TLSRoute", Protocol: 13, Ingress: true},
	"trafficpolicy":           {Kind: "TrafficPolicy", Protocol: 9, Fields: TrafficOptions, Ingress: true},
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
