package objectsync

import (
	"bytes"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/egress/gateway"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/traffic"
)

// reasonConflicted means that another definition of an EgressGateway takes effect, and differs.
const reasonConflicted traffic.Reason = "Conflicted"

// readGatewayVerdicts adds the verdicts on the cluster's EgressGateways.
func (s *Syncer) readGatewayVerdicts(in *input, cond *catalog.Conditions) {
	for name, definitions := range gateway.Definitions(s.Catalog.Objects(), cond.ClusterRegion) {
		first := definitions[0]
		for _, d := range definitions {
			if d.Cluster != s.Cluster {
				continue
			}
			verdict := traffic.Condition{Reason: traffic.Accepted, Message: "the gateway is in effect in all regions"}
			switch {
			case bytes.Equal(d.Spec, first.Spec):
			case first.Cluster == "":
				verdict = traffic.Condition{Reason: reasonConflicted, Message: "it has no effect, because an admin has applied another " +
					"EgressGateway with this name; to replace that, run: federator delete egressgateway " + name}
			default:
				verdict = traffic.Condition{Reason: reasonConflicted, Message: "it has no effect, because the older EgressGateway " +
					"with this name in cluster " + first.Cluster + " differs; change or delete that one"}
			}
			origin := traffic.Origin{Kind: gateway.Kind, Cluster: s.Cluster, Name: name}
			in.accessVerdicts[origin] = access.Status{Origin: origin, Acceptance: verdict}
		}
	}
}
