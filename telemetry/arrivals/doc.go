// Package arrivals says which traffic really reaches a place, for clients that report none themselves.
//
//	machine/callers ─> machine/leases ─┐
//	Prometheus ─> failover/demand ─────┴─> Service ─> View ─> drills, evacuate, top, check, the call graph, the page
//
// A cluster's health owner has the reports of its machines, and a region's leader has the results of its load queries. Replicas
// exchange both only when they are asked. What nothing has measured is unknown, and never zero.
package arrivals
