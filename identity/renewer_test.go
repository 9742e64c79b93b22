package identity

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/test/support/must"
)

// fakeIssuer is the CA that a renewer calls. It signs requests or fails on demand, and counts the calls.
type fakeIssuer struct {
	by  *Intermediate
	ttl time.Duration

	mu    sync.Mutex
	fail  error
	calls []time.Time
}

func (i *fakeIssuer) renew(_ context.Context, csr []byte) ([][]byte, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.calls = append(i.calls, time.Now())
	if i.fail != nil {
		return nil, i.fail
	}
	r, err := ParseRequest(csr)
	if err != nil {
		return nil, err
	}
	return i.by.SignRequest(r, i.ttl, time.Now())
}

func (i *fakeIssuer) setError(err error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.fail = err
}

func (i *fakeIssuer) attempts() int {
	i.mu.Lock()
	defer i.mu.Unlock()
	return len(i.calls)
}

func newRenewer(w *world, source *Source, renew RenewFunc) *Renewer {
	return &Renewer{Source: source, Verifier: w.verifier, ID: ReplicaID(td, "us-west", "a"), Renew: renew, Now: time.Now,
		Jitter: func() float64 { return 0 }, Logger: slog.New(slog.NewTextHandler(io.Discard, nil)), Metrics: NewRenewerMetrics(nil)}
}

// run starts the renewer inside a synctest bubble and stops it at the end.
func run(t *testing.T, r *Renewer) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- r.Run(ctx) }()
	t.Cleanup(func() { cancel(); must.OK(t, <-done) })
}

func TestRenewerRenewsAtHalfLife(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, time.Now())
		issuer := &fakeIssuer{by: w.west, ttl: 24 * time.Hour}
		source := w.replica(w.west, "a", 24*time.Hour)
		r := newRenewer(w, source, issuer.renew)
		run(t, r)
		synctest.Wait()
		if at := r.State().RenewAt; !at.Equal(w.now.Add(12 * time.Hour)) {
			t.Fatalf("expected renewal to be due after 12 hours, found %s", at)
		}
		time.Sleep(12*time.Hour - time.Second)
		if issuer.attempts() != 0 {
			t.Fatal("renewed too early")
		}
		time.Sleep(time.Minute)
		if issuer.attempts() != 1 || !source.NotAfter().After(w.now.Add(35*time.Hour)) { // renewed after 12 hours, for another 24
			t.Fatalf("expected one renewal for another 24 hours, found %d, valid to %s", issuer.attempts(), source.NotAfter())
		}

		// Ten more days add two renewals each.
		time.Sleep(10 * 24 * time.Hour)
		if n := issuer.attempts(); n != 21 {
			t.Fatalf("expected 21 renewals in 10.5 days, found %d", n)
		}
	})
}

func TestRenewerReplacesMissingOrExpiredCertificateAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, time.Now())
		for _, source := range []*Source{must.Get(NewSource()), w.replica(w.west, "a", time.Hour)} {
			time.Sleep(60 * time.Hour) // long enough for the one-hour certificate to expire
			issuer := &fakeIssuer{by: w.west, ttl: time.Hour}
			run(t, newRenewer(w, source, issuer.renew))
			synctest.Wait()
			if issuer.attempts() != 1 || !source.Valid(time.Now()) {
				t.Fatalf("expected one attempt and a valid certificate, found %d, valid to %s", issuer.attempts(), source.NotAfter())
			}
		}
	})
}

// While the issuer fails, the renewer retries with growing pauses, and reports the failures in its state and metrics. Once the
// issuer works again, the next attempt renews the certificate and clears the state.
func TestRenewerBacksOffAfterFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, time.Now())
		issuer := &fakeIssuer{by: w.west, ttl: time.Hour, fail: errors.New("no voter answers")}
		source := w.replica(w.west, "a", time.Hour)
		r := newRenewer(w, source, issuer.renew)
		reg := prometheus.NewRegistry()
		r.Metrics = NewRenewerMetrics(reg)
		run(t, r)
		time.Sleep(40 * time.Minute) // renewal is due after 30 minutes, and then fails for ten
		n := issuer.attempts()
		if n < 10 || n > 40 {
			t.Fatalf("expected 10 to 40 attempts in ten minutes, with pauses that grow to 30 s; found %d", n)
		}
		st := r.State()
		if st.Failures != n || !strings.Contains(fmt.Sprint(st.LastError), "no voter answers") {
			t.Fatalf("expected %d failures and the issuer's error, found %+v", n, st)
		}
		issuer.setError(nil)
		time.Sleep(wakeEvery + maxRetryDelay)
		if st := r.State(); st.Failures != 0 || st.LastError != nil || !source.Valid(time.Now().Add(50*time.Minute)) {
			t.Fatalf("expected no failures and a renewed certificate, found %+v", st)
		}
		families := must.Get(reg.Gather())
		// The first family is renewals_total, with the results "error" and "ok" in that order.
		if got := families[0].GetMetric(); len(got) != 2 || got[0].GetCounter().GetValue() < float64(n) || got[1].GetCounter().GetValue() != 1 {
			t.Fatalf("expected at least %d failed renewals and one successful, found %s", n, families)
		}
	})
}

func TestRenewerRenewsShortCertificatesInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, time.Now())
		issuer := &fakeIssuer{by: w.west, ttl: 10 * time.Second}
		source := w.replica(w.west, "a", issuer.ttl)
		run(t, newRenewer(w, source, issuer.renew))
		for range 600 {
			time.Sleep(time.Second)
			if !source.Valid(time.Now()) {
				t.Fatal("the certificate expired")
			}
		}
		if n := issuer.attempts(); n < 100 || n > 150 {
			t.Fatalf("expected about 120 renewals in ten minutes, one every 5 s; found %d", n)
		}
	})
}

// Pauses between attempts are at most an eighth of the certificate's lifetime, here 1.25 s, even after an hour of failures.
func TestRenewerRetriesShortCertificatesSooner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, time.Now())
		issuer := &fakeIssuer{by: w.west, ttl: 10 * time.Second, fail: errors.New("no voter answers")}
		source := w.replica(w.west, "a", issuer.ttl)
		run(t, newRenewer(w, source, issuer.renew))
		time.Sleep(time.Hour)
		issuer.setError(nil)
		time.Sleep(2 * time.Second)
		if !source.Valid(time.Now()) {
			t.Fatal("not renewed two seconds after the voters came back")
		}
	})
}

// With a clock that is 20 hours ahead, each new certificate is past half of its 24 hours, and so due at once. The renewer must back
// off to about one attempt every 30 s (wakeEvery), which is 120 in an hour.
func TestRenewerDoesNotLoopWhenClockIsAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, time.Now())
		issuer := &fakeIssuer{by: w.west, ttl: 24 * time.Hour}
		r := newRenewer(w, w.replica(w.west, "a", 24*time.Hour), issuer.renew)
		r.Now = func() time.Time { return time.Now().Add(20 * time.Hour) }
		run(t, r)
		time.Sleep(time.Hour)
		if n := issuer.attempts(); n > 150 {
			t.Fatalf("expected at most 150 renewals in an hour, found %d", n)
		}
	})
}

// The replica us-west/a asks for a renewal, and gets an unusable chain. It must report why, and keep its certificate.
func TestRenewerRejectsInvalidResponse(t *testing.T) {
	w := newWorld(t, start.Add(-24*time.Hour)) // the CAs are a day old, so that they can sign in the past
	w.now = start
	other := newWorld(t, start)
	source := w.replica(w.west, "a", time.Hour)
	sign := func(by *Intermediate, name string, key *Source, now time.Time) [][]byte {
		return must.Get(by.SignReplica(ReplicaRequest{Name: name, PublicKey: key.Signer().Public(), TTL: time.Hour}, now))
	}
	cases := map[string]struct {
		chain [][]byte
		want  string
	}{
		"nothing":            {nil, "chain of 0"},
		"another key":        {sign(w.west, "a", must.Get(NewSource()), w.now), "does not belong"},
		"another name":       {sign(w.west, "b", source, w.now), "expected spiffe://acme.example/federator/us-west/a"},
		"another federation": {sign(other.west, "a", source, w.now), "not in the trust list"},
		"without the root":   {sign(w.west, "a", source, w.now)[:2], "intermediate and root"},
		"already expired":    {sign(w.west, "a", source, w.now.Add(-2*time.Hour)), "check NTP"},
	}
	before := source.Leaf()
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			r := newRenewer(w, source, func(context.Context, []byte) ([][]byte, error) { return c.chain, nil })
			r.Now = func() time.Time { return w.now.Add(time.Minute) }
			if err := r.RenewNow(t.Context()); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("expected %q, found %v", c.want, err)
			}
			if source.Leaf() != before {
				t.Fatal("the certificate was replaced")
			}
		})
	}
}

// Renewal is due after half of the ten hours. Full jitter subtracts a tenth of the lifetime.
func TestJitterOnlyRenewsEarlier(t *testing.T) {
	w := newWorld(t, start)
	leaf := w.replica(w.west, "a", 10*time.Hour).Leaf()
	for jitter, want := range map[float64]time.Duration{0: 5 * time.Hour, 0.5: 4*time.Hour + 30*time.Minute, 1: 4 * time.Hour} {
		if got := RenewAt(leaf, jitter).Sub(start); got != want {
			t.Errorf("jitter %v: expected %s, found %s", jitter, want, got)
		}
	}
}

// A certificate is valid from five minutes before it was issued (Backdate), to tolerate clock skew. The lifetime that the renewer
// reports must not include those minutes.
func TestRenewerStateExcludesBackdating(t *testing.T) {
	w := newWorld(t, start)
	r := newRenewer(w, w.replica(w.west, "a", 2*time.Minute), nil) // it never runs, so it needs no issuer
	if state := r.State(); state.Life != 2*time.Minute || state.NotAfter.Sub(state.NotBefore) != 2*time.Minute+Backdate {
		t.Errorf("expected a life of two minutes within a validity that is longer by %v, found %v of %v to %v",
			Backdate, state.Life, state.NotBefore, state.NotAfter)
	}
}

// A renewed certificate is used even if it cannot be written to disk. Otherwise, peers would reject a replica with a full disk
// once its old certificate expires.
func TestRenewerUsesCertificateThatCannotBeStored(t *testing.T) {
	w := newWorld(t, start)
	dir := filepath.Join(t.TempDir(), "identity")
	source := must.Get(OpenSource(dir))
	w.certify(source, w.west, "a", time.Hour, w.now)
	must.OK(t, os.RemoveAll(dir)) // nothing can be written there, not even by root
	w.now = w.now.Add(2 * time.Hour)
	r := newRenewer(w, source, func(_ context.Context, csr []byte) ([][]byte, error) {
		return w.west.SignRequest(must.Get(ParseRequest(csr)), time.Hour, w.now)
	})
	r.Now = func() time.Time { return w.now }
	must.OK(t, r.RenewNow(t.Context()))
	if !source.Valid(w.now) {
		t.Errorf("expected a certificate that is valid at %s, found one until %s", w.now, source.NotAfter())
	}
}
