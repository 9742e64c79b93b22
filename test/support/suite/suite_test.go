package suite

import "testing"

func TestSelectedFollowsTheVariable(t *testing.T) {
	for value, want := range map[string]bool{"": false, "full": true} {
		t.Setenv(Variable, value)
		if got := Full.Selected(); got != want {
			t.Errorf("%s=%s: got %t, want %t", Variable, value, got, want)
		}
	}
}

func TestSelectedRefusesAMisspeltSuite(t *testing.T) {
	t.Setenv(Variable, "ful")
	defer func() {
		if recover() == nil {
			t.Error("expected a panic")
		}
	}()
	Full.Selected()
}
