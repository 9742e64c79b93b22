// Package rollout makes the decisions of rollouts, as pure functions.
//
// [Check] says whether a rollout can start. [Judge] weighs the evidence of a step. [Decide] returns
// a region's next ballot, and [Command] applies an operator's command to it. Package rolloutrun
// gathers their inputs and stores their results.
package rollout
