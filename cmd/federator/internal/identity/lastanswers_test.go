package identity

import (
	"context"
	"errors"
	"slices"
	"testing"
)

// A pod finds the replicas by the names a.test and b.test. Each step sets the resolver's answers, and a name that stops resolving
// must keep its previous address.
func TestLastAnswersSurviveFailedLookups(t *testing.T) {
	var answers map[string][]string
	lookup := func(_ context.Context, host string) ([]string, error) {
		if found, known := answers[host]; known {
			return found, nil
		}
		return nil, errors.New("the resolver does not answer")
	}
	f := &fetcher{podTrust: podTrust{agents: []string{"a.test:1", "b.test:1"}}, names: newLastAnswers(lookup)}
	f.learned.Store(&f.pins) // replicas dereferences this pointer
	for _, step := range []struct {
		what    string
		answers map[string][]string
		want    []string
	}{
		{what: "no name has resolved yet", want: nil},
		{
			what:    "both resolve",
			answers: map[string][]string{"a.test": {"192.0.2.1"}, "b.test": {"192.0.2.2"}},
			want:    []string{"192.0.2.1:1", "192.0.2.2:1"},
		},
		{
			what:    "only the lookup of b fails",
			answers: map[string][]string{"a.test": {"192.0.2.1"}},
			want:    []string{"192.0.2.1:1", "192.0.2.2:1"},
		},
		{what: "both lookups fail", want: []string{"192.0.2.1:1", "192.0.2.2:1"}},
		{
			what:    "b has a new address, and a still fails",
			answers: map[string][]string{"b.test": {"192.0.2.3"}},
			want:    []string{"192.0.2.1:1", "192.0.2.3:1"},
		},
	} {
		answers = step.answers
		got, err := f.replicas(t.Context())
		wantErr := step.want == nil
		if (err != nil) != wantErr || !slices.Equal(got.Addresses, step.want) {
			t.Errorf("%s: expected %v, found %v, %v", step.what, step.want, got.Addresses, err)
		}
	}
}
