// Package rawio reads and writes sockets with system calls that bypass the Go scheduler, which is safe because they never block.
//
// An ordinary system call wakes the runtime's monitor thread after each idle moment, and that thread then looks at the process every
// 20 µs. This costs more than a heartbeat does. And if a CPU limit stops the process during the call, the goroutine loses its processor
// and has to wait behind all other work.
//
// Only Linux gets such calls, and not under the race detector. That learns from the ordinary calls that a write precedes the read of
// its bytes, and would otherwise report races between a client and a server in one process.
package rawio
