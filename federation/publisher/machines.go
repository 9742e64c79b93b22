package publisher

import (
	"context"
	"slices"

	"github.com/federator/federator/source"
	"github.com/federator/federator/source/setmerge"
)

// followMachines is called when the cluster's owner changes. It stops the source of the endpoints that machines have registered,
// and starts it again if this replica is the owner. The new feed is empty, because another owner may have registered machines.
func (p *Publisher) followMachines(ctx context.Context) {
	p.stopMachines()
	if _, owner := p.ownership(); !owner || p.Machines == nil {
		return
	}
	feed := &Feed{Origin: setmerge.Machine, Source: p.Machines}
	ctx, cancel := context.WithCancel(ctx)
	stopped := make(chan struct{})
	p.endMachines = func() {
		cancel()
		<-stopped
	}
	p.mu.Lock()
	p.machines = feed
	p.mu.Unlock()
	go func() {
		defer close(stopped)
		if err := feed.Source.Run(ctx, func(u source.Update) { p.handleUpdate(feed, u) }); err != nil {
			p.Log.Error("a source failed permanently", "cluster", p.Self.Cluster, "source", feed.Origin, "error", err)
		}
	}()
}

func (p *Publisher) stopMachines() {
	if p.endMachines == nil {
		return
	}
	p.endMachines()
	p.endMachines = nil
	p.mu.Lock()
	p.machines = nil
	p.mu.Unlock()
}

// allFeeds returns the configured feeds, and last that of the machines if it runs. The caller must hold the lock.
func (p *Publisher) allFeeds() []*Feed {
	if p.machines == nil {
		return p.Feeds
	}
	return append(slices.Clip(p.Feeds), p.machines)
}

// Owner returns the name of the replica that owns the local cluster, as far as this one knows.
func (p *Publisher) Owner() string {
	owned, _ := p.ownership()
	return owned.owner
}
