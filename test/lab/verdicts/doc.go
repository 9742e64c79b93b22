// Package verdicts measures the detection of failed regions with real agents. It runs
// three regions of three agents on a network that drops or delays packets, and
// periodically makes a region fail and recover.
//
// Every status change is read from the agents' logs, so that even a brief one is
// noticed. A report that no outage explains is a false alarm; see [False]. For
// comparison, plain memberlist runs in the same regions, with its LAN and its WAN
// defaults.
//
// "make verdicts" runs the long form and writes the table in docs/reference/measurements.md;
// [Length] returns its duration. The release check also has a short run, with negative controls.
package verdicts
