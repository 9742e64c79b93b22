package cpuwait

import (
	"testing"
	"time"
)

func TestOnlyWaitsOfTheWatchedTimeCount(t *testing.T) {
	// What the kernel says of one thread at looks that are a second apart, in milliseconds.
	for name, tt := range map[string]struct {
		looks [][]time.Duration
		want  time.Duration
	}{
		"steady":                      {[][]time.Duration{{9000}, {9100}, {9200}, {9300}}, 300},
		"one long wait":               {[][]time.Duration{{0}, {0}, {0}, {2500}}, 2500},
		"a new thread":                {[][]time.Duration{{}, {}, {100}, {200}}, 200},
		"an old thread, seen late":    {[][]time.Duration{{}, {}, {}, {900_000}}, 1000},
		"its id goes to an older one": {[][]time.Duration{{10}, {}, {}, {900_000}}, 1000},
		"its id goes to a new one":    {[][]time.Duration{{9000}, {9000}, {50}, {100}}, 100},
		"listed twice":                {[][]time.Duration{{0}, {0, 0}, {500}, {500}, {500}, {500}, {500}}, 500},
	} {
		r, began := &Record{threads: map[thread]*threadWaits{}}, time.Unix(1000, 0)
		for look, readings := range tt.looks {
			r.looks = append(r.looks, began.Add(time.Duration(look)*time.Second))
			for _, raw := range readings {
				r.note(look, thread{7, 7}, own, raw*time.Millisecond)
			}
		}
		if found := r.Longest(began, r.looks[len(r.looks)-1]); found != tt.want*time.Millisecond {
			t.Errorf("%s: expected %v, found %v", name, tt.want*time.Millisecond, found)
		}
	}
}
