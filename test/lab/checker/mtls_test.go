//go:build e2e

package checker

import (
	"fmt"
	"testing"
	"time"
)

func TestAConnectionThatEndsIsAFaultUnlessItNeverCarriedACallForWantOfACPU(t *testing.T) {
	unheard := fmt.Errorf("%w; %w", errEnded, errUnheard)
	for _, tt := range []struct {
		name          string
		err           error
		after, waited time.Duration
		faults, open  int
	}{
		{"it carried calls", errEnded, 6 * time.Second, 6 * time.Second, 1, 0},
		{"it carried none, and nobody waited", unheard, 6 * time.Second, 0, 1, 0},
		{"it carried none, and somebody waited", unheard, 6 * time.Second, 5 * time.Second, 0, 1},
		{"it carried none, and ended at once", unheard, time.Second, 5 * time.Second, 1, 0},
	} {
		p := &MTLSProber{opt: MTLSOptions{}.withDefaults()}
		p.blame(pair{Target{Region: "west"}, Target{Region: "east"}}, time.Now().Add(-tt.after), "a long connection that stays", tt.err)
		found := p.Report().Judged(func(time.Time, time.Time, ...string) time.Duration { return tt.waited })
		if found.Total != tt.faults || len(found.NotJudged) != tt.open {
			t.Errorf("%s: expected %d faults and %d not judged, found %v", tt.name, tt.faults, tt.open, found)
		}
	}
}

func TestAConnectionMayHaveEndedSinceItsLastAnsweredCall(t *testing.T) {
	for alive, faults := range map[time.Duration]int{0: 0, time.Minute: 1} {
		p := &MTLSProber{opt: MTLSOptions{Timeline: &Timeline{}}.withDefaults()}
		p.opt.Timeline.BeginCut("west", "east")
		cut := time.Now()
		p.opt.Timeline.EndCut("west", "east")
		p.ended(pair{Target{Region: "west"}, Target{Region: "east"}}, cut.Add(alive), cut.Add(2*time.Minute), errEnded)
		if found := p.Report(); found.Total != faults {
			t.Errorf("last alive %v after a cut: expected %d faults, found %v", alive, faults, found)
		}
	}
}

func TestAPairIsExcusedOnlyAroundWhatKeptItApart(t *testing.T) {
	west, east := Target{Region: "west", Name: "west-0"}, Target{Region: "east", Name: "east-0"}
	between := func(f Fact) []Fact {
		ended := f
		ended.At, ended.Ended = second(20), true
		f.At = second(10)
		return []Fact{f, ended}
	}
	for _, tt := range []struct {
		name     string
		facts    []Fact
		from, to float64
		want     bool
	}{
		{"nothing happened", nil, 12, 13, false},
		{"the caller is down", between(Fact{Condition: Down, Of: "west/west-0"}), 12, 13, true},
		{"the other one is down", between(Fact{Condition: Down, Of: "east/east-0"}), 12, 13, true},
		{"a third one is down", between(Fact{Condition: Down, Of: "east/east-1"}), 12, 13, false},
		{"they are cut off", between(Fact{Condition: Cut, From: "west", Of: "east"}), 12, 13, true},
		{"they are cut off the other way", between(Fact{Condition: Cut, From: "east", Of: "west"}), 12, 13, true},
		{"it began meanwhile", between(Fact{Condition: Down, Of: "east/east-0"}), 9, 11, true},
		{"it ended meanwhile", between(Fact{Condition: Down, Of: "east/east-0"}), 19, 25, true},
		{"before", between(Fact{Condition: Down, Of: "east/east-0"}), 8, 9, false},
		{"after", between(Fact{Condition: Down, Of: "east/east-0"}), 21, 22, false},
	} {
		if found := excused(pair{west, east}, newFacts(tt.facts), second(tt.from), second(tt.to)); found != tt.want {
			t.Errorf("%s: expected %t, found %t", tt.name, tt.want, found)
		}
	}
}
