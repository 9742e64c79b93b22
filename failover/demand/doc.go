// Package demand measures how often the clients in each zone call the services that declare a capacity, and gives every
// replica's catalog the same result. Package locality divides that demand among the capacities.
//
//	load reports ─> meter ───────┬─> filter ─> publication ──> table ─> catalog.Service.Demand ─> Gaps
//	Prometheus ───> estimate ────┘             ^
//	lookups ───────────────────────────────────┘
//
// Each replica has a meter, and copies the publication of each region into its table. The rest runs on the leader.
//
// Demand is what clients send, wherever it goes. Moving traffic therefore does not change it, and there is no feedback
// loop. Retries do raise it while servers refuse requests. That spreads the traffic further, which ends the retries;
// filter.go keeps that from becoming a cycle. A query sees the served load instead, which estimate.go converts.
//
// Demand is not stored in Raft, where it would crowd the audit log. Replicas poll each leader once a second, and get only what
// has changed. Nothing is measured or sent while no policy declares a capacity.
//
// Any workload can report too much. That spreads traffic, and overloads nothing; see locality/divide.go.
package demand
