// Package canary defines what is stored about rollouts, and derives their state. All functions are pure.
//
// A rollout has no coordinator. One region writes the [Rollout], which never changes. Each region
// then writes its own [Ballot], and every replica computes the [View] from the ballots that it has.
// When a rollout has finished, each region records the result in an [Active].
//
// The package is below the catalog, which turns rollouts into traffic splits. The decisions that
// produce ballots are in failover/rollout.
package canary
