// Package changes tests that one "federator apply" is one change for every client, in every region, and that DNS
// follows the changes throughout the life of a replica.
//
// Run it with "make e2e SUITE=changes". FULL=1 plays more pairs of configurations and more faults, and FEDERATOR_SEED plays
// other pairs.
package changes
