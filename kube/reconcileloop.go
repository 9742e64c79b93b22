package kube

import (
	"context"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
)

// idleFactor limits the share of a core that planning takes while changes keep coming.
const idleFactor = 10

// ReconcileLoop calls a controller whenever the cluster's objects or the federation's may have changed.
type ReconcileLoop struct {
	Catalog *catalog.Catalog
	// Wake receives a value when an object in the cluster changes.
	Wake <-chan struct{}
	// Concerns, if set, selects the services whose changes matter. All other changes of the catalog always matter.
	Concerns func(catalog.ServiceName) bool
	// Debounce is how long changes are batched, at least.
	Debounce time.Duration
	// Resync is how often Reconcile is called without a change, which retries failed writes to the federation.
	Resync time.Duration
	// Reconcile makes a plan and executes it. It returns how long the planning took.
	Reconcile func(context.Context) time.Duration
}

// Run reconciles until ctx ends.
func (l ReconcileLoop) Run(ctx context.Context) {
	changes := l.Catalog.Watch()
	defer changes.Close()
	resync := time.NewTicker(l.Resync)
	defer resync.Stop()
	for ctx.Err() == nil {
		planning := l.Reconcile(ctx)
		l.awaitChange(ctx, changes, resync.C)
		wait.For(ctx, min(max(l.Debounce, idleFactor*planning), l.Resync))
	}
}

func (l ReconcileLoop) awaitChange(ctx context.Context, changes *catalog.Watch, resync <-chan time.Time) {
	for {
		select {
		case <-ctx.Done():
		case <-l.Wake:
		case <-resync:
		case <-changes.Changed():
			changed := changes.Take()
			concerned := l.Concerns != nil && slices.ContainsFunc(changed.Services, l.Concerns)
			if !changed.All && !changed.Conditions && !concerned {
				continue
			}
		}
		return
	}
}
