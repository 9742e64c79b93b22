package drillrun

import (
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

func TestWhenAScheduleIsDueNext(t *testing.T) {
	wednesday := time.Date(2026, 11, 25, 15, 0, 0, 0, time.UTC)
	day := func(d, h, m int) time.Time { return time.Date(2026, 11, d, h, m, 0, 0, time.UTC) }
	for name, tt := range map[string]struct {
		sc   catalog.Schedule
		want time.Time
	}{
		"later today":        {catalog.Schedule{At: []string{"03:00", "16:30"}}, day(25, 16, 30)},
		"tomorrow":           {catalog.Schedule{At: []string{"03:00"}}, day(26, 3, 0)},
		"not at this moment": {catalog.Schedule{At: []string{"15:00"}}, day(26, 15, 0)},
		"on a weekday":       {catalog.Schedule{At: []string{"10:00"}, Days: []string{"mon"}}, day(30, 10, 0)},
		"after what is blocked": {catalog.Schedule{At: []string{"10:00"}, Blocked: []catalog.Window{
			{From: "2026-11-26T00:00:00Z", To: "2026-11-28T00:00:00Z"}}}, day(28, 10, 0)},
		"never":     {catalog.Schedule{At: []string{"10:00"}, Blocked: []catalog.Window{{From: "09:00", To: "11:00"}}}, time.Time{}},
		"suspended": {catalog.Schedule{At: []string{"10:00"}, Suspend: true}, time.Time{}},
	} {
		if got := nextDue(tt.sc, wednesday); !got.Equal(tt.want) {
			t.Errorf("%s: expected %v, found %v", name, tt.want, got)
		}
	}
}
