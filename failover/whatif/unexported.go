package whatif

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/ledger"
)

// addUnexported counts the Kubernetes Services that an outage would take away although nothing may be known to call them.
func (w *World) addUnexported(doubts *Doubts, lost Outage) uint32 {
	found := map[catalog.ServiceName]bool{} // each replica of a cluster lists them
	for _, u := range w.Graph.Unexported {
		if name, err := catalog.ParseServiceName(u.Service); err == nil && lost.covers(u.Region, u.Cluster, "") {
			found[name] = true
			doubts.Add(name, ledger.Limit{Code: ledger.Unexported}.Clause())
		}
	}
	return uint32(len(found))
}
