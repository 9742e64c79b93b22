package loadreport

import (
	"fmt"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/signals"
)

// inProgress sends what one client of a replica has in progress with n/shop.
func (n *network) inProgress(replica, account string, s signals.Saturation) {
	row := signals.SaturationRow{Kind: signals.Federated, Service: shop, Version: shop, Saturation: s}
	if s.Open > 0 {
		row.Locality = catalog.Locality{Region: "east"}
		row.Cluster = "a"
	}
	n.replicas[replica].ReceiveSaturation(id(account), regionOf(replica), false, []signals.SaturationRow{row})
}

func using(used, allowed uint64) (s signals.Saturation) {
	s.Use(goldenInterval, signals.BreakerUse{Limit: signals.MaxRequests, Used: used, Allowed: allowed})
	return s
}

func (n *network) expectProblems(want string) {
	n.t.Helper()
	for name, x := range n.replicas {
		var codes []string
		for _, p := range x.Feature().Snapshot().Examine(nil) {
			codes = append(codes, p.Code.String())
		}
		if fmt.Sprint(codes) != want {
			n.t.Errorf("%s: expected the problems %s, found %v", name, want, codes)
		}
	}
}

var byService = &loadpb.TopRequest{By: []string{"service"}, Saturation: true}

func TestABreakerIsAsFullAsThatOfTheFullestClient(t *testing.T) {
	inNetwork(t, []string{"west-0", "west-1", "east-0"}, func(n *network) {
		time.Sleep(time.Minute)
		everyFiveSeconds(20*time.Second, func() {
			for range 20 { // together they are far above the limit
				n.inProgress("west-0", "web", using(5, 10))
			}
		})
		n.inProgress("west-0", "web", using(10, 10)) // a single burst
		time.Sleep(5 * time.Second)
		n.expectProblems("[]")

		everyFiveSeconds(20*time.Second, func() {
			n.inProgress("west-0", "web", using(1, 10))
			n.inProgress("west-1", "web", using(9, 10))
			n.inProgress("west-1", "web", signals.Saturation{Retries: 15, Ejected: 2})
		})
		for name := range n.replicas {
			answer := n.top(name, byService)
			s := answer.GetRows()[0].GetSaturation()
			if s.GetBreaker().GetPercent() != 90 || s.GetRetriesPerSecond() != 3 || s.GetEjectedEndpoints() != 2 || len(answer.GetSaturated()) != 1 {
				t.Errorf("%s: expected 90%%, 3 retries a second and 2 ejected endpoints, found %v", name, answer)
			}
		}
		n.expectProblems("[breaker-saturated]")

		refused := answered("a", 0, 0)
		refused.Cause = signals.CircuitBreaker
		refused.Status5xx = 3
		refused.Errors = 3
		n.replicas["west-1"].ReceiveGolden(reportOf("web", "west", refused))
		time.Sleep(6 * time.Second)
		n.expectProblems("[breaker-overflowing]")
		time.Sleep(problemWindow)
		n.expectProblems("[]")
	})
}

func TestWaitingRequestsAreTraffic(t *testing.T) {
	inNetwork(t, []string{"west-0", "west-1", "east-0"}, func(n *network) {
		time.Sleep(time.Minute)
		waiting := signals.Saturation{Open: signals.Millis(100, goldenInterval), Waiting: signals.Millis(100, goldenInterval)}
		n.inProgress("west-1", "web", waiting)
		time.Sleep(5 * time.Second)
		if answer := n.top("west-0", &loadpb.TopRequest{}); answer.GetEmpty().GetReason() != "only-open-requests" {
			t.Errorf("expected a note on the open requests, found %v", answer)
		}
		waiting.Hanging = waiting.Waiting
		waiting.MostHanging = 100
		waiting.LongestWait = 20_000
		everyFiveSeconds(20*time.Second, func() { n.inProgress("west-1", "web", waiting) })
		for name := range n.replicas {
			answer := n.top(name, &loadpb.TopRequest{})
			if rows := answer.GetRows(); len(rows) != 1 || rows[0].GetSaturation().GetHangingRequests() != 100 || len(answer.GetSaturated()) != 1 {
				t.Errorf("%s: expected a row with 100 hanging requests, found %v", name, answer)
			}
		}
		n.expectProblems("[requests-hanging]")
		time.Sleep(SummaryWindow + 5*time.Second)
		n.expectProblems("[]")
	})
}

func TestUnknownSaturationIsNeverZero(t *testing.T) {
	inNetwork(t, []string{"west-0", "west-1", "east-0"}, func(n *network) {
		expect := func(name, want string, send func()) {
			t.Helper()
			everyFiveSeconds(30*time.Second, send)
			found := "nothing"
			if s := n.top(name, byService).GetRows()[0].GetSaturation(); s != nil && s.RetriesPerSecond != nil && s.EjectedEndpoints != nil {
				found = "retries"
			} else if s != nil {
				found = "open requests"
			}
			if found != want {
				t.Errorf("%s: expected to know %s, found %s", name, want, found)
			}
		}
		envoy := func() { n.replicas["west-1"].ReceiveGolden(reportOf("web", "west", answered("a", 50, time.Second))) }
		proxyless := func() { n.replicas["west-1"].Receive(Rows{row("app", "a", 50, 0)}, 0) }
		for _, name := range []string{"west-0", "east-0"} {
			expect(name, "retries", envoy)
			expect(name, "open requests", proxyless)
			expect(name, "open requests", func() {
				envoy()
				n.inProgress("west-1", "web", signals.Saturation{Unreported: 1})
			})
		}
	})
}

func FuzzSaturationOfOtherReplicas(f *testing.F) {
	valid := using(9, 10)
	f.Add(valid.AppendPacked(nil))
	f.Fuzz(func(t *testing.T, counts []byte) {
		row := &loadpb.GoldenRow{Key: encodeKey(Key{Kind: Envoy, Service: shop, Version: shop}), Counts: counts}
		for _, e := range decodeSaturationRows([]*loadpb.GoldenRow{row}) {
			sum := new(saturationFormat).merge(e.counts, e.counts)
			if s, err := signals.UnpackSaturation(sum); err != nil || len(sum) > 2*len(counts) || !within(s.Fullest.Share(), 1) {
				t.Fatalf("found %+v, %v", s, err)
			}
		}
	})
}
