// Package cause says why a request or a connection failed, and which rule refused it. The golden signals and "federator tap"
// both use it, so they agree.
//
// Only the caller's Envoy counts a request. If the server's Envoy answers in place of its program, it names the cause in a
// header, which the caller's Envoy removes. A refused connection has no header, and Envoy enforces all policies as one compiled
// table. So the replica looks up in the current policies what they say about the caller.
package cause
