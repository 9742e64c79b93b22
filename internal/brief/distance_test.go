package brief

import (
	"strings"
	"testing"
)

func TestEditDistance(t *testing.T) {
	long := strings.Repeat("a", 1<<20)
	for names, want := range map[[2]string]int{{"kitten", "sitting"}: 3, {"", "ab"}: 2, {"ab", "ab"}: 0, {long, long}: maxCompared} {
		if got := EditDistance(names[0], names[1]); got != want {
			t.Errorf("%.10q and %.10q: expected %d, found %d", names[0], names[1], want, got)
		}
	}
}
