package apierror

import (
	"testing"
)

func TestNearNamesAreSuggestedAndElseTheKnownOnes(t *testing.T) {
	known := []string{"us-west", "eu-central", "asia-east"}
	for name, want := range map[string]string{
		"us-wset": "did you mean us-west?",
		"central": "did you mean eu-central?",
		"mars":    "known: asia-east, eu-central, us-west",
		"":        "known: asia-east, eu-central, us-west",
	} {
		if got := Suggestion("region", name, known); got != want {
			t.Errorf("%q: expected %q, found %q", name, want, got)
		}
	}
	if got := Suggestion("x", "mars", []string{"a1", "b1", "c1", "d1", "e1", "f1", "g1"}); got != "known: a1, b1, c1, d1, e1 and 2 more" {
		t.Errorf("found %q", got)
	}
	if got := Suggestion("x", "mars", nil); got != "there are none yet" {
		t.Errorf("found %q", got)
	}
}
