package loadreport

import (
	"fmt"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/health"
)

// withRules returns the report of a gateway that has sent five requests through each of some rules.
func withRules(region string, rules int) signals.Report {
	report := reportOf("edge-gateway", region, answered("a", 5*uint64(rules), time.Second))
	for i := range rules {
		row := answered("a", 5, time.Second)
		row.Route = fmt.Sprintf("rule 1 of httproute/n/r%d", i)
		report.Routes = append(report.Routes, row)
	}
	return report
}

func TestEveryRegionHasTheFiguresOfRulesAndCountsNoRequestTwice(t *testing.T) {
	inNetwork(t, []string{"west-0", "west-1", "east-0"}, func(n *network) {
		time.Sleep(time.Minute)
		everyFiveSeconds(time.Minute, func() { n.replicas["west-1"].ReceiveGolden(withRules("west", 3)) })
		for name := range n.replicas {
			all := n.top(name, &loadpb.TopRequest{})
			rules := n.top(name, &loadpb.TopRequest{By: []string{"route"}})
			one := n.top(name, &loadpb.TopRequest{Filter: &loadpb.Key{Route: "rule 1 of httproute/n/r2"}})
			found := fmt.Sprint(all.GetTotal().GetRequestsPerSecond(), rules.GetTotal().GetRequestsPerSecond(), len(rules.GetRows()),
				one.GetTotal().GetRequestsPerSecond())
			if found != "3 3 3 1" || rules.GetRows()[0].GetPercentiles() == nil {
				t.Errorf("%s: expected 3 requests a second in 3 rules, found %s in %v", name, found, rules)
			}
		}
		if _, sum := scrapeMetrics(t, n.replicas["west-1"], "federator_traffic_requests_total"); sum != 12*15 {
			t.Errorf("the metrics have %v requests, want %d", sum, 12*15)
		}
		for _, batch := range n.replicas["west-1"].unread(&loadpb.ReportsRequest{GoldenAfter: &loadpb.Cursor{}}).GetGolden().GetBatches() {
			if len(batch.GetRows()) != 1 {
				t.Fatalf("an earlier release would read %v", batch.GetRows())
			}
		}
	})
}

func TestThousandsOfRulesDisplaceNoService(t *testing.T) {
	const rules = 2 * MaxSeriesPerCaller
	inNetwork(t, []string{"west-0"}, func(n *network) {
		x := n.replicas["west-0"]
		time.Sleep(time.Minute)
		everyFiveSeconds(10*time.Second, func() {
			report := withRules("west", rules)
			report.DroppedRoutes = 5
			x.ReceiveGolden(report)
			x.ReceiveGolden(reportOf("edge-gateway", "west", answered("later", 5, time.Second)))
		})
		all := n.top("west-0", &loadpb.TopRequest{})
		if all.GetTotal().GetRequestsPerSecond() != rules+1 || len(all.GetDropped()) > 0 {
			t.Errorf("expected %d requests a second and no loss, found %v", rules+1, all)
		}
		byRoute := n.top("west-0", &loadpb.TopRequest{By: []string{"route"}, Limit: 1})
		if dropped := byRoute.GetDropped(); len(dropped) != 1 || dropped[0].GetPerSecond()+byRoute.GetTotal().GetRequestsPerSecond() != rules+1 {
			t.Errorf("the figures of the rules and their losses do not add up: %v", byRoute)
		}

		g := x.Store.golden
		g.mu.Lock()
		g.limit = 12
		g.mu.Unlock()
		x.ReceiveGolden(withRules("west", 1))
		if g.size != 2 || g.routes.size != 10 {
			t.Errorf("a store for 12 series has %d of services and %d of rules", g.size, g.routes.size)
		}
	})
}

func TestAGatewayWithManyServicesMayHaveDroppedTheirRequests(t *testing.T) {
	inNetwork(t, []string{"west-0"}, func(n *network) {
		time.Sleep(time.Minute)
		everyFiveSeconds(10*time.Second, func() {
			report := reportOf("edge-gateway", "west")
			report.DroppedRoutes = 5
			for i := range crowdedGateway {
				report.Rows = append(report.Rows, answered(fmt.Sprint("c", i), 1, time.Second))
			}
			n.replicas["west-0"].ReceiveGolden(report)
		})
		if r := n.top("west-0", &loadpb.TopRequest{Limit: 1}); len(r.GetDropped()) != 1 {
			t.Errorf("expected a loss, found %v", r)
		}
	})
}

func TestTheAnswersOfAGatewayAreKeptApartFromTheServiceOfItsName(t *testing.T) {
	inNetwork(t, []string{"west-0"}, func(n *network) {
		own := signals.Row{
			Key:    signals.Key{Service: shop, Version: shop, Kind: signals.Gateway, Protocol: signals.HTTP, Cause: signals.MissingBackend},
			Counts: signals.Counts{Status5xx: 5, Errors: 5},
		}
		time.Sleep(time.Minute)
		everyFiveSeconds(10*time.Second, func() {
			n.replicas["west-0"].ReceiveGolden(reportOf("shop-gateway", "west", own, answered("a", 5, time.Second)))
		})
		problems := health.CheckTraffic(n.replicas["west-0"].Store.Traffic())
		if len(problems) != 1 || problems[0].Subject != "gateway n/shop" {
			t.Errorf("expected a problem of only the gateway, found %v", problems)
		}
	})
}
