// Package primary decides which region gets the traffic of a service with one writer. It never touches the database.
//
//	health checks ─> leader of the region that takes writes ─┐
//	federator promote ─> Service ────────────────────────────┴─> the service's record ─> catalog (roles) ─> locality
//
// The record is an ordinary replicated object, and its generation is the term. Regions that can talk therefore agree on it, and
// the highest term wins after a partition. Each write is conditional on the version that it was decided on.
//
// A region names only itself, because it alone has its servers' checks at first hand. A server that passes its check may be a promoted
// standby, or an old primary that has come back with old data, and the check cannot tell them apart. So a region succeeds the primary
// by itself only if it has been its standby: it had a running server that took no writes while the primary did. Every other change needs
// an operator.
package primary
