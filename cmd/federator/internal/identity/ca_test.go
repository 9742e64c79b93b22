package identity

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
)

func TestDaysDuration(t *testing.T) {
	const refused = 0
	for text, want := range map[string]time.Duration{
		"2d": 48 * time.Hour, "36h": 36 * time.Hour, "1d12h": 36 * time.Hour,
		"1d-12h": refused, "-1d": refused, "d": refused, "99999d": refused,
	} {
		var found *durationpb.Duration
		if err := (daysDuration{&found}).Set(text); (err != nil) != (want == refused) || found.AsDuration() != want {
			t.Errorf("%s: expected %v, found %v and the error %v", text, want, found.AsDuration(), err)
		}
	}
}
