package program

import (
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// wasSIGPIPEIgnored reports whether this process has inherited an ignored SIGPIPE, as each service of systemd does.
//
// Go replaces that setting before main begins, and no function returns it. But Go still honours it on a thread that runs no
// goroutine, of which there is always one. So each thread gets a SIGPIPE and then a marker, and one of them delivers only the marker.
func wasSIGPIPEIgnored() bool {
	received := make(chan os.Signal, 2)
	signal.Notify(received, syscall.SIGPIPE, lastSignal)
	defer signal.Stop(received)
	threads, _ := os.ReadDir("/proc/self/task") // without it, the answer is the usual one
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		if unix.Tgkill(os.Getpid(), id, syscall.SIGPIPE) != nil || unix.Tgkill(os.Getpid(), id, lastSignal) != nil {
			continue // it has ended
		}
		for _, want := range []os.Signal{syscall.SIGPIPE, lastSignal} {
			select {
			case s := <-received:
				if s != want {
					return true
				}
			case <-time.After(time.Second): // the marker is blocked
				return false
			}
		}
	}
	return false
}

// relayHandler is the address of a signal handler in assembly, which writes the signal's number to the file relayFile.
// It is zero on an architecture without one.
var (
	relayHandler uintptr
	//lint:ignore U1000 only the assembly reads it
	relayFile uintptr
)

// relayReserved sends the signals to a channel that package os/signal does not deliver: SIGPROF, and SIGRTMIN, which would kill this
// process. Both are ignored after stop is called.
func relayReserved(to chan<- os.Signal) (stop func()) {
	const sigRTMIN, ignore = syscall.Signal(34), 1
	r, w, err := os.Pipe()
	if relayHandler == 0 || err != nil {
		return func() {}
	}
	install := func(handler uintptr) {
		var action [4]uint64 // a struct sigaction, with the flags and the mask that Go uses; the handler comes first
		_, _, _ = unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(syscall.SIGUSR1), 0, uintptr(unsafe.Pointer(&action)), 8, 0, 0)
		action[0] = uint64(handler)
		for _, s := range []syscall.Signal{sigRTMIN, syscall.SIGPROF} { // it fails only for invalid arguments
			_, _, _ = unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(s), uintptr(unsafe.Pointer(&action)), 0, 8, 0, 0)
		}
	}
	relayFile = w.Fd()
	install(relayHandler)
	var reading sync.WaitGroup
	reading.Go(func() {
		number := make([]byte, 1)
		for _, err := r.Read(number); err == nil; _, err = r.Read(number) {
			select {
			case to <- syscall.Signal(number[0]):
			default: // as package os/signal does
			}
		}
	})
	return func() {
		install(ignore)
		_ = w.Close()
		reading.Wait()
		_ = r.Close()
	}
}
