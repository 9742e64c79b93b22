//go:build e2e

package checker

import (
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/host/cpuwait"
)

// waiting is that somebody in a region waited for a CPU for so long at a moment.
func waiting(at float64, long time.Duration, region string) cpuwait.Waits {
	return func(from, to time.Time, regions ...string) time.Duration {
		for _, r := range regions {
			if r == region && !second(at).Before(from) && second(at).Before(to) {
				return long
			}
		}
		return 0
	}
}

func TestWhatDependsOnTimeIsJudgedByMeasureAndTheRestAsItIs(t *testing.T) {
	due := func(since, took, bound float64) cpuwait.Due {
		of := func(n float64) time.Duration { return time.Duration(n * 1e9) }
		return cpuwait.Due{Since: second(since), Took: of(took), Bound: of(bound), Groups: []string{"west"}}
	}
	lost := Violation{Where: "lost"}
	late := Violation{Where: "late", Due: []cpuwait.Due{due(10, 5, 3)}}
	for _, tt := range []struct {
		name  string
		all   []Violation
		waits cpuwait.Waits
		want  string // those that stay / those that are not judged
	}{
		{"nobody waited", []Violation{lost, late}, waiting(11, 0, "west"), "lost late /"},
		{"somebody waited for long enough", []Violation{lost, late}, waiting(11, 2*time.Second, "west"), "lost / late"},
		{"somebody waited for less", []Violation{late}, waiting(11, 1900*time.Millisecond, "west"), "late /"},
		{"somebody waited before", []Violation{late}, waiting(9, 2*time.Second, "west"), "late /"},
		{"somebody else waited", []Violation{late}, waiting(11, 2*time.Second, "east"), "late /"},
		{"too long to say", []Violation{late, lost}, waiting(11, 4*time.Second, "west"), "lost / late"},
		{"one of two was in time", []Violation{{Where: "both", Due: []cpuwait.Due{due(10, 5, 3), due(14, 1, 3)}}}, waiting(11, 0, "west"), "/"},
		{"two were late", []Violation{{Where: "both", Due: []cpuwait.Due{due(10, 5, 3), due(10, 5, 4)}}}, waiting(11, 0, "west"), "both /"},
		{"of one of two it cannot be said", []Violation{{Where: "both", Due: []cpuwait.Due{due(10, 9, 3), due(10, 9, 4)}}}, waiting(11, 3500*time.Millisecond, "west"), "/ both"},
	} {
		r := Report{Checked: count("looks", 1), Violations: tt.all, Total: len(tt.all) + 1}.Judged(tt.waits)
		var words []string
		for _, v := range r.Violations {
			words = append(words, v.Where)
		}
		words = append(words, "/")
		for _, v := range r.NotJudged {
			words = append(words, v.Where)
		}
		if found := strings.Join(words, " "); found != tt.want {
			t.Errorf("%s: expected %q, found %q", tt.name, tt.want, found)
		}
		if r.Total != len(r.Violations)+1 {
			t.Errorf("%s: expected what is not listed to count, found %d", tt.name, r.Total)
		}
		if len(r.NotJudged) > 0 && !strings.Contains(r.String(), "not judged: somebody who had to act waited for a CPU for") {
			t.Errorf("%s: expected to be told for how long, found %v", tt.name, r)
		}
	}
}

func TestALateAnswerSaysWhatWasDue(t *testing.T) {
	facts := newFacts([]Fact{
		{At: second(1), Condition: Down, Of: "west/west-0"}, {At: second(2), Condition: Down, Of: "west/west-0", Ended: true},
		{At: second(10), Condition: Dead, Of: "10.0.0.1"},
	})
	ask := func(at float64, took time.Duration, named ...string) Answer {
		return Answer{Asked: second(at), Took: took, Replica: "west/west-0", Region: "west", Name: shop, Addresses: named}
	}
	silent := ask(20, 4*time.Second)
	silent.Trouble = timeout
	b := dnsBounds
	b.Answer = 2 * time.Second
	for _, tt := range []struct {
		name  string
		a     Answer
		waits cpuwait.Waits
		fault bool // else nobody can say
	}{
		{"dead for too long", ask(13, 0, "10.0.0.1"), waiting(11, 0, "west"), true},
		{"and somebody waited", ask(13, 0, "10.0.0.1"), waiting(11, time.Second, "west"), false},
		{"a slow answer", ask(20, 3*time.Second, "10.0.0.2"), waiting(21, 0, "west"), true},
		{"and somebody waited", ask(20, 3*time.Second, "10.0.0.2"), waiting(21, time.Second, "west"), false},
		{"none", silent, waiting(21, time.Second, "west"), true},
		{"no address just after the replica was ready", ask(3.5, 0), waiting(2.5, 0, "west"), true},
		{"and somebody waited", ask(3.5, 0), waiting(2.5, 600*time.Millisecond, "west"), false},
		{"a stranger, whoever waited", ask(20, 0, "10.9.9.9"), waiting(19, time.Hour, "west"), true},
	} {
		tally := Count([]Answer{tt.a}, facts, shopAt, b)
		r := Report{Checked: count("answers", 1), Violations: tally.Violations, Total: len(tally.Violations)}
		if len(tally.Violations) != 1 {
			t.Errorf("%s: expected a violation before the waits are known, found %+v", tt.name, tally)
		}
		if found := r.Judged(tt.waits); found.OK() == tt.fault || len(found.NotJudged) == 0 != tt.fault {
			t.Errorf("%s: expected a fault %t, found %v", tt.name, tt.fault, found)
		}
	}
}
