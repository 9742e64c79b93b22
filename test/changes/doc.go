// Package changes tests that one "federator apply" is one change for every client, in every region.
//
// Run it with "make e2e SUITE=changes". FULL=1 plays more pairs of configurations, and FEDERATOR_SEED plays other ones.
package changes
