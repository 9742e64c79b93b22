package departure

import (
	"strings"
	"testing"
)

// Each case describes the replica that leaves region r. A warning is due if it is the last one, or if it votes and fewer replicas answer
// than a majority of the remaining voters (at least one). A standby does not vote, so its leaving never costs the quorum.
func TestLossWarnings(t *testing.T) {
	for _, c := range []struct {
		name              string
		remaining, usable int // the other replicas, and how many of them answer
		voters            int // before the replica leaves
		leaverVotes       bool
		wantWarning       string // a part of the warning, or "" for none
	}{
		{name: "one of three", remaining: 2, usable: 2, voters: 3, leaverVotes: true},
		{name: "one of three while another is dead", remaining: 2, usable: 1, voters: 3, leaverVotes: true, wantWarning: "federator leave NAME"},
		{name: "a standby", remaining: 2, usable: 1, voters: 3},
		{name: "the only voter, with a standby", remaining: 1, usable: 1, voters: 1, leaverVotes: true},
		{name: "the only voter, with a dead standby", remaining: 1, usable: 0, voters: 1, leaverVotes: true, wantWarning: "1 are needed"},
		{name: "the last replica", remaining: 0, usable: 0, voters: 1, leaverVotes: true, wantWarning: "federator region delete r"},
		{name: "one of five", remaining: 4, usable: 3, voters: 5, leaverVotes: true},
	} {
		got := strings.Join(lossWarnings("r", "a", c.remaining, c.usable, c.voters, c.leaverVotes), " ")
		if (got == "") != (c.wantWarning == "") || !strings.Contains(got, c.wantWarning) {
			t.Errorf("%s: expected %q, found %q", c.name, c.wantWarning, got)
		}
	}
}
