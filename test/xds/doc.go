// Package xds tries xDS from outside, with grpc-go's own client and server and the real Envoy:
// on a federation of agents (federation_test.go), and on one server whose catalog the tests
// write.
//
// Run it with "make e2e SUITE=xds". FULL=1 adds the tests that wait for real timeouts, which need root and iptables, and
// those with gRPC for Java, Python and Node, which need Maven, pip and npm.
package xds
