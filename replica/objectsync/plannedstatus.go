package objectsync

import (
	"bytes"
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/kube"
)

const (
	// fieldManager is the name under which the API server records the writes.
	fieldManager = "federator"
	// The rate of status updates, in the cluster and in one namespace.
	clusterStatusEvery   = 100 * time.Millisecond
	namespaceStatusEvery = 200 * time.Millisecond
	statusBurst          = 10
)

// queueStatuses hands the status updates of a plan to the status writer.
func (s *Syncer) queueStatuses(planned []statusUpdate) {
	var updates []*kube.StatusUpdate
	for _, u := range planned {
		write := func(ctx context.Context) error { return s.writeStatus(ctx, u) }
		updates = append(updates, &kube.StatusUpdate{Kind: string(u.kind.name), Object: u.object, Status: u.status, Write: write})
	}
	s.statuses.Replace(updates)
}

func (s *Syncer) writeStatus(ctx context.Context, u statusUpdate) error {
	i, _ := s.watcher.informerOf(u.kind)
	err := kube.WriteStatus(ctx, s.API.Resource(i.resource), fieldManager, u.object, u.status)
	s.metrics.countStatus(u.kind, err)
	if err == nil && u.event != (event{}) {
		on := &corev1.ObjectReference{
			APIVersion: u.object.GetAPIVersion(),
			Kind:       u.object.GetKind(),
			Namespace:  u.object.GetNamespace(),
			Name:       u.object.GetName(),
			UID:        u.object.GetUID(),
		}
		s.RecordEvent(on, u.event.Warning, u.event.Reason, brief.Clip(u.event.Message, maxEvent, "..."))
	}
	return err
}

// reasonConflicted means that another definition of an EgressGateway takes effect, and differs.
const reasonConflicted traffic.Reason = "Conflicted"

// readGatewayVerdicts adds the verdicts on the cluster's EgressGateways.
func (s *Syncer) readGatewayVerdicts(in *input, cond *catalog.Conditions) {
	for name, definitions := range gateway.Definitions(s.Catalog.Objects(gateway.StoredAs, gateway.CopiedAs), cond.ClusterRegion) {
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
