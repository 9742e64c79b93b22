package istio

import (
	"slices"
	"strings"
)

// Kind says what becomes of the fields of one of Istio's kinds. The manual's tables are generated from these.
type Kind struct {
	Name string
	Rows []Row
}

// Row describes some fields. The texts are Markdown.
type Row struct {
	// Under is the path from the spec to the fields, without list indexes. Fields are separated by spaces.
	Under, Fields string
	// Becomes is empty if the fields are not converted. Advice is the remark for a field that is left over.
	Becomes, Advice string
	// NoEffect is true if no request depends on the fields, so that they need no remark.
	NoEffect bool
	// idle has the values, separated by spaces, that mean what federator does anyway.
	idle string
}

func converted(under, fields, becomes string) Row {
	return Row{Under: under, Fields: fields, Becomes: becomes}
}

func missing(under, fields, advice string) Row {
	return Row{Under: under, Fields: fields, Advice: advice}
}

func ignored(under, fields string) Row { return Row{Under: under, Fields: fields, NoEffect: true} }

// unless returns a row whose fields need no remark if they have one of the values.
func (r Row) unless(values string) Row {
	r.idle = values
	return r
}

// Kinds returns the kinds that are converted.
func Kinds() []Kind { return allKinds }

var allKinds = []Kind{
	{"VirtualService", []Row{
		converted("", "hosts gateways", "The `parentRefs` and `hostnames` of HTTPRoutes. "+
			"Hosts of a ServiceEntry get only timeouts, retries and faults."),
		converted("", "exportTo", "Selects the gateways. A route inside the mesh applies to all callers."),
		converted("", "tcp tls", "A TCPRoute or a TLSRoute at a gateway. Inside the mesh, `tcp` splits a port that is declared as TCP."),
		converted("http", "name delegate", "The names of rules. A delegate's rules join the route of the delegating object."),
		converted("http.match", "uri ignoreUriCase method headers queryParams", "`matches`. "+
			"A prefix becomes a regular expression, because `/api` also matches `/apis`."),
		converted("http.match", "port gateways scheme", "A route for each port or listener whose rules differ."),
		ignored("http.match", "name statPrefix"),
		missing("http.match", "sourceLabels sourceNamespace", "write a consumer route in the callers' namespace, or match a header"),
		missing("http.match", "withoutHeaders", "put a rule that matches these headers before this one"),
		missing("http.match", "authority", "give the host name a VirtualService of its own"),
		missing("tcp.match", "sourceLabels sourceNamespace sourceSubnet destinationSubnets", "connections are routed only by port and "+
			"server name"),
		missing("tls.match", "sourceLabels sourceNamespace destinationSubnets", "connections are routed only by port and server name"),
		converted("http", "route", "`backendRefs`, and a ReferenceGrant for another namespace. Only a Service can be a backend."),
		converted("http", "headers", "The filters `RequestHeaderModifier` and `ResponseHeaderModifier`, with literal values."),
		converted("http", "rewrite redirect", "The filters `URLRewrite` and `RequestRedirect`. "+
			"Only a gateway's rewrite can replace a part of a segment."),
		converted("http.rewrite", "uriRegexRewrite", "An EdgePolicy's `rewrite`, only at a gateway, and if it matches from the start of the path."),
		converted("http", "directResponse", "A TrafficPolicy's `fixedResponse`."),
		missing("http.directResponse.body", "bytes", "a body must be text"),
		converted("http", "mirror mirrors mirrorPercentage mirrorPercent", "The filter `RequestMirror`."),
		converted("http", "corsPolicy", "The filter `CORS`, only at a gateway and for exact origins or `*`."),
		missing("http.corsPolicy", "unmatchedPreflights", "the gateway answers all preflight requests itself").unless("IGNORE"),
		converted("http", "timeout retries", "`timeouts`, and a TrafficPolicy's `retry`. `5xx` becomes the codes 500 to 511."),
		missing("http.retries", "retryRemoteLocalities", "call the service's federated name, which fails over by itself").unless("false"),
		missing("http.retries", "retryIgnorePreviousHosts", "a retry always prefers another endpoint").unless("true"),
		converted("http", "fault", "A TrafficPolicy's `fault`, which ends in an hour. "+
			"An abort of all requests with 4xx becomes a `fixedResponse`, which stays."),
		missing("http.fault.delay", "exponentialDelay", "use `fixedDelay`"),
		missing("http.fault.abort", "http2Error", "use `httpStatus` or `grpcStatus`"),
	}},
	{"DestinationRule", []Row{
		converted("", "host trafficPolicy", "A TrafficPolicy for the Service and for each rule that leads to it, "+
			"or the settings of an ExternalService."),
		converted("", "subsets", "A Service named `SERVICE-SUBSET`. All backends of a rule share one policy."),
		converted("", "exportTo", "Nothing. The settings apply to all callers."),
		missing("", "workloadSelector", "the settings apply to all callers"),
		converted("trafficPolicy", "portLevelSettings", "A TrafficPolicy for the route of that port."),
		converted("trafficPolicy.loadBalancer", "simple consistentHash warmup warmupDurationSecs",
			"`loadBalancer`. `PASSTHROUGH` is not converted."),
		missing("trafficPolicy.loadBalancer.consistentHash", "useSourceIp httpQueryParameterName",
			"hash a header or a cookie").unless("false"),
		ignored("trafficPolicy.loadBalancer.consistentHash", "minimumRingSize ringHash maglev"),
		missing("trafficPolicy.loadBalancer.consistentHash.httpCookie", "attributes", "let the program set the cookie"),
		missing("trafficPolicy.loadBalancer.warmup", "minimumPercent aggression", "the share always rises evenly from 10 %"),
		missing("trafficPolicy.loadBalancer.localityLbSetting", "distribute failover failoverPriority",
			"export the service, call its federated name, and write a ResolutionPolicy"),
		missing("trafficPolicy.loadBalancer", "zoneAwareLbSetting", "call the service's federated name, which prefers the caller's zone"),
		converted("trafficPolicy.connectionPool.tcp", "maxConnections", "`circuitBreaker`."),
		converted("trafficPolicy.connectionPool.http", "http1MaxPendingRequests http2MaxRequests maxRequestsPerConnection",
			"`circuitBreaker`."),
		converted("trafficPolicy.connectionPool.http", "maxRetries", "`retry.budget`."),
		converted("trafficPolicy", "retryBudget", "`retry.budget`."),
		missing("trafficPolicy.retryBudget", "budgetInterval", "the budget is a share of the active requests").unless("0s 0ms"),
		{Under: "trafficPolicy.connectionPool.tcp", Fields: "connectTimeout idleTimeout", Becomes: "`timeouts` of an ExternalService.",
			Advice: "for a Service, set `timeouts.request`, which also limits the wait for a connection"},
		missing("trafficPolicy.connectionPool.tcp", "tcpKeepalive maxConnectionDuration", "sidecars manage their connections themselves"),
		missing("trafficPolicy.connectionPool.http", "idleTimeout maxConcurrentStreams http2KeepAlive",
			"sidecars manage their connections themselves"),
		missing("trafficPolicy.connectionPool.http", "h2UpgradePolicy useClientProtocol",
			"declare the protocol in the Service's port").unless("DEFAULT DO_NOT_UPGRADE false"),
		converted("trafficPolicy", "outlierDetection",
			"`outlierDetection`. One endpoint can always be ejected, and if all are, all are used again."),
		missing("trafficPolicy.outlierDetection", "minHealthPercent", "lower `maxEjectionPercent` instead").unless("0"),
		missing("trafficPolicy.outlierDetection", "splitExternalLocalOriginErrors consecutiveLocalOriginFailures "+
			"outlierDetectionHttpErrorCodes",
			"endpoints that refuse connections are always ejected, and all codes from 500 to 599 count").unless("false"),
		converted("trafficPolicy", "tls",
			"`SIMPLE` and `MUTUAL` become `ports[].tls` of an ExternalService. `ISTIO_MUTUAL` needs nothing."),
		missing("trafficPolicy.tls", "caCertificates credentialName",
			"the system's CAs are trusted until you copy yours into the ExternalService's `caCertificates`"),
		missing("trafficPolicy.tls", "clientCertificate privateKey",
			"put them into a Secret, and set the ExternalService's `clientCertificateRef`"),
		missing("trafficPolicy.tls", "insecureSkipVerify caCrl",
			"the server's certificate is always verified, without a revocation list").unless("false"),
		missing("trafficPolicy", "tunnel proxyProtocol", "sidecars connect directly, or through an EgressGateway"),
	}},
	{"Gateway", []Row{
		converted("", "selector", "A Gateway for each selected deployment, in its namespace, "+
			"with the annotations and source ranges of its Service."),
		converted("servers", "port hosts", "Listeners on the port of the gateway's Service, with `allowedRoutes`."),
		ignored("servers", "name defaultEndpoint"),
		missing("servers", "bind", "a listener accepts connections on all addresses"),
		converted("servers.tls", "mode credentialName credentialNames", "`tls`. "+
			"`MUTUAL` applies to a whole port, and needs its CA in a ConfigMap."),
		converted("servers.tls", "httpsRedirect", "An HTTPRoute with a redirect."),
		missing("servers.tls", "serverCertificate privateKey caCertificates tlsCertificates", "put the certificate into a Secret"),
		missing("servers.tls", "minProtocolVersion maxProtocolVersion cipherSuites", "a gateway accepts TLS 1.2 and 1.3 with Envoy's "+
			"ciphers").unless("TLS_AUTO"),
		missing("servers.tls", "subjectAltNames verifyCertificateSpki verifyCertificateHash caCrl insecureSkipVerify",
			"a listener accepts exactly the certificates of its CA").unless("false"),
	}},
	{"ServiceEntry", []Row{
		converted("", "hosts ports location resolution", "An ExternalService. A wildcard requires the protocol `TLS` or `HTTPS`."),
		converted("", "exportTo", "A copy in each of these namespaces, or in each namespace of the input."),
		converted("", "addresses", "`networks`. There are no virtual addresses."),
		missing("", "endpoints workloadSelector", "create a Service or a StaticService with these endpoints"),
		missing("", "subjectAltNames", "the certificate must have the host name"),
	}},
	{"PeerAuthentication", []Row{
		converted("", "mtls", "A NamespacePolicy, or in the root namespace a FederationPolicy. `DISABLE` becomes `Permissive`."),
		converted("", "selector portLevelMtls", "A strict namespace, whose `exempt` lists the Services and ports that accept plaintext."),
	}},
	{"AuthorizationPolicy", []Row{
		converted("", "selector targetRef targetRefs", "An AccessPolicy for the selected Services or those of a waypoint, "+
			"or an EdgePolicy. "+
			"Mesh-wide rules become a FederationPolicy."),
		converted("", "action provider", "`allow` or `deny`. `CUSTOM` becomes `externalAuth` at a gateway, and `deny` elsewhere. "+
			"`AUDIT` is not converted."),
		converted("rules.from.source", "principals namespaces serviceAccounts trustDomains",
			"`callers`. The gateway's account also stands for the new Gateway."),
		converted("rules.from.source", "notPrincipals notNamespaces notServiceAccounts notTrustDomains", "`exceptCallers`."),
		converted("rules.from.source", "ipBlocks notIpBlocks remoteIpBlocks notRemoteIpBlocks", "`clientAddresses`, only at a gateway. "+
			"Behind a proxy, `ipBlocks` is not converted."),
		converted("rules.from.source", "requestPrincipals notRequestPrincipals", "`jwt`, only at a gateway."),
		converted("rules.to.operation", "ports notPorts", "`ports`, with the numbers of the Service in place of the pod's."),
		converted("rules.to.operation", "methods paths", "The same names. For sidecars, `*` must stand for whole segments."),
		converted("rules.to.operation", "notMethods notPaths", "In a policy that allows, a `deny` rule."),
		converted("rules.to.operation", "hosts notHosts", "Only at a gateway."),
		converted("rules", "when", "The keys that equal one of these fields, and at a gateway `request.auth.*`."),
	}},
	{"RequestAuthentication", []Row{
		converted("", "selector targetRef targetRefs", "An EdgePolicy's `jwt`. "+
			"Selected pods refuse all requests."),
		converted("jwtRules", "issuer audiences jwksUri jwks", "`providers`. The URL must be `https`, and there is no discovery. "+
			"A rule without `audiences` gets `anyAudience`. Tokens must expire."),
		converted("jwtRules", "fromHeaders fromCookies", "One `header` and one `cookie`."),
		converted("jwtRules", "outputClaimToHeaders", "`forwardClaims`."),
		converted("jwtRules", "forwardOriginalToken", "Nothing. The backend always receives the token."),
		missing("jwtRules", "outputPayloadToHeader", "forward single claims with `outputClaimToHeaders`"),
		missing("jwtRules", "fromParams", "send the token in a header or a cookie"),
		missing("jwtRules", "spaceDelimitedClaims", "only `scope` is split at spaces"),
		ignored("jwtRules", "timeout"),
	}},
	{"Telemetry", []Row{
		converted("", "selector targetRef targetRefs", "A TelemetryPolicy with the inherited fields written out, "+
			"or a FederationPolicy. It covers the callers too."),
		converted("", "accessLogging", "`accessLog`: JSON on standard output. The only filter is `errorsOnly`."),
		converted("tracing", "providers randomSamplingPercentage disableSpanReporting", "`tracing`, "+
			"if the provider receives OTLP over gRPC."),
		missing("accessLogging", "match", "both sides log"),
		missing("tracing", "match customTags enableIstioTags useRequestIdForTraceSampling disableContextPropagation", "spans have "+
			"fixed attributes; change them in the collector"),
		missing("", "metrics", "scrape Envoy's own metrics, and relabel them in Prometheus"),
	}},
	{meshConfigKind, []Row{
		converted("", "rootNamespace trustDomain trustDomainAliases", "Decide what the objects mean. "+
			"The defaults are `istio-system` and `cluster.local`."),
		converted("", "outboundTrafficPolicy", "`REGISTRY_ONLY` becomes a FederationPolicy that denies egress, "+
			"and an EgressPolicy in each namespace."),
		converted("", "accessLogFile defaultProviders extensionProviders", "The defaults and the providers of the objects above."),
		ignored("", "enablePrometheusMerge enableTracing"),
		ignored("defaultProviders", "metrics"),
		ignored("defaultConfig", "discoveryAddress holdApplicationUntilProxyStarts meshId image concurrency proxyStatsMatcher"),
		{Under: "defaultConfig", Fields: "gatewayTopology", Becomes: "`loadBalancer` in an EdgePolicy.",
			Advice: "it requires a Gateway in the input"},
		missing("defaultConfig.gatewayTopology", "forwardClientCertDetails",
			"a gateway forwards only a certificate that it has verified").unless("UNDEFINED SANITIZE_SET"),
		missing("extensionProviders.envoyExtAuthzHttp", "headersToDownstreamOnDeny", "the client gets all headers of a denial"),
	}},
	{operatorKind, []Row{
		converted("", "meshConfig namespace profile", "The mesh configuration, and the default gateway."),
		converted("components", "ingressGateways", "The labels, annotations, ports, type and source ranges of each gateway, "+
			"over those in `values.gateways`."),
		ignored("", "hub tag revision installPackagePath"),
		ignored("components.NAME", "enabled hub tag"),
		ignored("components.NAME.k8s", "affinity hpaSpec imagePullPolicy nodeSelector podDisruptionBudget priorityClassName "+
			"readinessProbe replicaCount resources securityContext strategy tolerations"),
		ignored("components.NAME.k8s.service", "externalTrafficPolicy"),
		ignored("values.gateways."+defaultGateway, "autoscaleEnabled autoscaleMax autoscaleMin externalTrafficPolicy injectionTemplate resources"),
		ignored("values.global", "hub tag imagePullPolicy imagePullSecrets logging"),
		ignored("values.global.proxy", "resources"),
	}},
}

// otherKindAdvice is for a kind that is not converted.
func otherKindAdvice(kind string) string {
	switch kind {
	case "Sidecar":
		return "each sidecar gets only what it calls; if this object restricts calls, write an EgressPolicy or an AccessPolicy"
	case "WorkloadEntry", "WorkloadGroup":
		return "start the program on its machine with a sidecar, as docs/mesh/machines.md describes"
	case "EnvoyFilter", "WasmPlugin", "TrafficExtension":
		return "Envoy's configuration cannot be extended; for a rate limit or an authorization, write a TrafficPolicy or an EdgePolicy"
	case "ProxyConfig":
		return "set the sidecar's annotations on the pods"
	}
	return "this kind is unknown, or Istio has removed it; check that nothing depends on it"
}

func rowsOf(kind string) []Row {
	for _, k := range allKinds {
		if k.Name == kind {
			return k.Rows
		}
	}
	return nil
}

// findRow returns nil for an unknown field.
func findRow(kind, field string) *Row {
	under, name := "", field
	if i := strings.LastIndex(field, "."); i >= 0 {
		under, name = field[:i], field[i+1:]
	}
	rows := rowsOf(kind)
	for i := range rows {
		if rows[i].Under == under && slices.Contains(strings.Fields(rows[i].Fields), name) {
			return &rows[i]
		}
	}
	if kind == meshConfigKind || kind == operatorKind {
		return &Row{Advice: "check whether your programs depend on this setting"}
	}
	return nil
}

// subfield returns the path of a child as the rows have it. The policies of subsets and ports have the fields of a trafficPolicy,
// and the components of an IstioOperator share theirs.
func subfield(field, key string) string {
	switch path := strings.Trim(field+"."+key, "."); path {
	case "spec":
		return ""
	case "subsets.trafficPolicy", "trafficPolicy.portLevelSettings":
		return "trafficPolicy"
	case "components.base", "components.pilot", "components.cni", "components.ztunnel", "components.ingressGateways":
		return "components.NAME"
	default:
		return path
	}
}
