//go:build linux

package cpuwait_test

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/federator/federator/internal/host/cpuwait"
	"github.com/federator/federator/test/support/await"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestAProcessThatIsStoppedWaitedForAsLong(t *testing.T) {
	const stopped = 600 * time.Millisecond
	r := cpuwait.Keep(nil)
	defer r.End()
	self := strconv.Itoa(os.Getpid())
	began := time.Now()
	if err := exec.Command("sh", "-c", "kill -STOP "+self+"; sleep 0.6; kill -CONT "+self).Run(); err != nil {
		t.Fatal(err)
	}
	for time.Since(began) < 20*time.Second && r.Longest(began, time.Now()) < stopped/2 {
		time.Sleep(time.Millisecond) // until the record has woken up
	}
	now := time.Now()
	if waited := r.Longest(began, now); waited < stopped-50*time.Millisecond || waited > now.Sub(began) {
		t.Errorf("expected a wait of about %v, and of no more than the %v that there were, found %v", stopped, now.Sub(began), waited)
	}
	if before := r.Longest(began.Add(-time.Hour), began); before > stopped/2 {
		t.Errorf("expected next to nothing before, found %v", before)
	}
}

// Busy processes, four for each CPU: each has one for a quarter of the time.
func TestAGroupWhoseProcessesHaveNoCPUWaits(t *testing.T) {
	if _, err := os.ReadFile("/proc/self/schedstat"); err != nil {
		t.Skipf("NOT TESTED: this kernel does not say how long threads wait for a CPU: %v", err)
	}
	groups := map[int]string{}
	idle := exec.Command("sleep", "60")
	for i := range 4*runtime.NumCPU() + 1 {
		busy := exec.Command("sh", "-c", "while :; do :; done")
		if i == 0 {
			busy = idle
		}
		if err := busy.Start(); err != nil {
			t.Fatal(err)
		}
		defer func() {
			_ = busy.Process.Kill() // it never ends by itself
			_ = busy.Wait()         // it was killed
		}()
		groups[busy.Process.Pid] = "busy"
	}
	groups[idle.Process.Pid] = "idle"
	r := cpuwait.Keep(func() map[int]string { return groups })
	defer r.End()
	began := time.Now()
	await.Until(t, 20*time.Second, "processes to wait for a second", func() error {
		if longest := r.Longest(began, time.Now(), "busy"); longest < time.Second {
			return fmt.Errorf("the longest wait is %v", longest)
		}
		return nil
	})
	now := time.Now()
	busy, idling := r.Longest(began, now, "busy"), r.Longest(began, now, "idle")
	if busy <= idling || busy > now.Sub(began) {
		t.Errorf("expected the busy ones to wait longer than the idle one, and no longer than %v, found %v and %v", now.Sub(began), busy, idling)
	}
	if all := r.Longest(began, now); all != busy {
		t.Errorf("expected the longest of all to be that of the busy ones, %v, found %v", busy, all)
	}
	r.Forget(now)
	if kept := r.Longest(began, now, "busy"); kept > 250*time.Millisecond {
		t.Errorf("expected what was before to be forgotten, found %v", kept)
	}
	if after := r.Longest(now, now.Add(time.Hour), "busy"); after > time.Since(now) {
		t.Errorf("expected no more than there was since, found %v", after)
	}
}
