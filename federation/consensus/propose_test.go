package consensus

import (
	"errors"
	"fmt"
	"testing"

	"github.com/federator/federator/federation/state"
)

// Whoever is told that a command was refused may repeat it with another id: that must
// not be said of one that the region may have taken at an earlier try.
func TestWhatIsSaidOfACommandThatMayHaveBeenTaken(t *testing.T) {
	open := state.ErrUncertain
	inTime := func(err error) error { return fmt.Errorf("not in time: %w", err) }
	for _, c := range []struct {
		name       string
		open, last error
		want       string
	}{
		{"taken", open, nil, ""},
		{"refused by the state, which knows the id", open, state.ErrConflict, "conflict"},
		{"refused at once", nil, state.ErrConflict, "conflict"},
		{"never reached anybody", nil, inTime(errForward), "internal"},
		{"no leader at all", nil, inTime(&state.NotLeaderError{}), "not-leader"},
		{"no leader since", open, inTime(&state.NotLeaderError{}), "uncertain"},
		{"nobody reached since", open, inTime(errForward), "uncertain"},
		{"too busy since", open, inTime(state.ErrBusy), "uncertain"},
		{"stopped since", open, state.ErrShutdown, "uncertain"},
		{"halted since", open, state.ErrHalted, "uncertain"},
		{"stopped before", nil, state.ErrShutdown, "shutdown"},
	} {
		if got := state.CodeOf(outcome(c.open, c.last)); got != c.want {
			t.Errorf("%s: expected %q, found %q", c.name, c.want, got)
		}
	}
	for _, stops := range []error{state.ErrShutdown, state.ErrHalted} {
		if err := fromLeader(state.CodeOf(stops), stops.Error()); !errors.Is(err, state.ErrUncertain) || !IsTransient(err) {
			t.Errorf("a leader says %q: expected another try at the next one, found %v", stops, err)
		}
	}
}
