// Package whatif says what the loss of a region, a zone or a cluster would do now: where the traffic would go, how full
// the remaining endpoints would be, and which services would break.
//
//	catalog, demand, callgraph ─> Analyze ─> federator what-if, the web page, check, a gauge, the plans of drills
//
// It removes the lost endpoints from a copy of each service, and lets package locality resolve that copy. The analysis
// therefore always agrees with what clients would be told. Only service.go does I/O.
package whatif
