package loadreport

import (
	"testing"
	"time"
	"unsafe"
)

// stepped returns a reading of time.Now as it would have been with a wall clock that was some seconds ahead. Package time has no
// function that changes the wall time and keeps the monotonic one.
func stepped(t *testing.T, reading time.Time, seconds int64) time.Time {
	changed := reading
	*(*int64)(unsafe.Pointer(&changed)) += seconds << 30 // the seconds are above the 30 bits of the nanoseconds
	if changed.Unix() != reading.Unix()+seconds || changed.Sub(reading) != 0 {
		t.Fatal("the layout of time.Time has changed")
	}
	return changed
}

// Rollouts and breakers query from times that they have stored, which have no monotonic reading.
func TestStoredTimesSelectTheRightSecondsAfterTheClockWasSet(t *testing.T) {
	for _, wasAhead := range []int64{-3600, 30, 3600} {
		s := NewStore()
		now := time.Now()
		s.epoch = stepped(t, now.Add(-100500*time.Millisecond), wasAhead)
		if stored, fresh := s.second(now.Round(0)), s.second(now); stored != 100 || fresh != 100 {
			t.Errorf("with a clock that was %d s ahead at the start, expected second 100, found %d and %d", wasAhead, stored, fresh)
		}
	}
}
