// Package rollout makes the decisions of rollouts, as pure functions.
//
// [Check] says whether a rollout can start. [Judge] weighs the evidence of a step. [Decide] returns
// a region's next ballot, and [Command] applies an operator's command to it. Package rolloutrun
// gathers their inputs and stores their results.
//
// A step is judged four times a second. Each caller has its own limit of latency for each region of
// endpoints. The last step has only the percentiles of earlier requests to compare with, which is
// why it ignores a larger difference.
package rollout
