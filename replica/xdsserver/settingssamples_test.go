package xdsserver

// These tables let [TestEverySettingHasAnEffect] write valid documents. Their keys are TYPE or TYPE.FIELD.

// samples has two values for each field that is not a boolean.
var samples = map[string]string{
	"ParentReference.group": `["", example.org]`, "ParentReference.kind": `[Service, Gateway]`, "ParentReference.namespace": `["n", other]`,
	"ParentReference.name": `[s00000, s00001]`, "ParentReference.sectionName": `[http, other]`, "ParentReference.port": `[80, 81]`,
	"CommonRouteSpec.useDefaultGateways": `[None, All]`, "HTTPRouteSpec.hostnames": `[[a.org], [b.org]]`, "GRPCRouteSpec.hostnames": `[[a.org], [b.org]]`,
	"HTTPRouteRule.name": `[first, other]`, "GRPCRouteRule.name": `[first, other]`,

	"HTTPPathMatch.type": `[Exact, PathPrefix]`, "HTTPPathMatch.value": `[/a, /b]`, "HTTPRouteMatch.method": `[GET, POST]`,
	"HTTPHeaderMatch.type": `[Exact, RegularExpression]`, "HTTPHeaderMatch.name": `[a, b]`, "HTTPHeaderMatch.value": `[a, b]`,
	"HTTPQueryParamMatch.type": `[Exact, RegularExpression]`, "HTTPQueryParamMatch.name": `[a, b]`, "HTTPQueryParamMatch.value": `[a, b]`,
	"GRPCMethodMatch.type": `[Exact, RegularExpression]`, "GRPCMethodMatch.service": `[a.A, a.B]`, "GRPCMethodMatch.method": `[A, B]`,
	"GRPCHeaderMatch.type": `[Exact, RegularExpression]`, "GRPCHeaderMatch.name": `[a, b]`, "GRPCHeaderMatch.value": `[a, b]`,

	"BackendObjectReference.group": `["", example.org]`, "BackendObjectReference.kind": `[Service, Pod]`, "BackendObjectReference.port": `[80, 81]`,
	"BackendObjectReference.name": `[s00001, s00003]`, "BackendObjectReference.namespace": `["n", other]`, "BackendRef.weight": `[0, 3]`,

	"HTTPRouteFilter.type": `[RequestHeaderModifier, Other]`, "GRPCRouteFilter.type": `[RequestHeaderModifier, Other]`,
	"HTTPHeader.name": `[a, b]`, "HTTPHeader.value": `[a, b]`, "HTTPHeaderFilter.remove": `[[a], [b]]`,
	"HTTPRequestMirrorFilter.percent": `[10, 20]`, "Fraction.numerator": `[1, 2]`, "Fraction.denominator": `[10, 20]`,
	"HTTPRequestRedirectFilter.scheme": `[http, https]`, "HTTPRequestRedirectFilter.hostname": `[a.org, b.org]`,
	"HTTPRequestRedirectFilter.port": `[81, 82]`, "HTTPRequestRedirectFilter.statusCode": `[301, 307]`, "HTTPURLRewriteFilter.hostname": `[a.org, b.org]`,
	"HTTPPathModifier.type": `[ReplaceFullPath, Other]`, "HTTPPathModifier.replaceFullPath": `[/a, /b]`, "HTTPPathModifier.replacePrefixMatch": `[/c, /d]`,
	"HTTPCORSFilter.allowOrigins": `[["*"], ["https://a.org"]]`, "HTTPCORSFilter.allowMethods": `[[GET], [PUT]]`, "HTTPCORSFilter.maxAge": `[1, 2]`,
	"HTTPCORSFilter.allowHeaders": `[[a], [b]]`, "HTTPCORSFilter.exposeHeaders": `[[a], [b]]`,
	"HTTPExternalAuthFilter.protocol": `[HTTP, GRPC]`, "GRPCAuthConfig.allowedHeaders": `[[a], [b]]`, "ForwardBodyConfig.maxSize": `[1, 2]`,
	"HTTPAuthConfig.path": `[/a, /b]`, "HTTPAuthConfig.allowedHeaders": `[[a], [b]]`, "HTTPAuthConfig.allowedResponseHeaders": `[[a], [b]]`,
	"LocalObjectReference.group": `[a, b]`, "LocalObjectReference.kind": `[A, B]`, "LocalObjectReference.name": `[a, b]`,

	"HTTPRouteTimeouts.request": `[5s, 6s]`, "HTTPRouteTimeouts.backendRequest": `[1s, 2s]`,
	"HTTPRouteRetry.codes": `[[502], [503]]`, "HTTPRouteRetry.attempts": `[1, 3]`, "HTTPRouteRetry.backoff": `[10ms, 20ms]`,
	"SessionPersistence.absoluteTimeout": `[1s, 2s]`, "SessionPersistence.idleTimeout": `[1s, 2s]`,
	"SessionPersistence.type": `[Cookie, Header]`, "CookieConfig.lifetimeType": `[Session, Permanent]`,
	"CookieConfig.name": `[a, b]`, "CookieConfig.path": `[/a, /b]`, "HeaderConfig.name": `[a, b]`,

	"ReferenceGrantFrom.group": `[gateway.networking.k8s.io, example.org]`, "ReferenceGrantFrom.kind": `[HTTPRoute, GRPCRoute]`,
	"ReferenceGrantFrom.namespace": `["n", b]`, "ReferenceGrantTo.group": `["", example.org]`, "ReferenceGrantTo.kind": `[Service, Secret]`,
	"ReferenceGrantTo.name": `[web, b]`,

	"TargetRef.group": `["", example.org]`, "TargetRef.kind": `[Service, Pod]`, "TargetRef.name": `[s00000, missing]`, "TargetRef.sectionName": `[first, other]`,
	"LoadBalancer.type": `[RoundRobin, LeastRequest]`, "ConsistentHash.header": `[a, b]`, "SlowStart.window": `[10s, 20s]`,
	"Cookie.name": `[a, b]`, "Cookie.ttl": `[10s, 20s]`, "Cookie.path": `[/a, /b]`,
	"OutlierDetection.consecutive5xxErrors": `[2, 3]`, "OutlierDetection.failurePercentage": `[20, 30]`, "OutlierDetection.minRequests": `[20, 30]`,
	"OutlierDetection.interval": `[1s, 2s]`, "OutlierDetection.baseEjectionTime": `[1s, 2s]`, "OutlierDetection.maxEjectionPercent": `[20, 30]`,
	"CircuitBreaker.maxConnections": `[1, 2]`, "CircuitBreaker.maxPendingRequests": `[1, 2]`, "CircuitBreaker.maxRequests": `[1, 2]`,
	"CircuitBreaker.maxRequestsPerConnection": `[1, 2]`, "FixedResponse.when": `[Always, Unavailable]`, "FixedResponse.status": `[200, 503]`,
	"FixedResponse.body": `[a, b]`, "FixedHeader.name": `[a, b]`, "FixedHeader.value": `[a, b]`,
	"Retry.attempts": `[1, 3]`, "Retry.codes": `[[502], [503]]`, "Retry.grpcCodes": `[[INTERNAL], [UNAVAILABLE]]`, "Retry.backoff": `[10ms, 20ms]`,
	"Retry.maxBackoff": `[1s, 2s]`, "RetryBudget.percent": `[10, 20]`, "RetryBudget.minConcurrency": `[1, 2]`,
	"Timeouts.request": `[5s, 6s]`, "Timeouts.backendRequest": `[1s, 2s]`,
	"Fault.expiresAt": `["1999-01-01T00:00:00Z", "2000-01-01T12:00:00Z"]`, "Fault.duration": `[1s, 1h]`,
	"FaultDelay.fixedDelay": `[1s, 2s]`, "FaultDelay.percentage": `[10, 20]`,
	"FaultAbort.httpStatus": `[500, 503]`, "FaultAbort.grpcStatus": `[INTERNAL, UNAVAILABLE]`, "FaultAbort.percentage": `[10, 20]`,
	"RateLimit.requests": `[1, 2]`, "RateLimit.unit": `[Second, Hour]`, "RateLimit.burst": `[5, 6]`, "RateLimit.caller": `[a/a, a/b]`,
	"RateLimit.scope": `[Envoy, Region]`, "RateLimitHeader.name": `[a, b]`, "RateLimitHeader.value": `[a, b]`,
	"Objective.maxErrorPercent": `[2, 3]`, "Objective.maxLatency": `[1s, 2s]`, "Objective.errorStatuses": `[[403], [429]]`,
	"ErrorFailover.errorPercent": `[20, 30]`, "ErrorFailover.minRequests": `[30, 40]`, "ErrorFailover.window": `[10s, 20s]`,
	"ErrorFailover.pause": `[10s, 20s]`, "ErrorFailover.maxPause": `[1m, 2m]`, "ErrorFailover.trialPercent": `[20, 30]`,

	"ServiceRef.group": `["", example.org]`, "ServiceRef.kind": `[Service, Pod]`, "ServiceRef.name": `[s00000, missing]`,
	"Tracing.samplingPercentage": `[10, 20]`, "Collector.service": `["s00001.n:80", "s00002.n:80"]`, "Collector.address": `["a.org:1", "b.org:1"]`,

	"Rule.name": `[a, b]`, "Rule.callers": `[[a/a], [a/b]]`, "Rule.exceptCallers": `[[a/a], [a/b]]`, "Rule.ports": `[[80], [81]]`,
	"Rule.methods": `[[GET], [POST]]`, "Rule.paths": `[[/a], [/b]]`, "Rule.grpcMethods": `[[a.A/A], [a.A/B]]`,
	"PathParsing.percentEncoding": `[DecodeSegments, DecodePath]`, "PathParsing.semicolons": `[Literal, Parameters]`,
	"Reach.regions": `[[r], [east]]`, "Reach.exceptNamespaces": `[["n"], [other]]`, "MTLS.mode": `[Strict, Permissive]`,
	"Exemption.service": `[s00000, s00001]`, "Exemption.ports": `[[80], [81]]`,
	"MTLS.ports": `[["80"], ["443"]]`, "MTLS.redirect": `[{}, {"80": "443"}]`, "MTLS.callers": `[[a/a], [a/b]]`,

	"Policy.regionOrder": `[[east, west], [west, east]]`, "Policy.regionOrderFrom": `[[{from: r, order: [east]}], [{from: r, order: [west]}]]`,
	"Policy.weights":                 `[[{place: r, weight: 1}, {place: east, weight: 1}], [{place: r, weight: 1}, {place: east, weight: 2}]]`,
	"Policy.fixedOrder":              `[false, true]`,
	"Policy.failoverRegions":         `[[r, east], [r, west]]`,
	"Policy.overprovisioningPercent": `[100, 200]`, "Policy.panicThresholdPercent": `[0, 100]`, "Policy.ramp": `[0s, 10m]`,
	"Policy.regionGroups": `[[[east, west]], [[east, other]]]`, "Policy.spreadWithin": `[1ms, 100ms]`,
	"Capacity.requestsPerEndpoint": `[10, 1000]`, "Failback.after": `[1m, 2m]`,
	"OutsideTraffic.regions": `[[r, east], [r, west]]`, "OutsideTraffic.providerDelay": `[1m, 2m]`,
	"LoadQuery.prometheus": `[a, b]`, "LoadQuery.query": `[a, b]`,
	"Policy.ignoreCallers": `[[10.0.0.0/24], [10.0.1.0/24]]`,
	"TestRequest.port":     `[80, 81]`, "TestRequest.path": `[/a, /b]`, "TestRequest.contains": `[a, b]`, "TestRequest.timeout": `[1s, 2s]`,
	"Capacity.unreportedDemand": `[[{from: r, requestsPerSecond: 1}], [{from: r, requestsPerSecond: 1000}]]`,
	"Safety.minRegions":         `[1, 3]`, "Safety.minEndpointsPercent": `[1, 99]`, "Safety.gates": `[[a], [b]]`,
}

// shapes has the fields that a struct requires.
var shapes = map[string]string{
	"HTTPPathMatch": `{value: /a}`, "GRPCMethodMatch": `{service: a.A}`, "HTTPHeaderMatch": `{name: a, value: a.b}`,
	"HTTPQueryParamMatch": `{name: a, value: a.b}`, "GRPCHeaderMatch": `{name: a, value: a.b}`, "HTTPHeader": `{name: a, value: a}`,
	"HTTPBackendRef": `{name: s00001}`, "GRPCBackendRef": `{name: s00001}`, "BackendObjectReference": `{name: s00002}`,
	"HTTPRequestMirrorFilter": `{backendRef: {name: s00002}}`, "Fraction": `{numerator: 1}`,
	"HTTPPathModifier": `{type: ReplaceFullPath, replaceFullPath: /a}`, "LocalObjectReference": `{group: a, kind: A, name: a}`,
	"HTTPExternalAuthFilter": `{protocol: HTTP, backendRef: {name: s00002}}`,

	"Cookie": `{name: a, ttl: 1s}`, "OutlierDetection": `{failurePercentage: 50}`, "RetryBudget": `{percent: 10}`, "Fault": `{duration: 1h}`,
	"FaultDelay": `{fixedDelay: 1s, percentage: 1}`, "FaultAbort": `{httpStatus: 500, percentage: 1}`,
	"FixedResponse": `{status: 503}`, "FixedHeader": `{name: a, value: a}`,
	"RateLimit": `{requests: 1, unit: Second}`, "RateLimitHeader": `{name: a}`,
	"Capacity": `{requestsPerEndpoint: 10, unreportedDemand: [{from: r, requestsPerSecond: 100}]}`, "Failback": `{after: 1m}`,
	"LoadQuery": `{prometheus: a, query: a}`, "TestRequest": `{port: 80, path: /a}`,
	"ServiceRef": `{kind: Service, name: s00000}`, "Tracing": `{collector: {address: "a.org:1"}}`,
	"TargetRef": `{kind: Service, name: s00000}`, "Rule": `{callers: [a/*]}`,
}

// neighbors has the other fields of its struct that a field requires, and null for those that it excludes.
var neighbors = map[string]string{
	"HTTPRouteFilter.type": `{requestHeaderModifier: {remove: [a]}}`, "GRPCRouteFilter.type": `{requestHeaderModifier: {remove: [a]}}`,
	"HTTPRouteFilter.requestHeaderModifier": `{type: RequestHeaderModifier}`, "GRPCRouteFilter.requestHeaderModifier": `{type: RequestHeaderModifier}`,
	"HTTPRouteFilter.responseHeaderModifier": `{type: ResponseHeaderModifier}`, "GRPCRouteFilter.responseHeaderModifier": `{type: ResponseHeaderModifier}`,
	"HTTPRouteFilter.requestMirror": `{type: RequestMirror}`, "GRPCRouteFilter.requestMirror": `{type: RequestMirror}`,
	"HTTPRouteFilter.extensionRef": `{type: ExtensionRef}`, "GRPCRouteFilter.extensionRef": `{type: ExtensionRef}`,
	"HTTPRouteFilter.requestRedirect": `{type: RequestRedirect}`, "HTTPRouteFilter.urlRewrite": `{type: URLRewrite}`,
	"HTTPRouteFilter.cors": `{type: CORS}`, "HTTPRouteFilter.externalAuth": `{type: ExternalAuth}`,
	"HTTPPathModifier.replacePrefixMatch": `{type: ReplacePrefixMatch, replaceFullPath: null}`,

	"Fault.expiresAt": `{duration: null, abort: {httpStatus: 500, percentage: 1}}`, "Fault.duration": `{abort: {httpStatus: 500, percentage: 1}}`,
	"RateLimit.failClosed":  `{scope: Region}`,
	"FaultAbort.grpcStatus": `{httpStatus: null}`, "Collector.service": `{address: null}`, "MTLS.redirect": `{ports: ["443"]}`,
	"Policy.panicThresholdPercent": `{overprovisioningPercent: 100}`, "Policy.weights": `{panicThresholdPercent: 0}`,
	"Policy.regionGroups": `{regionOrder: null}`, "Policy.spreadWithin": `{regionOrder: null}`,
}
