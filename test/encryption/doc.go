// Package encryption checks that what must be encrypted never crosses a link in plaintext, and that a strict port never
// answers plaintext. It captures every link of a world while programs, replicas and firewalls change. It needs root.
//
// Run it with "make e2e SUITE=encryption". FULL=1 adds replicas that stop and leases that end, and FEDERATOR_SEED plays the
// events in another order.
package encryption
