package brief

import (
	"testing"
	"time"
)

func TestADurationHasTheDigitsThatPeopleRead(t *testing.T) {
	for d, want := range map[time.Duration]string{
		1234567 * time.Nanosecond: "1ms", 1234 * time.Millisecond: "1.2s", -1234 * time.Millisecond: "-1.2s", 61499 * time.Millisecond: "1m1s",
	} {
		if got := About(d).String(); got != want {
			t.Errorf("%s is about %s, expected %s", d, got, want)
		}
	}
}

func TestALongListEndsWithHowManyMore(t *testing.T) {
	names := []string{"a", "b", "c", "d"}
	for n, want := range []string{"", "a", "a, b", "a, b and 1 more", "a, b and 2 more"} {
		if got := List(names[:n], 2); got != want {
			t.Errorf("%d names: expected %q, found %q", n, want, got)
		}
	}
}
