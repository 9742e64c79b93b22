// Package loadreport keeps the request counts that xDS clients report, in bounded memory.
//
// Each replica adds the reports of its own clients to its [Store], and copies those that the other
// replicas of the region received. Every replica can therefore answer for the whole region from
// memory, with [Store.Read] and [Store.History]. A report holds only the requests since the
// previous one, so a client that changes replica is never counted twice. Other regions receive
// only a [Summary], which names no callers.
//
// Any workload can send reports. Decisions must therefore use [EqualWeight], and never plain sums.
// Silence is not success: requests that reach no endpoint are missing from the reports.
package loadreport
