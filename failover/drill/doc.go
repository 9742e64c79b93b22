// Package drill plans failover drills, checks their safety rules, and reports their results.
//
// [MakePlan] and [Check] are pure functions of a [World] and a drill. The same rules block the start
// of an unsafe drill, abort a running drill when a real failure occurs, and appear in the plan.
// Package locality computes where traffic would go, so a plan always matches the real answers.
//
// [MakeReport] turns a [Story] (a drill, the regions' votes, and samples of their answers) into a
// [Report], which can be written as text, as JSON or as a self-contained HTML page.
//
// The package does no I/O and reads no clock.
package drill
