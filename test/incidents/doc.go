// Package incidents tests that every outage is named, and that a healthy system is quiet.
//
// Each row of the table of incidents breaks one thing in a running world, while a client records what it gets. The
// rows come from what goes wrong in production, and not from the list of problems. For each of them:
//
//   - check names the service, the cause and a next step within 30 seconds of the first failure;
//   - in a chain of three services, check lists the last one first, and all views name the one of its three endpoints that fails;
//   - an alert of deploy/monitoring fires in a real Prometheus, whose durations are shortened;
//   - top, its statuses, tap, the page and the metrics agree with the client on the failures;
//   - the problems and the alerts clear after the repair.
//
// In the table of callers' faults the servers are healthy. Each broken call must be counted once, on the side that caused it, and
// no view may say anything false. FEDERATOR_SEED draws other names, ports, deadlines and servers.
//
// A second federation has only machines and plain clients. Its rows break each step of a client's path and of a server's, and
// check or check --probe must name the cause. It has calm rows too.
//
// In the calm situations of the second table, nothing may be reported. Without FULL=1, only the rows of the sample run.
// Run all as root on Linux with "make e2e SUITE=incidents FULL=1".
package incidents
