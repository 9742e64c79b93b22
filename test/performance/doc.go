// Package performance measures real agents for docs/reference/measurements.md. Run it with "make bench-report".
//
// The package adds large services files, fine-grained polling, and readings of CPU time and memory
// to test/support/fleet. It needs Linux. Package result records the measurements.
//
// To run one measurement with profiles of the agent:
//
//	FEDERATOR_PERFORMANCE=1 FEDERATOR_PERFORMANCE_PROFILES=/tmp/profiles go test -tags e2e -v -run PerformanceEdit ./test/performance
//
// FEDERATOR_BINARY names a federator to measure instead of one built from the sources.
package performance
