// Package percentiles compares the latency that real agents get from real Envoys with what a load generator has
// measured, and measures what those reports cost a replica. Run the comparison with "make e2e SUITE=percentiles".
package percentiles
