// Package drillrun runs failover drills. The regions vote on a drill, and the coordinating region starts and
// ends it. Every region watches for reasons to abort it, and records its DNS answers and xDS requests for the report.
//
//	a drill or a schedule ─> drillrun, which asks federation/drill ─> ballots ─> Raft ─> catalog ─> locality ─> clients
//	DNS answers, loadreport ─> Sampler ─> samples ─> Raft ─> federation/drill ─> the report
package drillrun
