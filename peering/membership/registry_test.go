package membership

import (
	"fmt"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/must"
)

func membersOf(t *testing.T, regions int) *Members {
	t.Helper()
	snapshot := catalog.Snapshot{Region: "region-0", Version: catalog.Version{Epoch: 1, Seq: 1}}
	for i := range regions {
		name := fmt.Sprint("region-", i)
		snapshot.Records = append(snapshot.Records, catalog.Record{Region: &catalog.Region{Name: name, Epoch: 1, Seed: &catalog.Replica{Name: "a", Region: name}}})
	}
	m := &Members{Self: catalog.Replica{Name: "a", Region: "region-0"}, Catalog: catalog.New("region-0", "region-0")}
	if err := m.Catalog.Reset(snapshot, time.Now()); err != nil {
		t.Fatal(err)
	}
	return m
}

func TestLookingUpARegionCostsTheSameInAnyFederation(t *testing.T) {
	allocations := func(regions int) float64 {
		m := membersOf(t, regions)
		return testing.AllocsPerRun(10, func() {
			if m.Allowed("region-2", "a") != nil || m.Removed("region-2", 1) || len(m.Of("region-2")) != 1 {
				t.Error("region-2 is not a member")
			}
		})
	}
	if small, large := allocations(3), allocations(100); large > small {
		t.Errorf("got %.0f allocations among 100 regions, and %.0f among 3", large, small)
	}
}

func TestARemovalIsSeenImmediately(t *testing.T) {
	m := membersOf(t, 3)
	if err := m.Allowed("region-2", "a"); err != nil {
		t.Fatal(err)
	}
	removed := catalog.Record{Region: &catalog.Region{Name: "region-2", Epoch: 1, Removed: true}}
	if err := m.Catalog.Apply(catalog.Delta{Region: "region-0", Version: catalog.Version{Epoch: 1, Seq: 2}, Upserts: []catalog.Record{removed}}, time.Now()); err != nil {
		t.Fatal(err)
	}
	if m.Allowed("region-2", "a") == nil || !m.Removed("region-2", 1) || m.Removed("region-2", 2) || len(m.Others()) != 1 {
		t.Errorf("region-2 is still a member: %v", m.Others())
	}
}

func TestARegionIsStartingUntilItsDataArrivesOrItsTimeEnds(t *testing.T) {
	for _, c := range []struct {
		name          string
		joinedAgo     time.Duration
		hasData, want bool
	}{
		{name: "just joined", want: true},
		{name: "its data has arrived", hasData: true},
		{name: "its time has ended", joinedAgo: firstStartTime},
		{name: "the authority's clock is far ahead", joinedAgo: -time.Hour},
	} {
		t.Run(c.name, func(t *testing.T) {
			m, now := membersOf(t, 1), time.Now()
			joined := catalog.Record{Region: &catalog.Region{Name: "new", Epoch: 1, Since: now.Add(-c.joinedAgo)}}
			version := catalog.Version{Epoch: 1, Seq: 2}
			must.OK(t, m.Catalog.Apply(catalog.Delta{Region: "region-0", Version: version, Upserts: []catalog.Record{joined}}, now))
			if c.hasData {
				must.OK(t, m.Catalog.Reset(catalog.Snapshot{Region: "new", Version: version}, now))
			}
			if got := m.IsStarting("new"); got != c.want {
				t.Errorf("IsStarting: expected %v, found %v", c.want, got)
			}
		})
	}
}
