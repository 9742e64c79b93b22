// Package drillrun runs failover drills. The regions vote on a drill, and the coordinating region starts and
// ends it. Every region watches for reasons to abort it, and records its DNS answers and xDS requests for the report.
//
//	a drill or a schedule ─> drillrun, which asks failover/drill ─> ballots ─> Raft ─> catalog ─> locality ─> clients
//	loadreport, testrequests ─> calljudge ─> an abort, and the region's result ─> Raft ─> failover/drill ─> the report
//	DNS answers, loadreport ─> Sampler ─> samples ─> Raft ─> failover/drill ─> the report
//
// The [Service] takes the operator's calls, and writes drills, gates and schedules to the region's Raft
// state. The [Runner] on each leader reads them from the catalog, and acts. A [Snapshot] shows them in check and status.
package drillrun
