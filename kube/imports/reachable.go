package imports

import (
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/locality"
)

// conditionReachable says whether this cluster can use the exporting clusters of other networks.
// Only the imports of services with such clusters have it.
const conditionReachable = "Reachable"

// The reasons of [conditionReachable]. If it is false, it lists all that apply.
const (
	reasonThroughGateways = "ThroughGateways"
	reasonHeadless        = "Headless"
	reasonProtocol        = "UnsupportedProtocol"
	reasonNoGateway       = "NoGateway"
	reasonNoPath          = "NoPath"
	reasonNoLane          = "NoLane" // no port of the local gateways forwards to the endpoint yet
)

// maxNamedClusters limits the clusters that a message names for one obstacle.
const maxNamedClusters = 10

// obstacle is why some or all endpoints of a cluster in another network are unusable.
type obstacle struct{ reason, text string }

// obstacles returns what keeps this cluster from using a backend in another network.
func (in *Input) obstacles(b *catalog.Backend) (found []obstacle) {
	if in.Service.Headless || b.Set.Headless {
		return []obstacle{{reasonHeadless, "gateways cannot carry a headless service"}}
	}
	isTCP := func(p catalog.Port) bool { return p.Protocol == catalog.TCP }
	if !slices.ContainsFunc(b.Set.Ports, isTCP) {
		return []obstacle{{reasonProtocol, "gateways carry only TCP, and the service has no TCP port"}}
	}
	if slices.ContainsFunc(b.Set.Ports, func(p catalog.Port) bool { return !isTCP(p) }) {
		found = append(found, obstacle{reasonProtocol, "gateways carry only the TCP ports, not UDP or SCTP"})
	}
	t := in.topology()
	switch t.Paths[b.Region].State {
	case catalog.PathNoLocalGateway:
		return append(found, obstacle{reasonNoGateway, "this cluster's network " + t.Network() + " has no ready gateway"})
	case catalog.PathNoRemoteGateway:
		return append(found, obstacle{reasonNoGateway, "network " + t.NetworkOf(b.Region) + " has no gateway with an advertised address"})
	case catalog.PathDown:
		return append(found, obstacle{reasonNoPath, "the gateways of network " + t.NetworkOf(b.Region) + " do not answer"})
	}
	for _, p := range b.Set.Ports {
		lacksLane := func(e catalog.Endpoint) bool { return b.Lanes.Number(p.Number, e.Slot) == 0 }
		if isTCP(p) && slices.ContainsFunc(b.Set.Endpoints, lacksLane) {
			return append(found, obstacle{reasonNoLane, "some endpoints have no open lane on the local gateways"})
		}
	}
	return found
}

// reachableCondition returns the condition of an import that spans networks. Its message has no
// counts, so that a change of endpoints does not rewrite it.
func (in *Input) reachableCondition() metav1.Condition {
	var order []obstacle
	clusters := map[obstacle][]string{}
	for _, b := range locality.AllBackends(in.Service) {
		if !in.topology().Remote(b.Region) {
			continue
		}
		for _, o := range in.obstacles(&b) {
			if clusters[o] == nil {
				order = append(order, o)
			}
			clusters[o] = lists.AppendNew(clusters[o], b.Set.Cluster)
		}
	}
	if len(order) == 0 {
		return condition(conditionReachable, true, reasonThroughGateways, "the clusters of other networks are reached through gateways")
	}
	var reasons, messages []string
	for _, o := range order {
		subject := "cluster"
		if len(clusters[o]) > 1 {
			subject = "clusters"
		}
		reasons = append(reasons, o.reason)
		messages = append(messages, fmt.Sprintf("%s %s: %s", subject, brief.List(clusters[o], maxNamedClusters), o.text))
	}
	slices.Sort(reasons)
	return condition(conditionReachable, false, strings.Join(slices.Compact(reasons), ","), strings.Join(messages, "; "))
}
