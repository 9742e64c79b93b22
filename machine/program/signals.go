package program

import (
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
)

const lastSignal = syscall.Signal(64)

// IsStop reports whether a signal asks every program to stop.
func IsStop(s os.Signal) bool { return s == syscall.SIGTERM || s == syscall.SIGINT }

// Signals receives the signals that are meant for the program.
type Signals struct {
	C chan os.Signal
	// ignored are those that this process was told to ignore, as by nohup or systemd. They are passed on too, because the
	// program may handle them all the same.
	ignored   []os.Signal
	stopRelay func()
}

// NewSignals receives all signals that can be caught, apart from those that this process causes itself.
func NewSignals() *Signals {
	s := &Signals{C: make(chan os.Signal, lastSignal)}
	if wasSIGPIPEIgnored() {
		s.ignored = append(s.ignored, syscall.SIGPIPE)
	}
	for _, each := range []syscall.Signal{syscall.SIGHUP, syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU} { // Go has reset the others
		if signal.Ignored(each) || hasSignal(os.Getpid(), "SigIgn", each) {
			s.ignored = append(s.ignored, each)
		}
	}
	s.notify()
	s.stopRelay = relayReserved(s.C)
	return s
}

func (s *Signals) notify() {
	for each := syscall.Signal(1); each <= lastSignal; each++ {
		if each != syscall.SIGCHLD && each != syscall.SIGPIPE && each != syscall.SIGURG {
			signal.Notify(s.C, each)
		}
	}
}

// inherit calls a function that starts a process, which then ignores the signals that this one was told to.
func (s *Signals) inherit(start func() error) error {
	for _, each := range s.ignored {
		signal.Ignore(each)
	}
	defer s.notify()
	return start()
}

// Close stops receiving.
func (s *Signals) Close() {
	s.stopRelay()
	signal.Stop(s.C)
}

// statusOf returns a field of /proc/PID/status, or "".
func statusOf(pid int, field string) string {
	status, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/status") // the process may have ended, or this is not Linux
	_, rest, _ := strings.Cut("\n"+string(status), "\n"+field+":\t")
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

// hasSignal reports whether such a field, which is a set of signals, has one.
func hasSignal(pid int, field string, s syscall.Signal) bool {
	set, _ := strconv.ParseUint(statusOf(pid, field), 16, 64) // it is empty if it is unknown
	return set&(1<<(s-1)) != 0
}
