package connect

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/federator/federator/test/support/must"
)

func TestIsStartingRequiresARecentLockOfARunningProcess(t *testing.T) {
	for name, test := range map[string]struct {
		pid  int
		age  time.Duration
		want bool
	}{
		"an agent has just started":         {pid: os.Getppid(), age: -time.Hour, want: true}, // no pause of the test makes it old
		"the agent started long ago":        {pid: os.Getppid(), age: time.Hour},
		"the lock's process does not exist": {pid: 999999999, age: -time.Hour},
	} {
		dir := t.TempDir()
		lock := filepath.Join(dir, "lock")
		must.OK(t, os.WriteFile(lock, []byte(strconv.Itoa(test.pid)), 0o600))
		must.OK(t, os.Chtimes(lock, time.Time{}, time.Now().Add(-test.age)))
		if got := isStarting(dir); got != test.want {
			t.Errorf("%s: got %t, want %t", name, got, test.want)
		}
	}
}
