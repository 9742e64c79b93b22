// Package rotation rotates every key of a federation of real agents under faults, while a prober
// connects all the time between every ordered pair of replicas and of workloads. Builds with a
// mistake in their rotation must fail the same story. It also has the benchmark of issuing.
package rotation
