// Package federation is the folder of the state that replicas share, and of how they agree on it. Package replica connects
// these parts. DESIGN.md has their rules, REPLICATION.md the algorithms, and TRUST.md the threats.
//
//   - One region: state is the Raft state machine, and consensus reads and writes it from any replica. datadir is its directory.
//   - Services: publisher writes what the sources find, and gossip spreads health changes.
//   - Failure detection: gossip decides that a region is unreachable, and reachability then probes its endpoints.
//   - Objects: objectapi writes those of operators, objects copies those of other regions, and lostwrites reports conflicts.
//   - Membership and trust: registry has the regions, and admin removes clusters and moves the leadership. In ca, issuer signs
//     every certificate, and rotator replaces keys.
//   - The replica itself: addresses, clock, rollback and selfcheck notice when its addresses, time, data or CPU cannot be relied on.
//
// A feature plugs into a replica by returning a feature.Feature.
package federation
