// Package failover is the folder of the features that move traffic on purpose, or predict where it would go. The failover that
// follows a failure needs none of them: federation detects the failure, and locality chooses the endpoints.
//
//   - Rehearse: drill has the plans and rules of drills, and drillrun runs them.
//   - Move: evacuation empties a place, and failback delays the return to it. rollout has rollouts and failover on errors.
//     outside tells a team's own DNS provider which regions should take its users.
//   - Predict: whatif says what the loss of a place would do, from the calls that demand measures. connprobe tries real connections.
//
// Drills and rollouts share alarms, which abort them, and reportpage, the frame of their HTML reports.
package failover
