// Package verdict is the failure detector for regions, and for clusters that share a region. It decides when one
// is unreachable ("silent"), and when it is reachable again. It uses no I/O, clock or randomness.
//
// Each replica is an observer and decides for itself. Every region sends every other
// region heartbeats, fifteen per second while it misses some. Each of these is evidence that the other
// region is alive, whether this replica or another one in its region sees it:
//
//   - a reply to a heartbeat, however late;
//   - bytes on the replication stream, unless the other region has closed the stream
//     because it cannot hear this one.
//
// A region is silent when there has been no evidence for two seconds, at least 24
// heartbeats were sent, and some other peer still replies. If no peer replies, the
// fault is probably local, and the observer is isolated. A region is reachable again
// when half of the heartbeats were answered for three seconds and its replication
// stream has caught up.
//
// One second without evidence is enough if its endpoints in use have refused a connection meanwhile. Packet loss cannot cause that.
// Only the observer's running time counts, so a pause of its process, by SIGSTOP or lack of CPU, delays the result.
//
// The threshold of 24 comes from this estimate: with 20 % loss in each direction, a
// heartbeat goes unanswered with probability 0.36, and 24 in a row do so about once in
// 10^10 tries. Loss in bursts is the harder case. The tests simulate thirty days of
// each.
package verdict
