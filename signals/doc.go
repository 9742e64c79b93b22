// Package signals is the folder of what clients report about their traffic. None of it enters Raft.
//
//	Envoy's histograms ─> envoystats ─┐
//	load reports ─> lrs ──────────────┴─> loadreport ─> top, metrics, health, rollouts, failover on errors, drills
//	Envoy's tap log ─> tap ─> taprelay ─> federator tap
//
// Package cause tells envoystats, lrs and tap why a call failed, or which rule refused it. Those are in telemetry.
//
// This package has the golden signals as plain values: request counts by status class and cause, latency histograms,
// saturation, and the connections and bytes of TCP.
//
// All their values are sums, so those of different clients, periods and regions can be added. Percentiles
// are read from the sum of the histograms, and are never averaged. [Saturation] also has maxima, because each
// client has a circuit breaker of its own.
package signals
