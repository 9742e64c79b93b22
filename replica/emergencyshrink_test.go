package replica

import (
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/federator/federator/test/support/must"
)

var (
	emergencyJSON   = flag.String("plan", "", "the plan that TestEmergencyPlan plays, as a failing seed has printed it")
	emergencyShrink = flag.Bool("shrink", false, "let TestEmergencyPlan remove the steps without which the plan still fails")
)

// TestEmergencyPlan plays the plan of the flag -plan. With -shrink it prints the shortest failing part that it finds, and the log of
// that part, from which to write a case of TestEmergencyCases.
func TestEmergencyPlan(t *testing.T) {
	if *emergencyJSON == "" {
		t.Skip("pass -plan")
	}
	var plan emergencyPlan
	must.OK(t, json.Unmarshal([]byte(*emergencyJSON), &plan))
	if !*emergencyShrink {
		simulateClusters(t, plan.Regions, func(f *simFederation) { f.play(plan.Steps) })
		return
	}
	var log []byte
	fails := func(steps []emergencyStep) bool {
		encoded := must.Get(json.Marshal(emergencyPlan{plan.Regions, steps}))
		for range 2 { // the timers differ between runs
			output, err := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestEmergencyPlan$", "-plan", string(encoded)).Output()
			if err != nil {
				log = output
				return true
			}
		}
		return false
	}
	if !fails(plan.Steps) {
		t.Fatal("the plan does not fail")
	}
	plan.Steps = shrink(plan.Steps, fails)
	t.Errorf("%d steps still fail: -plan '%s'\n%s", len(plan.Steps), must.Get(json.Marshal(plan)), log)
}

// shrink removes ever smaller runs of steps from a failing list, as long as the rest still fails.
func shrink[Step any](steps []Step, fails func([]Step) bool) []Step {
	for size := max(1, len(steps)/2); size > 0; size /= 2 {
		for end := len(steps); end > 0; end -= size {
			if rest := slices.Concat(steps[:max(0, end-size)], steps[end:]); fails(rest) {
				steps = rest
			}
		}
	}
	return steps
}

func TestShrinkKeepsOnlyTheStepsOfAFailure(t *testing.T) {
	for _, needed := range [][]int{{0}, {8}, {1, 7}, {2, 3, 4}, {0, 1, 2, 3, 4, 5, 6, 7, 8}} {
		fails := func(steps []int) bool {
			return !slices.ContainsFunc(needed, func(step int) bool { return !slices.Contains(steps, step) })
		}
		if got := shrink([]int{0, 1, 2, 3, 4, 5, 6, 7, 8}, fails); !slices.Equal(got, needed) {
			t.Errorf("got %v, want %v", got, needed)
		}
	}
}
