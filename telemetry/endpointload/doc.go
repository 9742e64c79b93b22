// Package endpointload counts the requests to each endpoint of a service.
//
//	Envoy's load reports ─> lrs ─> Counter ─> Service, which asks the other replicas ─> top --by endpoint, the web page, outlier
//
// Envoy keeps these counts anyway, and adds them to its load reports if the replica asks for that. The replica asks only the
// Envoys that call a watched service. A service is watched for a minute after a report had an error for it, or somebody wanted
// its counts. This changes no listener, and needs nothing from the server. Proxyless gRPC clients have no such counts.
package endpointload
