// Package rawio reads and writes sockets with system calls that bypass the Go scheduler, which is safe because they never block.
//
// An ordinary system call wakes the runtime's monitor thread after each idle moment, and that thread then looks at the process every
// 20 µs. This costs more than a heartbeat does. And if a CPU limit stops the process during the call, the goroutine loses its processor
// and has to wait behind all other work. Only Linux gets such calls.
package rawio
