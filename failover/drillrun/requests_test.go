package drillrun

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/signals/loadreport"
)

var checkoutService = catalog.ServiceName{Namespace: "shop", Name: "checkout"}

func reported(service catalog.ServiceName, to string, requests, errors uint64) loadreport.Row {
	return loadreport.Row{
		Key:    loadreport.Key{Caller: "spiffe://td/a", ClientRegion: "us-west", Service: service, Locality: catalog.Locality{Region: to}},
		Counts: loadreport.Counts{Requests: requests, Errors: errors},
	}
}

func TestSamplerCountsEachReportedRequestOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := loadreport.NewStore()
		replicas := []*sampler{NewSampler(Tallies{}, nil, nil, store), NewSampler(Tallies{}, nil, nil, store)}
		d := standing(catalog.DrillRunning)
		d.Scope = catalog.Scope{Region: "us-west", Service: checkoutService}
		pass := func(seconds int, to string, drills ...catalog.DrillView) {
			for range seconds {
				store.Add(time.Now(), reported(checkoutService, to, 10, 1), reported(catalog.ServiceName{Namespace: "shop", Name: "other"}, to, 99, 0))
				time.Sleep(time.Second)
				for _, s := range replicas {
					s.sample(time.Now(), drills)
				}
			}
		}
		pass(10, "us-west")
		pass(400, "eu-central", d) // long enough for buckets to be merged
		one, _ := replicas[0].samplesOf(d.ID)
		other, _ := replicas[1].samplesOf(d.ID)
		sum, _ := sumSamples([]catalog.DrillSamples{one, other})

		stored, requests := sum.SplitRequests()
		var total catalog.RequestCounts
		for _, counts := range requests.Buckets {
			total = total.Plus(counts)
		}
		// The first two seconds precede the first bucket, and the reports of the last two may still change.
		if want := (catalog.RequestCounts{Total: 4060, Errors: 406, Scope: 80}); total != want {
			t.Errorf("expected %+v, found %+v", want, total)
		}
		if _, left := stored.SplitRequests(); left != nil {
			t.Error("the samples for the Raft command still have requests, at which earlier releases halt")
		}
	})
}

func TestARequestIsNotCountedBeforeItWasReported(t *testing.T) {
	for offset := time.Duration(0); offset < time.Second; offset += 130 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			store := loadreport.NewStore()
			time.Sleep(time.Minute + offset)
			s := NewSampler(Tallies{}, nil, nil, store)
			d := standing(catalog.DrillRunning)
			d.Scope = catalog.Scope{Region: "us-west", Service: checkoutService}
			var reportedAt time.Time
			for second := range 10 {
				s.sample(time.Now(), []catalog.DrillView{d})
				time.Sleep(10 * time.Millisecond)
				if second == 3 {
					reportedAt = time.Now()
					store.Add(reportedAt, reported(checkoutService, "us-west", 1, 0))
				}
				time.Sleep(990 * time.Millisecond)
			}
			samples, _ := s.samplesOf(d.ID)
			i := slices.IndexFunc(samples.Buckets, func(b catalog.SampleBucket) bool { return b.Requests.Scope == 1 })
			from := samples.Start.Add(time.Duration(i) * sampleStep)
			if late := from.Sub(reportedAt); late <= -sampleStep || late >= time.Second {
				t.Errorf("with samples %s after the store's seconds, the bucket begins %s after the report", offset, late)
			}
		})
	}
}

func TestMeasuredTrafficIncludesOtherRegions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := loadreport.NewStore()
		time.Sleep(time.Minute)
		store.Add(time.Now(), reported(checkoutService, "us-west", 30, 0), reported(checkoutService, "eu-central", 20, 0))
		store.SetSummary(&loadreport.Summary{Region: "eu-central", Time: time.Now(), Window: 10 * time.Second, Rows: []loadreport.SummaryRow{{
			Key: loadreport.Key{Service: checkoutService, ClientRegion: "eu-central"}, Weighted: loadreport.Weighted{Total: loadreport.Counts{Requests: 700}},
		}}})
		if diff := cmp.Diff(drill.Traffic{checkoutService: {"us-west": 5, "eu-central": 70}}, MeasuredTraffic(store)); diff != "" {
			t.Errorf("-want +got:\n%s", diff)
		}
	})
}
