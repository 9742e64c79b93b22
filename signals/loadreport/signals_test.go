package loadreport

import (
	"errors"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

func TestSignalsReachTheRegionAndCountAsNoRequests(t *testing.T) {
	inNetwork(t, []string{"west-0", "west-1", "east-0"}, func(n *network) {
		service := catalog.ServiceName{Namespace: "shop", Name: "checkout"}
		key := Key{Caller: "web", Kind: Quiet, ClientRegion: "west", Service: service, Version: service}
		time.Sleep(time.Second)
		n.replicas["west-0"].ReceiveSignals(Rows{{key, Counts{Requests: 7}}})
		n.expectRequests(0, "west-0", "west-1", "east-0")
		for name, want := range map[string]uint64{"west-0": 7, "west-1": 7, "east-0": 0} {
			store := n.replicas[name].Store
			quiet, waiting := store.Signals(Quiet, Query{Service: service}).Rows, store.Signals(Waiting, Query{Service: service}).Rows
			if quiet.Total().Requests != want || len(waiting) > 0 {
				t.Errorf("%s: expected %d, found %v and %v", name, want, quiet, waiting)
			}
		}
	})
}

func TestARegionRecoversForAWhileAfterAReplicaFailsOrRestarts(t *testing.T) {
	for name, fault := range map[string]func(*network){
		"restart": func(n *network) { n.restart("west-1") },
		"failure": func(n *network) { n.fail("west-1", errors.New("down")) },
	} {
		inNetwork(t, []string{"west-0", "west-1", "east-0"}, func(n *network) {
			founded := time.Now()
			expect := func(after time.Duration, replica string, want bool) {
				time.Sleep(after)
				if found := n.replicas[replica].Store.Recovering(founded, time.Now()); found != want {
					t.Errorf("%s: %s after %s: expected recovering to be %t", name, replica, time.Since(founded), want)
				}
			}
			expect(time.Minute, "west-0", false)
			fault(n)
			expect(2*holdTimeout, "west-0", true)
			expect(0, "west-1", name == "restart")
			expect(0, "east-0", false)
			expect(ReconnectWithin, "west-0", false)
		})
	}
}
