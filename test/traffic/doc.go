// Package traffic tests routes, traffic policies, access policies, load reports and rollouts from
// outside, with real replicas, the real command line, grpc-go and Envoy.
//
// All tests share one federation of the regions west, east and south. Each region has one replica,
// in the cluster REGION-1. A test calls newScenario, which gives it a namespace of its own and
// runs it in parallel with the others. Run it with "make e2e SUITE=traffic". FULL=1 adds all rows of
// TestFailingVersions, and measures the time of failover on errors.
package traffic
