package svid

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/must"
)

// Certificates last an hour, so one is fetched at the start and another every 30 minutes: 12 in five and a half hours.
func TestKeeperRenewsAtHalfLifeWithNewKey(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		a := newAuthority(t)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- a.keeper(dir).Run(ctx) }()
		synctest.Wait()
		if a.issued.Load() != 1 {
			t.Fatalf("%d certificates at the start, want 1", a.issued.Load())
		}
		time.Sleep(29 * time.Minute)
		synctest.Wait()
		if a.issued.Load() != 1 {
			t.Errorf("%d certificates before half of the lifetime, want 1", a.issued.Load())
		}
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		if a.issued.Load() != 2 {
			t.Errorf("%d certificates after half of the lifetime, want 2", a.issued.Load())
		}
		time.Sleep(5 * time.Hour)
		synctest.Wait()
		if a.issued.Load() != 12 {
			t.Errorf("%d certificates in five and a half hours, want 12", a.issued.Load())
		}
		if n := len(slices.Compact(keyIDs(t, a))); n != 12 {
			t.Errorf("%d keys for 12 certificates", n)
		}
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func keyIDs(t *testing.T, a *authority) []string {
	t.Helper()
	var out []string
	for _, k := range a.keys {
		spki, err := identity.MarshalPublic(k)
		must.OK(t, err)
		out = append(out, identity.SPKIKeyID(spki).String())
	}
	slices.Sort(out)
	return out
}

// Renewal is due after 30 minutes, and its first 20 attempts fail. With backoff, at most ten of them fall in the first five minutes.
func TestKeeperRetriesAndKeepsOldFiles(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		a := newAuthority(t)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- a.keeper(dir).Run(ctx) }()
		synctest.Wait()
		a.failuresLeft.Store(20) // the retries take about twelve minutes
		time.Sleep(35 * time.Minute)
		synctest.Wait()
		if leaf, err := Load(dir, web()); err != nil || leaf == nil || a.issued.Load() != 1 {
			t.Errorf("expected the old certificate, found %v, %v", leaf, err)
		}
		if attempts := 20 - a.failuresLeft.Load(); attempts == 0 || attempts > 10 {
			t.Errorf("expected 1 to 10 attempts, found %d", attempts)
		}
		time.Sleep(20 * time.Minute)
		synctest.Wait()
		if a.issued.Load() != 2 {
			t.Errorf("%d certificates after the issuer has recovered, want 2", a.issued.Load())
		}
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func TestKeeperExitsIfFirstFetchFails(t *testing.T) {
	a := newAuthority(t)
	a.failuresLeft.Store(1)
	if err := a.keeper(t.TempDir()).Run(t.Context()); !errors.Is(err, errUnavailable) {
		t.Errorf("expected the error of the fetch, found %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	a.failuresLeft.Store(1)
	if err := a.keeper(t.TempDir()).Run(ctx); err != nil {
		t.Errorf("cancellation must not be an error: %v", err)
	}
}

// The keeper starts when a certificate of one hour is 10 minutes old, so renewal is due 20 minutes later.
func TestKeeperReusesExistingCertificateUntilDue(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		a := newAuthority(t)
		_, err := a.keeper(dir).Once(t.Context())
		must.OK(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		time.Sleep(10 * time.Minute)
		var logs bytes.Buffer
		keeper := a.keeper(dir)
		keeper.Log = slog.New(slog.NewTextHandler(&logs, nil))
		go func() { done <- keeper.Run(ctx) }()
		synctest.Wait()
		if a.issued.Load() != 1 {
			t.Errorf("%d certificates, want only the existing one", a.issued.Load())
		}
		due := time.Now().Add(20 * time.Minute).UTC().Format(time.RFC3339)
		time.Sleep(21 * time.Minute)
		synctest.Wait()
		if a.issued.Load() != 2 {
			t.Errorf("%d certificates after the renewal is due, want 2", a.issued.Load())
		}
		cancel()
		must.OK(t, <-done)
		if text := logs.String(); !strings.Contains(text, "keeping the existing certificate") ||
			!strings.Contains(text, web().String()) || !strings.Contains(text, "due="+due) {
			t.Errorf("expected a log line about the kept certificate, due at %s, found %q", due, text)
		}

		time.Sleep(2 * time.Hour) // the certificate expires
		a.failuresLeft.Store(1)
		if err := a.keeper(dir).Run(t.Context()); !errors.Is(err, errUnavailable) {
			t.Errorf("an expired certificate was kept: %v", err)
		}
	})
}

// The clock jumps past the renewal time of 30 minutes, as when a machine wakes from sleep.
func TestKeeperNoticesClockJump(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		a := newAuthority(t)
		k := a.keeper(dir)
		var asleep atomic.Int64
		k.Now = func() time.Time { return time.Now().Add(time.Duration(asleep.Load())) }
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- k.Run(ctx) }()
		synctest.Wait()
		asleep.Store(int64(31 * time.Minute))
		time.Sleep(pollInterval)
		synctest.Wait()
		if a.issued.Load() != 2 {
			t.Errorf("%d certificates after the jump, want 2", a.issued.Load())
		}
		// The authority's clock has not jumped, so every new certificate looks due. The keeper renews at most once a minute, which
		// adds between one and ten certificates to the two so far.
		time.Sleep(10 * time.Minute)
		synctest.Wait()
		if a.issued.Load() < 3 || a.issued.Load() > 12 {
			t.Errorf("%d certificates in ten minutes of clock skew, want 3 to 12", a.issued.Load())
		}
		cancel()
		must.OK(t, <-done)
	})
}

// The local clock is set back by ten hours, so every certificate seems not valid yet. The keeper replaces them with a growing
// backoff, and must then settle at the usual rate: twice an hour, for certificates that last an hour.
func TestKeeperRenewsOnTimeWhenClockIsSetBack(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		a := newAuthority(t)
		k := a.keeper(dir)
		var back atomic.Int64
		k.Now = func() time.Time { return time.Now().Add(-time.Duration(back.Load())) }
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- k.Run(ctx) }()
		synctest.Wait()
		back.Store(int64(10 * time.Hour))
		advance(2 * time.Hour) // every certificate now looks early, and the keeper backs off
		before := a.issued.Swap(0)
		advance(time.Hour)
		// The backoff doubles from 5 s, and passes 30 minutes after nine renewals. That makes about 12 certificates in the first two
		// hours.
		if before > 15 || a.issued.Load() != 2 {
			t.Errorf("expected a few early renewals and then one each half lifetime, found %d and then %d in an hour",
				before, a.issued.Load())
		}
		cancel()
		must.OK(t, <-done)
	})
}

// A name expands to all its addresses in shuffled (here reversed) order. One that does not resolve is skipped, unless it is
// alone.
func TestAgentsResolvesHeadlessService(t *testing.T) {
	lookup := func(_ context.Context, host string) ([]string, error) {
		if host != "peers.svc" {
			return nil, errors.New("no such host")
		}
		return []string{"10.0.0.1", "10.0.0.2", "fd00::3"}, nil
	}
	reverse := func(n int, swap func(i, j int)) {
		for i := range n / 2 {
			swap(i, n-1-i)
		}
	}
	got, err := Agents(t.Context(), lookup, reverse, []string{"peers.svc:7443", "gone.svc:7443", "192.0.2.1:1", "[fd00::9]:2"})
	want := []string{"[fd00::3]:7443", "10.0.0.2:7443", "10.0.0.1:7443", "192.0.2.1:1", "[fd00::9]:2"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("expected %v, found %v, %v", want, got, err)
	}
	for _, bad := range []string{"peers.svc", "", ":7443", "gone.svc:7443"} {
		if got, err := Agents(t.Context(), lookup, reverse, []string{bad}); err == nil {
			t.Errorf("%q: found %v", bad, got)
		}
	}
}
