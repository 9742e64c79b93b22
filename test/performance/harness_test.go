//go:build e2e

package performance

import "testing"

func TestTheHarnessEditsAndRestartsASmallAgent(t *testing.T) {
	if testing.Short() {
		t.Skip("builds and starts an agent; run without -short")
	}
	a := StartAgent(t, WithEndpoints(30))
	a.editFile(1)
	a.editByCommand()
	a.editByCall()
	a.applyPolicy(0)
	a.Token()
	a.Kill()
	a.restart(1)
	Poll(t, "the lists to be current", func() error { return a.listsAreCurrent(1) })
	a.snapshots()
	if resident, peak := Memory(t, a.PID()); resident < 1<<20 || peak < resident {
		t.Errorf("the agent has %v bytes of resident memory, with a peak of %v", resident, peak)
	}
	if used := a.CPUTime(); used <= 0 {
		t.Errorf("the agent has used %v of CPU time", used)
	}
}

func TestAnAnswerFromBeforeAnEditIsRejected(t *testing.T) {
	services := WithEndpoints(100)
	old := services.Addresses(3)
	services.Edit(3)
	current := services.Addresses(3)
	for name, answer := range map[string][]string{"old": old[:8], "partial": current[:7], "empty": nil} {
		if checkAnswer(answer, current) == nil {
			t.Errorf("the %s answer is accepted", name)
		}
	}
	if err := checkAnswer(current[2:], current); err != nil {
		t.Error(err)
	}
}
