// Package policycheck is the part of "federator check" that reports export rules, resolution policies, routes and
// the policies of traffic and access that do not take effect as they were written.
//
// The catalog decides what takes effect, and gives each object a status. A [Snapshot] copies those statuses, and its
// pure functions word them as problems. "federator apply" warns of unknown names with the same functions.
//
// [Ports] compares what package serverport says of each port with the region's running servers and recent callers. Its
// TLS handshakes with a sample of the endpoints are the only I/O of this package.
package policycheck
