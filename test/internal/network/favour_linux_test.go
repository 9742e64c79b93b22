//go:build e2e

package network_test

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/federator/federator/test/internal/network"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/priority"
)

func TestTheWANGoesBeforeItsHostsAndTheyAsEverybodyElse(t *testing.T) {
	if err := unix.Setpriority(unix.PRIO_PROCESS, 0, -1); err != nil {
		t.Skipf("NOT TESTED: this process may not go before others: %v", err)
	}
	n := network.Need(t, 1, "west")
	threads, err := os.ReadDir("/proc/self/task")
	must.OK(t, err)
	for _, thread := range threads {
		id, err := strconv.Atoi(thread.Name())
		must.OK(t, err)
		if found, err := unix.Getpriority(unix.PRIO_PROCESS, id); err == nil && 20-found != priority.Favoured {
			t.Errorf("expected every thread of the WAN's process to have niceness %d, found %d", priority.Favoured, 20-found)
		}
	}
	for _, tc := range []struct {
		who   string
		start func(*exec.Cmd) error
		want  int
	}{
		{"a process of the WAN's", (*exec.Cmd).Start, priority.Favoured}, // else the others show nothing
		{"a process of a host", host(t, n, "west", "one").Start, 0},
		{"a process of a fleet", fleet.New(t, "").Start, 0},
	} {
		output := &strings.Builder{}
		cmd := exec.Command("nice")
		cmd.Stdout = output
		must.OK(t, tc.start(cmd))
		must.OK(t, cmd.Wait())
		if found := strings.TrimSpace(output.String()); found != strconv.Itoa(tc.want) {
			t.Errorf("expected %s to have niceness %d, found %s", tc.who, tc.want, found)
		}
	}
}

// A process that is stopped cannot carry packets meanwhile.
func TestAWANWhoseProcessStandsStillIsLate(t *testing.T) {
	n := network.Need(t, 1, "west", "east")
	self := strconv.Itoa(os.Getpid())
	const (
		stopped = 600 * time.Millisecond
		seen    = stopped - 100*time.Millisecond // the WAN looks 20 times a second
	)
	found := time.Duration(0)
	for range 5 { // the one packet that tells may be lost
		n.Late()
		must.OK(t, exec.Command("sh", "-c", "kill -STOP "+self+"; sleep 0.6; kill -CONT "+self).Run())
		for deadline := time.Now().Add(4 * time.Second); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
			if found = max(found, n.Late()); found >= seen {
				return
			}
		}
	}
	t.Errorf("expected the WAN to be late by about %v, found %v", stopped, found)
}
