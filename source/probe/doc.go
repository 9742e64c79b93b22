// Package probe runs active health checks over HTTP, TCP and the gRPC health protocol.
//
// A [Prober] runs the checks of the endpoints for which a replica is the health owner. It spreads
// many first probes over one interval, adds 10 % jitter, and limits the probes in flight. An
// endpoint never has two probes at once. The pure function [FoldError] applies the thresholds. Each
// health change is reported to a callback at once. Probes start together at the replica's ticks where the
// jitter allows it, and [Options.PerSecond] limits their rate.
//
// An endpoint is healthy under these conditions:
//
//   - http: a GET request returns an expected status, by default 200 to 399, within the
//     timeout. Redirects are not followed, and the body is ignored.
//   - tcp: the port accepts a connection, which the program never sees. If the set has identities, the endpoint must not
//     close it at once, as a proxy does when its program is down.
//   - grpc: grpc.health.v1.Health/Check returns SERVING.
//
// Each type can use TLS. The certificate must then be valid, unless the check skips verification.
//
// A probe that fails for a reason on this machine has no result; see [IsInconclusive]. A probe
// connects only to the endpoint's address, and never uses a proxy or a DNS name.
//
// [Round] makes the probes of a caller that judges many targets together, and a [Proof] says whether their failures count.
//
// The package uses package time, so tests can run under testing/synctest.
package probe
