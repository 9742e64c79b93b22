package imports

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// LeaseName is the Lease whose holder writes the imports of its cluster.
const LeaseName = "federator-imports"

// The Lease timings are those of Kubernetes' own controllers. A holder that has not renewed for
// renewDeadline stops well before another replica can acquire the Lease. [Writer.campaign]
// enforces that itself, because client-go's elector counts from the next planned renewal, and
// reports the loss only after trying to release the Lease.
const (
	leaseDuration = 15 * time.Second
	renewDeadline = 10 * time.Second
	retryPeriod   = 2 * time.Second
)

// startupWait is how long the first plans wait for their optional inputs. Without those inputs the
// writer would change objects and then change them back. The wait is limited, so that
// unreadable nodes or ServiceExports, or an unreachable region, cannot block all imports.
const startupWait = 5 * time.Second

// eligibilityInterval is how often the writer checks whether this replica may write. recheckInterval is
// how often it checks whether an unreadable kind has become readable.
const (
	eligibilityInterval = 500 * time.Millisecond
	recheckInterval     = 2 * time.Second
)

// Run competes for the Lease, and writes the imports while this replica holds it, until ctx ends. The cluster's informers
// must be running.
func (w *Writer) Run(ctx context.Context) error {
	if !w.waitForSync(ctx) {
		return ctx.Err()
	}
	defer w.giveBackIfLast(ctx)
	stop := w.events.start(ctx, w.cfg.Kube.Core)
	defer stop()
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { w.recordNotices(ctx) })
	background.Go(func() { w.standBy(ctx) })
	for w.awaitEligibility(ctx) {
		if err := w.whileEligible(ctx, w.campaign); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// awaitEligibility waits until this replica may write. It returns false if the context has ended.
func (w *Writer) awaitEligibility(ctx context.Context) bool {
	if ctx.Err() != nil || w.cfg.May() {
		return ctx.Err() == nil
	}
	w.cfg.Logger.Info("this replica is not eligible to write the cluster's imports; leaving that to another replica", "cluster", w.cfg.Cluster)
	defer w.pollLease(ctx)()
	return pollUntil(ctx, eligibilityInterval, w.cfg.May)
}

// whileEligible runs do, and cancels it when this replica may no longer write.
func (w *Writer) whileEligible(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	var polling sync.WaitGroup
	defer polling.Wait()
	defer cancel()
	polling.Go(func() {
		pollUntil(ctx, eligibilityInterval, func() bool { return !w.cfg.May() })
		cancel()
	})
	return do(ctx)
}

// pollUntil polls a condition until it holds. It returns false if the context ends first.
func pollUntil(ctx context.Context, every time.Duration, holds func() bool) bool {
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	for !holds() {
		select {
		case <-ctx.Done():
			return false
		case <-ticker.C:
		}
	}
	return true
}

// waitForSync waits until the required informers have synced, and a limited time for the optional inputs.
func (w *Writer) waitForSync(ctx context.Context) bool {
	defer w.pollLease(ctx)()
	return pollUntil(ctx, 20*time.Millisecond, w.readable) && w.awaitOptionalInputs(ctx)
}

// readable reports whether every required informer has synced or has been failing for a while.
// The writer then does what it can without the missing kinds (see [Facts]).
func (w *Writer) readable() bool {
	for _, n := range w.needed {
		if n.synced() {
			continue
		}
		if since, err := w.lacking(n.resource); err == nil || time.Since(since) < startupWait {
			return false
		}
	}
	return true
}

// unreadable returns why a required kind cannot be read, or nil.
func (w *Writer) unreadable() error {
	for _, n := range w.needed {
		if n.synced() {
			continue
		}
		if _, err := w.lacking(n.resource); err != nil {
			return err
		}
		return fmt.Errorf("the cluster's %s have not been read yet", n.resource)
	}
	return nil
}

// pollLease polls the Lease until stop is called. This detects an outage of the API server
// while the replica is not taking part in the election.
func (w *Writer) pollLease(ctx context.Context) (stop func()) {
	pollCtx, stopPolling := context.WithCancel(ctx)
	var polling sync.WaitGroup
	polling.Go(func() {
		lease := w.leases(nil).Leases(w.cfg.Namespace) // reading needs no callback for renewals
		ticker := time.NewTicker(retryPeriod)
		defer ticker.Stop()
		for {
			select {
			case <-pollCtx.Done():
				return
			case <-ticker.C:
			}
			ctx, cancel := context.WithTimeout(pollCtx, retryPeriod)
			_, _ = lease.Get(ctx, LeaseName, metav1.GetOptions{}) // the client records the result in w.api
			cancel()
		}
	})
	return func() { stopPolling(); polling.Wait() }
}

// awaitOptionalInputs waits a limited time for the optional informers, and until the zones and the latencies and paths to
// other regions are known (Settled). It returns false if the context ends.
func (w *Writer) awaitOptionalInputs(ctx context.Context) bool {
	deadline := time.Now().Add(startupWait)
	unread := func(synced cache.InformerSynced) bool { return !synced() }
	return pollUntil(ctx, 20*time.Millisecond, func() bool {
		return !slices.ContainsFunc(w.optional, unread) && w.cfg.Settled() || !time.Now().Before(deadline)
	})
}

// campaign acquires the Lease, and writes until the Lease is lost. When ctx ends, it stops writing before it releases the
// Lease.
func (w *Writer) campaign(ctx context.Context) error {
	elected := make(chan context.Context, 1)
	writing, stopWriting := context.WithCancel(ctx)
	defer stopWriting()
	renewTimeout := time.AfterFunc(renewDeadline, stopWriting)
	renewTimeout.Stop() // the timer starts when the Lease is acquired
	defer renewTimeout.Stop()
	elector, err := leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Lock: &resourcelock.LeaseLock{
			LeaseMeta:  metav1.ObjectMeta{Namespace: w.cfg.Namespace, Name: LeaseName},
			Client:     w.leases(func(begun time.Time) { renewTimeout.Reset(renewDeadline - time.Since(begun)) }),
			LockConfig: resourcelock.ResourceLockConfig{Identity: w.cfg.Replica},
		},
		LeaseDuration: leaseDuration, RenewDeadline: renewDeadline, RetryPeriod: retryPeriod, ReleaseOnCancel: true,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(ctx context.Context) { elected <- ctx },
			OnStoppedLeading: func() {},
		},
		Name: LeaseName,
	})
	if err != nil {
		return fmt.Errorf("kubernetes imports: election of the writer: %w", err)
	}
	election, resign := context.WithCancel(context.WithoutCancel(ctx))
	defer resign()
	electorDone := make(chan struct{})
	go func() {
		defer close(electorDone)
		elector.Run(election)
	}()
	select {
	case <-ctx.Done():
	case <-electorDone:
	case held := <-elected:
		w.whileHeld(writing, held)
	}
	resign()
	<-electorDone
	return nil
}

func (w *Writer) leases(renewed func(time.Time)) leases {
	return leases{LeasesGetter: w.cfg.Kube.Core.CoordinationV1(), api: &w.api, replica: w.cfg.Replica, renewed: renewed}
}

// whileHeld leads until either context ends.
func (w *Writer) whileHeld(ctx, held context.Context) {
	both, cancel := context.WithCancel(held)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	w.lead(both)
}
