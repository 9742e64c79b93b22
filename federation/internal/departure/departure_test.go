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
		{"one of three", 2, 2, 3, true, ""},
		{"one of three while another is dead", 2, 1, 3, true, "2 are needed"},
		{"a standby", 2, 1, 3, false, ""},
		{"the voter of two", 1, 1, 1, true, ""},
		{"the voter of two while the standby is dead", 1, 0, 1, true, "1 are needed"},
		{"the last", 0, 0, 1, true, "federator region remove r"},
		{"one of five", 4, 3, 5, true, ""},
	} {
		got := strings.Join(lossWarnings("r", "a", c.remaining, c.usable, c.voters, c.votes), " ")
		if (got == "") != (c.warns == "") || !strings.Contains(got, c.warns) {
			t.Errorf("%s: expected %q, found %q", c.name, c.warns, got)
		}
	}
}
