package performance

import (
	"syscall"
	"time"
)

// pause is time.Sleep without its resolution of one millisecond. A signal may end it early.
func pause(d time.Duration) {
	length := syscall.NsecToTimespec(d.Nanoseconds())
	_ = syscall.Nanosleep(&length, nil)
}
