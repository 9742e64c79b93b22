// Package loadreport keeps the load reports and the golden signals of xDS clients, in bounded memory.
//
// Each replica adds the reports of its own clients to its [Store], and copies those that the other
// replicas of the region received. Every replica can therefore answer for the whole region from
// memory, with [Store.Read] and [Store.History]. A report holds only the requests since the
// previous one, so a client that changes replica is never counted twice. Other regions receive
// only a [Summary], which names no callers.
//
// The golden signals of Envoys take the same way, and are read with [Store.ReadGolden]. Such an Envoy
// still sends load reports, which count each retry. Those are marked as [Counts.Covered], and
// [Rates] leave them out, so that no request counts twice.
//
// Saturation, which is what clients have in progress, takes the same way too (saturationstore.go). All three are time
// series in a table (table.go), which limits their memory. They differ only in the format of their counts.
//
// Any workload can send reports. Decisions must therefore use [EqualWeight], and never plain sums.
// Silence is not success: requests that reach no endpoint are missing from the reports.
package loadreport
