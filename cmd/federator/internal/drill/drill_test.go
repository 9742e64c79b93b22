package drill

import "testing"

func TestPercentRoundsNoShareToZero(t *testing.T) {
	for ppm, want := range map[uint32]string{0: "0 %", 1: "0.0001 %", 100: "0.01 %", 500: "0.1 %", 333_333: "33.3 %"} {
		if got := percent(ppm); got != want {
			t.Errorf("%d ppm: expected %q, found %q", ppm, want, got)
		}
	}
}
