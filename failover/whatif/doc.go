// Package whatif says what the loss of regions, zones or clusters would do now: where the traffic would go, how full
// the remaining endpoints would be, and which services would break.
//
//	catalog, demand, callgraph ─> Analyze ─> federator what-if, the web page, check, a gauge, the plans of drills
//
// It marks the lost endpoints as unhealthy in a copy of each service, and lets package locality resolve that copy. The analysis
// therefore agrees with what clients would be told. Only service.go and voters.go do I/O.
package whatif
