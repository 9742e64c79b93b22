package svid

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/test/support/must"
)

// runFor runs a keeper for a while of virtual time.
func runFor(t *testing.T, k *Keeper, duration time.Duration) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), duration)
	defer cancel()
	must.OK(t, k.Run(ctx))
}

// The cases are consecutive runs on one directory. The reload that fails in the first run is still pending in the second.
func TestReloadRunsOncePerCertificate(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		k := newAuthority(t).keeper(dir)
		var failures, reloads int
		k.Reload = func(context.Context) error {
			failures--
			if failures >= 0 {
				return errUnavailable
			}
			reloads++
			return nil
		}
		for _, run := range []struct {
			what           string
			failures, want int
			duration       time.Duration
		}{
			{what: "in which every reload fails", failures: 1000, want: 0, duration: time.Minute},
			{what: "with a pending reload that fails at first", failures: 3, want: 1, duration: time.Minute},
			{what: "with nothing new", failures: 0, want: 0, duration: time.Minute},
			// Certificates last an hour, and are renewed at 30, 60 and 90 minutes.
			{what: "through three renewals", failures: 0, want: 3, duration: 100 * time.Minute},
		} {
			failures, reloads = run.failures, 0
			runFor(t, k, run.duration)
			if reloads != run.want {
				t.Errorf("a run %s: expected %d reloads, found %d", run.what, run.want, reloads)
			}
		}
	})
}

// Certificates last an hour, and are renewed after half of that, even though the workload's reload never returns.
func TestReloadThatHangsDelaysNoRenewal(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		a := newAuthority(t)
		k := a.keeper(dir)
		k.Reload = func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
		runFor(t, k, 100*time.Minute)
		if a.issued.Load() != 4 {
			t.Errorf("expected 4 certificates (at 0, 30, 60 and 90 minutes), found %d", a.issued.Load())
		}
	})
}

// Check names the reason: missing files, a workload reload that has been failing for over a minute, or an expired certificate.
func TestCheckExplainsUnusableCertificate(t *testing.T) {
	k := newAuthority(t).keeper(t.TempDir())
	const noError = "<nil>" // how a nil error prints
	expectCheck := func(after time.Duration, want string) {
		t.Helper()
		if _, err := Check(k.Dir, time.Now().Add(after)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("after %s: expected %q, found %v", after, want, err)
		}
	}
	expectCheck(0, "no such file")
	k.Reload = func(context.Context) error { return errUnavailable }
	if _, err := k.Once(t.Context()); !errors.Is(err, errUnavailable) {
		t.Fatalf("expected the error of the reload, found %v", err)
	}
	expectCheck(0, noError) // no error: a reload may be pending for slowReload
	expectCheck(2*time.Minute, "no reload has succeeded")
	k.Reload = func(context.Context) error { return nil }
	_, err := k.Once(t.Context())
	must.OK(t, err)
	expectCheck(2*time.Minute, noError)
	expectCheck(2*time.Hour, "expired at") // the test CA issues certificates for an hour
}

// Check fails once the workload's reload has been pending for slowReload, measured by the age of a marker file. A renewal must
// not reset that age. Only a successful reload does.
func TestRenewalDoesNotHideThatReloadsFail(t *testing.T) {
	k := newAuthority(t).keeper(t.TempDir())
	renew := func(reloadErr error) {
		t.Helper()
		k.Reload = func(context.Context) error { return reloadErr }
		if _, err := k.Once(t.Context()); !errors.Is(err, reloadErr) {
			t.Fatalf("expected %v, found %v", reloadErr, err)
		}
	}

	// A reload fails, and its marker is backdated beyond the limit.
	renew(errUnavailable)
	failingSince := time.Now().Add(-2 * slowReload)
	must.OK(t, os.Chtimes(filepath.Join(k.Dir, currentLink, reloadMarker), failingSince, failingSince))
	for range 3 {
		renew(errUnavailable)
		if _, err := Check(k.Dir, time.Now()); !strings.Contains(fmt.Sprint(err), "no reload has succeeded") {
			t.Fatalf("expected the check to fail after a renewal, found %v", err)
		}
	}

	// One reload succeeds, and the next fails again.
	renew(nil)
	renewed := time.Now()
	renew(errUnavailable)
	if _, err := Check(k.Dir, renewed.Add(slowReload/2)); err != nil {
		t.Errorf("expected a new grace period after a reload has succeeded, found %v", err)
	}
}
