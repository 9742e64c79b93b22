// Package leases tests registered machines against real replicas that are killed, paused and restarted.
// The machines are simulated. The tests wait for real leases to end. Run them with "make e2e SUITE=leases".
package leases
