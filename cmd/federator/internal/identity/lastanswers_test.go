package identity

import (
	"context"
	"errors"
	"slices"
	"testing"
)

func TestLastAnswersSurviveFailedLookups(t *testing.T) {
	var answers map[string][]string
	lookup := func(_ context.Context, host string) ([]string, error) {
		if found, known := answers[host]; known {
			return found, nil
		}
		return nil, errors.New("the resolver does not answer")
	}
	f := &fetcher{podTrust: podTrust{agents: []string{"a.test:1", "b.test:1"}}, names: newLastAnswers(lookup)}
	f.learned.Store(&f.pins)
	for _, step := range []struct {
		what    string
		answers map[string][]string
		want    []string
	}{
		{"no name has resolved yet", nil, nil},
		{"both resolve", map[string][]string{"a.test": {"192.0.2.1"}, "b.test": {"192.0.2.2"}}, []string{"192.0.2.1:1", "192.0.2.2:1"}},
		{"DNS fails between the two", map[string][]string{"a.test": {"192.0.2.1"}}, []string{"192.0.2.1:1", "192.0.2.2:1"}},
		{"DNS stays down", nil, []string{"192.0.2.1:1", "192.0.2.2:1"}},
		{"one has moved", map[string][]string{"b.test": {"192.0.2.3"}}, []string{"192.0.2.1:1", "192.0.2.3:1"}},
	} {
		answers = step.answers
		got, err := f.replicas(t.Context())
		if (err != nil) != (step.want == nil) || !slices.Equal(got.Addresses, step.want) {
			t.Errorf("%s: expected %v, found %v, %v", step.what, step.want, got.Addresses, err)
		}
	}
}
