package deadnodes

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var codeNodeUnreachable = problem.Services.Declare("node-unreachable", problem.Warning, "Node does not answer",
	problem.See("failover.md#dead-nodes"))

// Snapshot has the withdrawn pods of each service. The slices are never modified.
type Snapshot map[catalog.ServiceName][]Pod

// Reasons says why endpoints of a service are withdrawn, by their ID.
func (w *Watcher) Reasons(service catalog.ServiceName) map[string]string {
	w.mu.Lock()
	defer w.mu.Unlock()
	reasons := map[string]string{}
	for _, pod := range w.withdrawn[service] {
		reasons[pod.Endpoint.ID] = "its node " + pod.Node.Name + " does not answer"
	}
	return reasons
}

// Addresses lists the addresses of the withdrawn pods, in order.
func (w *Watcher) Addresses() []netip.Addr {
	w.mu.Lock()
	defer w.mu.Unlock()
	var addresses []netip.Addr
	for _, pods := range w.withdrawn {
		for _, pod := range pods {
			addresses = append(addresses, pod.Endpoint.Address)
		}
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	return slices.Compact(addresses)
}

// Snapshot returns the withdrawn pods.
func (w *Watcher) Snapshot() feature.Snapshot {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.withdrawn)
}

// Examine implements [feature.Snapshot].
func (r Snapshot) Examine(facts *feature.Facts) (out []feature.Problem) {
	services := map[string][]catalog.ServiceName{} // by node, once for each endpoint
	for _, service := range slices.SortedFunc(maps.Keys(r), catalog.ServiceName.Compare) {
		for _, pod := range r[service] {
			services[pod.Node.Name] = append(services[pod.Node.Name], service)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(services)) {
		out = append(out, feature.Problem{
			Code:     codeNodeUnreachable,
			Subject:  "node " + name + " in cluster " + facts.Cluster,
			Expected: "a node with ready pods answers",
			Found:    fmt.Sprintf("it has stopped answering, so %d endpoint(s) are withdrawn", len(services[name])),
			Affects:  feature.Scope{Services: slices.Compact(services[name]), Clusters: []string{facts.Cluster}},
			Action:   "check the node and its network: kubectl describe node " + name,
		})
	}
	return out
}
