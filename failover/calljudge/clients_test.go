package calljudge

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals/loadreport"
)

// Only a steady caller can vanish. One that works in bursts may just have finished one.
func TestClientsTellsSteadyCallersFromBursts(t *testing.T) {
	const seconds = 600
	callers := map[string]struct {
		callsIn            func(second int) bool
		isSteady, isActive bool
	}{
		"always":   {func(int) bool { return true }, true, true},
		"new":      {func(second int) bool { return second >= seconds-5 }, true, true},
		"bursts":   {func(second int) bool { return second%60 >= 55 }, false, true},
		"long ago": {func(second int) bool { return second < 5 }, false, false},
	}
	synctest.Test(t, func(t *testing.T) {
		store := loadreport.NewStore()
		for second := range seconds {
			for name, c := range callers {
				if c.callsIn(second) {
					key := loadreport.Key{Caller: name, Kind: loadreport.GRPC, Service: catalog.ServiceName{Namespace: "shop", Name: "web"}}
					store.Add(time.Now(), loadreport.Row{Key: key, Counts: loadreport.Counts{Requests: 10}})
				}
			}
			time.Sleep(time.Second)
		}
		clients, isComplete := Clients(store, 6*time.Second, true)
		if !isComplete || len(clients) != 2*len(callers) {
			t.Errorf("expected the requests and the outcomes of each caller, found %v", clients)
		}
		for _, got := range clients {
			if want := callers[got.Caller]; got.IsSteady != want.isSteady || (got.Requests+got.Outcomes > 0) != want.isActive {
				t.Errorf("found %v", got)
			}
		}
	})
}
