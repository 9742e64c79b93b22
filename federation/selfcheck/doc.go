// Package selfcheck finds the faults of a replica's own process and network path that look like failures of others.
//
//   - [PauseFeature] reports when the process does not run, because it gets no CPU, is stopped, or waits for swapped memory. Its
//     peers then miss heartbeats and time out.
//   - [CallQueue] queues and refuses the calls that the replica has no CPU for, and [Overload] reports a replica that drops work.
//   - [LargePacketDetector] finds a path to another replica that drops large packets without an ICMP message, as a tunnel with a
//     smaller MTU often does. Heartbeats and the opening of a TCP connection pass there, but no TLS handshake completes.
package selfcheck
