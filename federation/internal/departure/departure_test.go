package departure

import (
	"strings"
	"testing"
)

func TestLossWarnings(t *testing.T) {
	for _, c := range []struct {
		name                      string
		remaining, usable, voters int
		votes                     bool
		warns                     string
	}{
		{name: "one of three", remaining: 2, usable: 2, voters: 3, votes: true},
		{name: "one of three while another is dead", remaining: 2, usable: 1, voters: 3, votes: true, warns: "2 are needed"},
		{name: "a standby", remaining: 2, usable: 1, voters: 3},
		{name: "the voter of two", remaining: 1, usable: 1, voters: 1, votes: true},
		{name: "the voter of two while the standby is dead", remaining: 1, usable: 0, voters: 1, votes: true, warns: "1 are needed"},
		{name: "the last", remaining: 0, usable: 0, voters: 1, votes: true, warns: "federator region remove r"},
		{name: "one of five", remaining: 4, usable: 3, voters: 5, votes: true},
	} {
		got := strings.Join(lossWarnings("r", "a", c.remaining, c.usable, c.voters, c.votes), " ")
		if (got == "") != (c.warns == "") || !strings.Contains(got, c.warns) {
			t.Errorf("%s: expected %q, found %q", c.name, c.warns, got)
		}
	}
}
