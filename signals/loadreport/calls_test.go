package loadreport

import (
	"slices"
	"testing"
	"time"
)

// "check" names a caller as soon as its report has arrived. A user who then enforces a policy must be warned of it too.
func TestCallsIncludeTheNewestReports(t *testing.T) {
	inNetwork(t, []string{"west-0"}, func(n *network) {
		time.Sleep(time.Minute)
		replica := n.replicas["west-0"]
		replica.Receive(Rows{row("proxyless", "a", 1, 0)}, 0)
		replica.ReceiveGolden(reportOf("sidecar", "west", answered("a", 1, time.Second)))

		calls, _, _ := replica.Store.Calls(5 * time.Minute)
		for _, account := range []string{"proxyless", "sidecar"} {
			if !slices.ContainsFunc(calls, func(c Call) bool { return c.Caller == id(account) && c.Requests > 0 }) {
				t.Errorf("expected a call of %s, found %+v", account, calls)
			}
		}
	})
}
