package registry

import (
	"strings"
	"testing"
)

// The authority region a counts the votes on removing region x. More than half of the counted regions must agree.
func TestRemovalRequiresMajorityOfOtherRegions(t *testing.T) {
	for name, c := range map[string]struct {
		votes         []vote // the votes of the regions a, b, c and d
		withoutSilent bool   // an operator passed --force, so unreachable (silent) regions are not counted
		refusal       string // a part of the refusal, or "" if region x is removed
	}{
		"the only other region agrees": {votes: []vote{agrees}},
		"two of three":                 {votes: []vote{declines, agrees, agrees}},
		"half is no majority": {
			votes:   []vote{agrees, agrees, declines, declines},
			refusal: "expected 3 of 4 other regions to agree that x is removed, found 2; it is still reachable from c, d",
		},
		"a missing vote counts against": {votes: []vote{agrees, unanswered}, withoutSilent: true, refusal: "no vote came from b"},
		"a silent region counts": {
			votes:   []vote{agrees, silent},
			refusal: "b cannot be reached: fix that, or pass --force in the authority region a",
		},
		"a silent region is skipped": {votes: []vote{agrees, silent, silent}, withoutSilent: true},
	} {
		b := ballot{target: "x", authority: "a", votes: map[string]vote{}, withoutSilent: c.withoutSilent}
		for i, v := range c.votes {
			b.votes[string(rune('a'+i))] = v
		}
		if b.hasMajority() != (c.refusal == "") || !strings.Contains(b.refusal(), c.refusal) {
			t.Errorf("%s: expected the refusal %q, found %t and %q", name, c.refusal, b.hasMajority(), b.refusal())
		}
	}
}
