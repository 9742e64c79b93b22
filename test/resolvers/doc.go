// Package resolvers runs the samples of docs/clients with the real resolvers and proxies, and with glibc, musl and Go behind them.
// All of them share one federation, which loses replicas, endpoints and a region. With FULL=1 the outages are long, and
// systemd-resolved joins. With TESTFLAGS=-v the test prints the figures for docs/reference/measurements.md.
package resolvers
