// Package overload limits the CPU of one process, and offers it ten times the work that it can do. Its useful work must stay
// above 80 % of its peak, unless a test says why it cannot, and it must recover within ten seconds.
// The clients need about one free core.
//
// Run it as root on Linux with "make e2e SUITE=overload FULL=1". The tests of sidecars require the CPU controller of cgroup v1,
// because their Envoy must stay in the cgroup v2 that "federator run" gave it.
package overload
