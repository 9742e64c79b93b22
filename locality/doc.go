// Package locality decides where the clients of a service are sent: to which regions and zones, in which order, and with what share
// of the traffic. docs/reference/failover.md has the rules for users, and DESIGN.md the algorithms.
//
// [Resolve] is a pure function of one service, the conditions of the federation and the client's locality. It has four steps:
//
//  1. Gather. Count the endpoints of all clusters by region and zone (plan.go).
//  2. Choose. Leave out what the client may not use or cannot reach (choose.go, network.go). Then apply the exclusions of
//     evacuations, breakers, holds and drills (causes.go), all by the same rules (exclusion.go).
//  3. Rank. Order the rest into priorities (rank.go).
//  4. Load. Divide the traffic as Envoy does (load.go, panic.go), and move what exceeds a capacity (capacity.go, divide.go).
//
// Partial exclusions (bands.go) and the versions of a split (split.go, mix.go) take these steps several times, and merge the results.
//
// Shares are parts per million ([Unit]), and add up to exactly one Unit, or to zero if no endpoint can serve. The arithmetic uses
// integers, so that every replica gets the same numbers.
//
// [Safety] evaluates only the exclusions. [SparseRamps] returns traffic gradually to recovered localities. [Loads] adds up what all
// clients send. [Apportion] picks a few addresses that represent the shares, and [Explain] describes a resolution in words.
package locality
