//go:build e2e

package lab_test

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// A second world is played beside the first if that took no more than most of the machine's
// CPU time while it was watched for so long. Threads wait for a CPU then, but not for so long
// that times cannot be judged.
const (
	most    = 0.8
	watched = 8 * time.Second
)

// first is held by the world that is played, until it is known that the machine can carry
// another one, or else until its end.
var first sync.Mutex

// room lets another world in as soon as the machine has shown that it has room for it, and
// when this one is over.
func room(t *testing.T, free func()) (over func()) {
	t.Helper()
	before, err := busy()
	if err != nil {
		t.Fatal(err)
	}
	timer := time.AfterFunc(watched, func() {
		now, err := busy()
		share := float64(now-before) / float64(watched) / float64(runtime.NumCPU())
		if err == nil && share <= most {
			free()
			return
		}
		fmt.Printf("the worlds are played one after the other: one takes %.0f %% of this machine, and at most %.0f %% leave room for two (%v)\n", 100*share, 100*most, err)
	})
	return func() {
		timer.Stop()
		free()
	}
}

// busy is for how long the CPUs of this machine were, in all.
func busy() (time.Duration, error) {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, err
	}
	line, _, _ := strings.Cut(string(stat), "\n")
	sum := time.Duration(0)
	for i, field := range strings.Fields(line)[1:9] { // what follows is part of the first two
		ticks, err := strconv.Atoi(field) // a hundred a second
		if err != nil {
			return 0, fmt.Errorf("/proc/stat: %w", err)
		}
		if i != 3 && i != 4 { // idle, and waiting for a disk
			sum += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return sum, nil
}
