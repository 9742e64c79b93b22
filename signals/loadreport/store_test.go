package loadreport

import (
	"fmt"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

var shop = catalog.ServiceName{Namespace: "n", Name: "shop"}

func id(account string) string { return "spiffe://x/ns/n/sa/" + account }

func row(account, cluster string, requests, errors uint64) Row {
	return Row{
		Key{Caller: id(account), Kind: GRPC, ClientRegion: "west", Service: shop, Version: shop, Locality: catalog.Locality{Region: "east"}, Cluster: cluster},
		Counts{Requests: requests, Errors: errors},
	}
}

func TestEqualWeightIgnoresVolume(t *testing.T) {
	slow := row("quiet", "b", 5, 0)
	slow.Timed, slow.Seconds = 5, 15
	fast := row("loud", "a", 1_000_000, 1_000_000)
	fast.Timed, fast.Seconds = 1_000_000, 1_000_000
	rows := Rows{fast, row("quiet", "a", 5, 0), slow, row("idle", "a", 0, 0)}
	if w := EqualWeight(rows, 1); w.Callers != 2 || w.ErrorRate != 0.5 || w.Latency != 2*time.Second || w.Total.Requests != 1_000_010 {
		t.Errorf("expected two callers with half of the weight each, found %+v", w)
	}
	if w := EqualWeight(Rows{row("busy", "a", 1000, 0), row("rare", "a", 1, 1)}, 9); w.ErrorRate != 0.1 {
		t.Errorf("expected a caller with one of nine requests to weigh a ninth, found %+v", w)
	}
	if w := EqualWeight(nil, 0); w != (Weighted{}) {
		t.Errorf("expected zero without rows, found %+v", w)
	}
}

func TestSummariesWeighCallersEqually(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, quiet := NewStore(), row("quiet", "a", 4, 0)
		quiet.Timed, quiet.Seconds = 4, 2
		s.Add(time.Now(), row("gone", "a", 9, 9))
		time.Sleep(time.Minute)
		s.Add(time.Now(), quiet, row("loud", "a", 1000, 0))
		time.Sleep(5 * time.Second)
		s.Add(time.Now(), row("loud", "a", 1000, 1000))
		rows := s.Summarize("west").Rows
		if want := EqualWeight(s.Read(Last(shop, SummaryWindow)).Rows, 1); len(rows) != 1 || rows[0].Weighted != want || want.ErrorRate != 0.25 || rows[0].Recent != 1 {
			t.Errorf("expected %+v with a recent error rate of 1, found %+v", want, rows)
		}
	})
}

func TestQueriesNeverIncludeOlderRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewStore()
		for range 2 * Retention / time.Second {
			s.Add(time.Now(), row("web", "a", 1, 0))
			time.Sleep(time.Second)
		}
		for window, lostAtMost := range map[time.Duration]uint64{
			1500 * time.Millisecond: 0, time.Minute: 0, 127 * time.Second: 9, HistoryLength - time.Second: 9, 2000 * time.Second: 59, Retention: 59,
		} {
			most := uint64(window / time.Second)
			if n := s.Read(Last(shop, window)).Rows.Total().Requests; n > most || n < most-lostAtMost {
				t.Errorf("%s: expected %d requests, or up to %d fewer, found %d", window, most, lostAtMost, n)
			}
		}
		start, middle := time.Now().Add(-Retention), time.Now().Add(-333300*time.Millisecond)
		parts := append(s.Read(Query{Since: start, Until: middle}).Rows, s.Read(Query{Since: middle}).Rows...)
		if whole := s.Read(Query{}).Rows.Total(); parts.Total() != whole || whole.Requests != 3600 {
			t.Errorf("expected adjacent queries to add up to one hour, found %+v and %+v", parts.Total(), whole)
		}
		points := s.History(shop, time.Hour, nil)
		for _, p := range points {
			if p.Requests != 10 || len(points) != 90 {
				t.Fatalf("expected 90 points of 10 requests, found %+v among %d", p, len(points))
			}
		}
		one := s.loads.byCaller[id("web")][row("web", "a", 0, 0).Key]
		if n := cap(one.buckets)*bucketBytes + cap(one.data); n > 9<<10 {
			t.Errorf("expected a series to take at most 9 KiB, found %d bytes", n)
		}
		time.Sleep(Retention + 2*time.Minute)
		if s.Add(time.Now()); s.loads.size != 0 || len(s.loads.byCaller)+len(s.loads.byService) != 0 {
			t.Errorf("expected an empty store after the retention, found %d series", s.loads.size)
		}
	})
}

func TestAnOverflowKeepsTheErrorRate(t *testing.T) {
	s, now := NewStore(), time.Now()
	s.Add(now, row("web", "a", math.MaxUint32-1, 0), row("web", "a", 10, 10))
	if total := s.Read(Query{}).Rows.Total(); total != (Counts{Requests: math.MaxUint32 - 1}) {
		t.Errorf("found %+v", total)
	}
}

func TestNoIdentityCrowdsOutTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewStore()
		fill := func(account string, series int) (dropped int) {
			for i := range series {
				dropped += s.Add(time.Now(), row(account, fmt.Sprint("c", i), 1, 0))
			}
			return dropped
		}
		for i := range MaxSeries / MaxSeriesPerCaller {
			if dropped := fill(fmt.Sprint("greedy", i), MaxSeriesPerCaller+7); dropped != 7 {
				t.Fatalf("expected 7 series beyond the limit of one caller to be dropped, found %d", dropped)
			}
		}
		if dropped := fill("modest", 100); dropped != 0 || s.loads.size != MaxSeries {
			t.Errorf("expected room for a modest caller in a full store, found %d dropped and %d series", dropped, s.loads.size)
		}
		if fill("greedy0", MaxSeriesPerCaller); len(s.loads.byCaller[id("modest")]) != 100 || s.loads.size != MaxSeries {
			t.Errorf("expected the modest caller to keep its series, found %d of %d", len(s.loads.byCaller[id("modest")]), s.loads.size)
		}
		time.Sleep(idleAfter + sweepEvery)
		if dropped := fill("late", MaxSeries/10); dropped != 0 || s.loads.size > MaxSeries {
			t.Errorf("expected idle series to make room, found %d dropped and %d series", dropped, s.loads.size)
		}
	})
}
