//go:build e2e

package network

import (
	"testing"

	"golang.org/x/sys/unix"
)

// given and taken are the threads that gave onThread a function and that ran it.
var given, taken int

func init() { // runs on the first thread of a process
	given = unix.Gettid()
	ran := make(chan int, 1)
	onThread(func() { ran <- unix.Gettid() })
	taken = <-ran
}

// The first thread of a process does not end with its goroutine. A namespace that
// lived in it would stay, and so would the processes that it started.
func TestNoNamespaceLivesInTheFirstThread(t *testing.T) {
	if given != unix.Getpid() {
		t.Fatalf("expected to begin on the first thread, %d, found %d", unix.Getpid(), given)
	}
	if taken == given {
		t.Error("the first thread was taken")
	}
}
