// Package arrivals says which traffic really reaches a place, and from whom.
//
//	machine/callers ─> machine/leases ─┐
//	xDS clients ─> signals/loadreport ─┼─> Service ─> View ─> failover/ledger, top, check, the call graph
//	Prometheus ─> failover/demand ─────┘
//
// A cluster's health owner has the reports of its machines, and a region's leader has the results of its load queries. Replicas
// exchange these only when they are asked. What nothing has measured is unknown, and never zero.
package arrivals
