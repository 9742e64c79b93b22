package catalog

import "testing"

// While a replica in west lags behind its own region, west's backends are stale. East's backend is not affected.
func TestSetBehindMarksLocalServicesStale(t *testing.T) {
	c := New("west", "west")
	write(t, c, "west", setRecordOf("west-1", "checkout", "e1"))
	write(t, c, "east", setRecordOf("east-1", "checkout", "e2"))
	for _, behind := range []bool{false, true, false} {
		c.SetBehind(behind)
		for _, s := range c.Services() {
			for _, b := range s.Backends {
				if want := behind && b.Region == "west"; b.Stale != want {
					t.Errorf("behind %v, %s: expected stale %v, found %v", behind, b.Region, want, b.Stale)
				}
			}
		}
		if len(c.Services()) != 1 {
			t.Fatalf("expected a service, found %d", len(c.Services()))
		}
	}
}
