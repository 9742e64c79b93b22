// Package rollout is the folder of the features that move traffic by its results: rollouts, and failover on errors.
//
//	loadreport ─┬─> rolloutrun, which asks rollout ─> ballots (canary) ─┬─> Raft ─> catalog ─> locality ─> clients
//	            └─> errorfailover ─> breakers ──────────────────────────┘
//
// Only decisions enter Raft, and they weigh all identities equally. A region never casts its final vote on a rollout
// after an abort, and never aborts alone after that vote.
//
// This package makes the decisions of rollouts, as pure functions.
//
// [Check] says whether a rollout can start. [Judge] weighs the evidence of a step. [Decide] returns
// a region's next ballot, and [Command] applies an operator's command to it. Package rolloutrun
// gathers their inputs and stores their results.
//
// A step is judged four times a second. Each caller has its own limit of latency for each region of
// endpoints. The last step has only the percentiles of earlier requests to compare with, which is
// why it ignores a larger difference.
package rollout
