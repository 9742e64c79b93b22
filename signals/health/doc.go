// Package health decides how healthy the federation and each of its parts are. The web page, "federator status"
// and "federator check" all show its [Result], and none of them derives a level of its own.
//
// [Evaluate] is a pure function of two inputs. An [Examination] has the problems that check found, and the
// measured traffic. It is expensive, and may wait for other replicas. The catalog has the reachability of regions
// and the health of endpoints. It is cheap to read, so a failure shows before the next examination.
//
// A [Monitor] shares one result among all callers. While nobody asks, it runs the checks at a slow pace, for its
// metrics and its history of problems, and faster during an outage.
package health
