package objectsync

import (
	"bytes"
	"context"
	"sync"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/egress/gateway"
	"github.com/federator/federator/internal/kube/crdsync"
	"github.com/federator/federator/internal/kube/writelimit"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/traffic"
)

const (
	// fieldManager is the name under which the API server records the writes.
	fieldManager = "federator"
	// The rate of status updates, in the cluster and in one namespace.
	clusterStatusEvery   = 100 * time.Millisecond
	namespaceStatusEvery = 200 * time.Millisecond
	statusBurst          = 10
)

// plannedStatuses holds the updates of the latest plan for the [StatusWriter].
type plannedStatuses struct {
	*Syncer
	source StatusSource

	mu     sync.Mutex
	wanted map[statusKey]*StatusUpdate
}

func newPlannedStatuses(s *Syncer) *plannedStatuses {
	p := &plannedStatuses{Syncer: s}
	p.source = StatusSource{
		FieldManager: fieldManager,
		Limit:        writelimit.New(clusterStatusEvery, statusBurst, namespaceStatusEvery, statusBurst),
		Next:         p.next,
		Attempted:    p.attempted,
	}
	return p
}

// replace replaces all updates that are not written yet.
func (p *plannedStatuses) replace(updates []statusUpdate) {
	wanted := make(map[statusKey]*StatusUpdate, len(updates))
	for _, u := range updates {
		i, _ := p.watcher.informerOf(u.kind)
		name := traffic.Name{Namespace: u.object.GetNamespace(), Name: u.object.GetName()}
		wanted[statusKey{kind: u.kind.name, Name: name}] = &StatusUpdate{i.resource, u.object, u.status}
	}
	p.mu.Lock()
	before := p.wanted
	p.wanted = wanted
	p.mu.Unlock()
	for _, u := range updates { // in the order of the plan
		p.Statuses.Add(&p.source, u.kind.name, traffic.Name{Namespace: u.object.GetNamespace(), Name: u.object.GetName()})
	}
	for key := range before {
		if wanted[key] == nil { // so that the writer forgets it
			p.Statuses.Add(&p.source, key.kind, key.Name)
		}
	}
}

func (p *plannedStatuses) next(kind traffic.Kind, name traffic.Name) *StatusUpdate {
	if !p.Leading() {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.wanted[statusKey{kind: kind, Name: name}]
}

func (p *plannedStatuses) attempted(ctx context.Context, kind traffic.Kind, u *StatusUpdate, err error) {
	p.metrics.statuses.WithLabelValues(string(kind), crdsync.Result(err)).Inc()
	if err == nil {
		p.recordEvent(ctx, u)
	}
}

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
