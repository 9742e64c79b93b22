// Package lrs is the load reporting service. It validates the request counts of clients, and decides how often
// each client reports them. It also follows their open requests, and decides when a server hangs (waits.go).
//
// The counts have these gaps:
//
//   - Envoy does not report abandoned requests, so unanswered.go derives them. That is not possible for a port that the same
//     Envoy also has as --forward, except during a split. It misses requests that are abandoned while Envoy is still connecting,
//     and some in the seconds after a change of the endpoints.
//   - Envoy omits the first second of a new service and of a new split, and counts a response when its headers arrive.
//   - grpc-go counts a failed call as a success if the server ends it before the client has sent its request.
//   - grpc-go loses one report when its interval changes, so the change to the slower one waits for a report without errors.
//   - What a client has collected during more than 10 seconds without a replica is discarded.
package lrs
