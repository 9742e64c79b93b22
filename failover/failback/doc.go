// Package failback delays the return of traffic to a locality that has failed, for the services whose policy asks for that.
//
//	reachability, health, breakers ─> observer (leader) ─> the region's record of failures ─┐
//	federator failback ─> Service ─> releases ──────────────────────────────────────────────┴─> catalog (holds) ─> locality
//
// The leader records a failure when it begins, so the hold is in place before the locality recovers. The record is in
// Raft, so a replica that starts later continues the delay. Each replica ends a delay by its own clock.
//
// The package also finds the regions that flap, for check.
package failback
