package grants

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/kinds/egress/gateway"
)

// publishEvery is how often the record is compared with the cluster's objects, while the federation has a gateway.
const publishEvery = 500 * time.Millisecond

// Publisher keeps the record of the replica's cluster up to date.
type Publisher struct {
	Cluster  string
	Catalog  *catalog.Catalog
	External *external.Directory
	// Pods is nil unless the cluster has sidecars. Leading then reports whether this replica is the cluster's writer.
	Pods    sidecar.Directory
	Leading func() bool
	Raft    feature.Raft
	Log     *slog.Logger

	failure atomic.Pointer[Failure]
}

// Failure says since when and why the record cannot be written.
type Failure struct {
	Since  time.Time
	Reason string
}

// Feature returns what a replica runs for egress gateways.
func (p *Publisher) Feature() feature.Feature {
	return feature.Feature{
		Run:      []func(context.Context) error{p.run},
		Snapshot: func() feature.Snapshot { return Snapshot{Source: p.External, Failure: p.failure.Load()} },
	}
}

func (p *Publisher) run(ctx context.Context) error {
	if p.Pods == nil {
		return nil
	}
	watch := p.Catalog.Watch()
	defer watch.Close()
	failures := feature.ErrorLog{Log: p.Log, Message: "could not tell the egress gateways what this cluster may call; trying again"}
	feature.Loop(ctx, failures, func(ctx context.Context) (feature.Next, error) {
		err := p.publish(ctx)
		p.note(err)
		if err == nil && len(p.External.Gateways()) == 0 {
			return feature.Next{Objects: watch}, nil
		}
		return feature.Next{Poll: publishEvery}, err
	})
	return nil
}

func (p *Publisher) publish(ctx context.Context) error {
	if !p.Pods.Ready() || !p.Leading() {
		return nil
	}
	key := catalog.ObjectKey{Kind: gateway.GrantsKind, Name: p.Cluster}
	return feature.WriteRecord(ctx, p.Raft, key, Of(p.External.ThroughGateways(), p.Pods.Egress))
}

func (p *Publisher) note(err error) {
	switch last := p.failure.Load(); {
	case err == nil:
		p.failure.Store(nil)
	case last == nil:
		p.failure.Store(&Failure{Since: time.Now(), Reason: err.Error()})
	default:
		p.failure.Store(&Failure{Since: last.Since, Reason: err.Error()})
	}
}
