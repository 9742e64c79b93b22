package svid

import (
	"context"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/wait"
)

const (
	// firstPause and maxPause bound the backoff between attempts to renew.
	firstPause = time.Second
	maxPause   = time.Minute
	// minRenewalInterval is the minimum time between two renewals, regardless of the clocks. It is lower
	// for very short lifetimes.
	minRenewalInterval = time.Minute
	// pollInterval is how often the clock and the directory are checked while nothing is due. The clock
	// may jump, as when a machine sleeps, and the files may be removed.
	pollInterval = 5 * time.Second
)

// Fetched is a verified certificate from a replica.
type Fetched struct {
	Chain [][]byte
	Leaf  *x509.Certificate
	Roots []*x509.Certificate
	// From is the address of the issuing replica, for display.
	From string
	// Upstream is as in [Bundle].
	Upstream [][]byte
}

// Keeper fetches and renews a workload's certificate, and normally stores it in a directory.
type Keeper struct {
	// Dir is the directory for the files, and ID is the workload's identity.
	Dir string
	ID  identity.ID
	// Fetch gets a certificate for a key. It must apply its own timeout.
	Fetch func(ctx context.Context, key crypto.Signer) (Fetched, error)
	Now   func() time.Time
	// Jitter returns a random number in [0, 1), so that pods that started together do not renew together.
	Jitter func() float64
	Log    *slog.Logger
	Format Format
	// Reload, if set, notifies the workload of new files. It must apply its own timeout.
	Reload func(ctx context.Context) error
	// Take, if set, gets each certificate in place of the directory.
	Take func(Bundle) error
	// Outdated, if set, triggers an immediate renewal whenever it delivers a value.
	Outdated <-chan struct{}
	// Retryable, if set, selects the errors after which Run tries again to get its first certificate.
	Retryable func(error) bool
}

// Once fetches a certificate, writes it, and tries once to reload.
func (k *Keeper) Once(ctx context.Context) (Fetched, error) {
	got, err := k.replace(ctx)
	if err != nil {
		return got, err
	}
	if err := k.reload(ctx, versionIn(k.Dir)); err != nil {
		return got, fmt.Errorf("the new certificate is in %s, but the reload failed: %w", k.Dir, err)
	}
	return got, nil
}

func (k *Keeper) replace(ctx context.Context) (Fetched, error) {
	key, err := identity.NewKey()
	if err != nil {
		return Fetched{}, err
	}
	got, err := k.Fetch(ctx, key)
	if err != nil {
		return Fetched{}, err
	}
	b := Bundle{Chain: got.Chain, Key: key, Roots: got.Roots, Upstream: got.Upstream}
	if k.Take != nil {
		return got, k.Take(b)
	}
	var mark []file
	if k.Reload != nil {
		mark = []file{{name: reloadMarker, mode: publicMode}} // removed once Reload succeeds, so a restart cannot lose it
	}
	if err = write(k.Dir, b, k.Format, mark...); errors.Is(err, errCleanup) {
		k.Log.Warn("the new certificate is in place, but old files remain", "dir", k.Dir, "error", err)
		return got, nil
	}
	return got, err
}

// attempt is like replace, but first checks that the certificate could be stored. The replicas audit each certificate, so a
// retry loop must not request them in vain.
func (k *Keeper) attempt(ctx context.Context) (Fetched, error) {
	if k.Take == nil {
		if err := prepare(k.Dir, k.Format); err != nil {
			return Fetched{}, err
		}
	}
	return k.replace(ctx)
}

func (k *Keeper) fetchFirst(ctx context.Context) (got Fetched, err error) {
	retryable := func(err error) bool { return k.Retryable != nil && k.Retryable(err) }
	err = wait.Retry(ctx, k.Log.With("id", k.ID.String()), "get the first certificate", retryable, func() (err error) {
		got, err = k.attempt(ctx)
		return err
	})
	return got, err
}

// Run keeps the certificate valid until ctx ends. An existing certificate, such as one from an init container, is kept until
// it is due. Otherwise Run fetches one at once, and returns the error unless it is Retryable. A failed renewal is retried,
// and the old files stay in place meanwhile. If files are removed, Run fetches a new certificate.
func (k *Keeper) Run(ctx context.Context) error {
	leaf, kept := k.usable()
	if !kept {
		got, err := k.fetchFirst(ctx)
		if err != nil {
			return unlessCanceled(ctx, err)
		}
		leaf = got.Leaf
		k.logInstalled(got)
	}
	due := k.renewAt(leaf)
	if kept {
		k.Log.Info("keeping the existing certificate", "id", k.ID.String(), "dir", k.Dir,
			"until", leaf.NotAfter.Format(time.RFC3339), "due", due.Format(time.RFC3339))
	}
	gracePeriod := pollInterval // how long a certificate may be dated in the future before it is replaced
	for {
		stopReloading := k.keepReloading(ctx) // calls k.Reload in the background until it succeeds
		got, ok := k.renew(ctx, leaf, due, gracePeriod)
		stopReloading()
		if !ok {
			return nil
		}
		leaf = got.Leaf
		k.logInstalled(got)
		// A certificate that is still not valid after gracePeriod is replaced. If this machine's clock is behind, that applies
		// to every new one, so back off.
		if k.Now().Before(leaf.NotBefore) {
			gracePeriod = wait.Backoff(gracePeriod, pollInterval, identity.Life(leaf))
		} else {
			gracePeriod = pollInterval
		}
		// If this machine's clock is ahead, a new certificate may be due at once. Do not renew in a tight loop.
		earliest := k.Now().Add(min(minRenewalInterval, max(firstPause, identity.Life(leaf)/4)))
		due = k.renewAt(leaf)
		if due.Before(earliest) {
			due = earliest
		}
	}
}

// renewAt is at most half a lifetime away, even for a certificate that is dated in the future.
func (k *Keeper) renewAt(leaf *x509.Certificate) time.Time {
	due, latest := identity.RenewAt(leaf, k.Jitter()), k.Now().Add(identity.Life(leaf)/2)
	if due.After(latest) {
		return latest
	}
	return due
}

// usable returns the certificate in the directory, and false if a new one is needed.
func (k *Keeper) usable() (*x509.Certificate, bool) {
	if k.Take != nil {
		return nil, false
	}
	leaf, err := Load(k.Dir, k.ID)
	if err != nil {
		k.Log.Warn("replacing the existing certificate", "error", err)
	}
	return leaf, leaf != nil && k.Now().Before(leaf.NotAfter) && !k.Now().Before(leaf.NotBefore) && k.Format.isIn(k.Dir)
}

// renew waits until the certificate is due, and retries until it is renewed. It returns false if ctx ends.
func (k *Keeper) renew(ctx context.Context, old *x509.Certificate, due time.Time, gracePeriod time.Duration) (Fetched, bool) {
	if !k.waitUntil(ctx, old, due, gracePeriod) {
		return Fetched{}, false
	}
	pause := firstPause
	since := k.Now()
	for {
		got, err := k.attempt(ctx)
		if err == nil {
			return got, true
		}
		if ctx.Err() != nil {
			return Fetched{}, false
		}
		level := slog.LevelWarn
		left := old.NotAfter.Sub(k.Now())
		if left <= 0 {
			level = slog.LevelError
		}
		k.Log.Log(ctx, level, "could not renew; trying again", "id", k.ID.String(), "until", old.NotAfter.Format(time.RFC3339),
			"left", left.Round(time.Second), "pause", pause, "error", err)
		if k.Take == nil {
			recordFailure(k.Dir, since, err)
		}
		if !wait.For(ctx, pause+time.Duration(k.Jitter()*float64(pause))) {
			return Fetched{}, false
		}
		longestPause := min(maxPause, max(firstPause, identity.Life(old)/32)) // leaves many attempts before the expiry
		pause = wait.Backoff(pause, firstPause, longestPause)
	}
}

func (k *Keeper) logInstalled(got Fetched) {
	k.Log.Info("installed a certificate", "id", k.ID.String(), "dir", k.Dir, "until", got.Leaf.NotAfter.Format(time.RFC3339), "from", got.From)
}

// waitUntil waits until the wall clock reaches at. It returns false if ctx ends first.
//
// The certificate expires by the peers' clocks, so this machine's clock must not be able to delay the renewal. The wait is
// split into short sleeps to notice a clock that jumps forward. It is also limited to its initial length, in case the clock
// is set back. It ends early if the files are gone, or if the certificate is still not valid after gracePeriod, because the
// issuer's clock may have been ahead.
func (k *Keeper) waitUntil(ctx context.Context, leaf *x509.Certificate, at time.Time, gracePeriod time.Duration) bool {
	for longest, waited := at.Sub(k.Now()), time.Duration(0); ; {
		left := min(at.Sub(k.Now()), longest-waited)
		if left <= 0 {
			return ctx.Err() == nil
		}
		pause := min(left, pollInterval)
		select {
		case <-ctx.Done():
			return false
		case <-k.Outdated:
			return true
		case <-time.After(pause):
			waited += pause
		}
		if waited >= gracePeriod && k.Now().Before(leaf.NotBefore) {
			k.Log.Warn("the certificate is not valid yet; fetching a new one. Check the clocks of this machine and of the replicas",
				"id", k.ID.String(), "notBefore", leaf.NotBefore.Format(time.RFC3339))
			return true
		}
		if k.Take == nil && !hasFiles(k.Dir, formatIn(k.Dir, k.Format)) {
			k.Log.Warn("files are missing; fetching a new certificate", "id", k.ID.String(), "dir", k.Dir)
			return true
		}
	}
}

// unlessCanceled returns the result of Run after a failure, which is nil if ctx has ended.
func unlessCanceled(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("no certificate: %w", err)
}
