package errorfailover

import (
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/signals/loadreport"
	"github.com/federator/federator/test/support/must"
)

// restart replaces the replica of west with one that has no reports, and whose clients are away for a time.
func (w *world) restart(away time.Duration) {
	clients := w.clients
	w.stores["west"], w.clients = loadreport.NewStore(), nil
	w.changeLeader()
	w.run(away)
	w.clients = clients
}

func TestAnOpenBreakerOutlastsClientsThatReconnectLate(t *testing.T) {
	simulate(t, 1, `{"window":"5s"}`, func(w *world) {
		w.loadEverywhere(50)
		w.failIn("west")
		w.until(10*time.Second, "west", catalog.BreakerOpen)
		w.restart(70 * time.Second)
		w.expectShare(false, "west", 0)
	})
}

func TestATrialDoesNotEndBecauseItsClientsLostTheirReplica(t *testing.T) {
	simulate(t, 1, `{"window":"5s","pause":"2s"}`, func(w *world) {
		w.loadEverywhere(50)
		w.failIn("west")
		w.until(20*time.Second, "west", catalog.BreakerHalfOpen)
		w.restart(8 * time.Second)
		toEast := loadreport.Key{Caller: "batch", Kind: loadreport.GRPC, ClientRegion: "west", Service: shop, Version: shop, Locality: catalog.Locality{Region: "east"}}
		w.stores["west"].Add(time.Now(), loadreport.Row{Key: toEast, Counts: loadreport.Counts{Requests: 1}})
		w.clients = nil
		w.run(time.Second)
		w.expectShare(false, "west", 0)
	})
}

// routeToCanary exports a canary, and gives it a weight beside the stable version's 50.
func (w *world) routeToCanary(weight string) {
	set := exported("east")
	set.Set.Service = canary
	records := []catalog.Record{{Cluster: &catalog.Cluster{Name: "east-1"}}, exported("east"), set}
	must.OK(w.t, w.catalog.Reset(catalog.Snapshot{Region: "east", Version: catalog.Version{Epoch: 1, Seq: 2}, Records: records}, time.Now()))
	backend := func(name, weight string) string {
		return `{"service":{"namespace":"n","name":"` + name + `"},"weight":` + weight + `}`
	}
	w.put(catalog.ObjectKind(traffic.HTTPRoute.StoredAs()), shop.String(),
		`{"parents":[{"service":{"namespace":"n","name":"shop"}}],"rules":[{"backends":[`+backend("shop", "50")+`,`+backend("canary", weight)+`]}]}`)
}

func TestACanaryThatGetsNoRequestsDoesNotKeepTheBreakerClosed(t *testing.T) {
	for name, tt := range map[string]struct {
		weight string
		share  float64
	}{
		"its weight is 0 now":          {"0", 0.02},
		"its requests have just ended": {"50", 0.5},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, `{"window":"2m"}`, func(w *world) {
				w.routeToCanary("50")
				w.loadEverywhere(50)
				w.clients[0].canaryShare = tt.share
				w.run(10 * time.Second)
				w.routeToCanary(tt.weight)
				w.clients[0].canaryShare = 0
				w.failIn("west")
				w.until(10*time.Second, "west", catalog.BreakerOpen)
			})
		})
	}
}
