package lookup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/federator/federator/source/hostnames"
	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/nameserver"
)

func TestMain(m *testing.M) { leaks.Main(m) }

func TestAnswersHaveBothFamiliesAndTheShortestTTL(t *testing.T) {
	server := nameserver.New(t)
	records := []string{
		"alias.test. 20 CNAME both.test.",
		"both.test. 60 A 192.0.2.2", "both.test. 60 A 192.0.2.1", "both.test. 90 AAAA 2001:db8::1",
		"brief.test. 0 A 192.0.2.3", "lasting.test. 86400 AAAA 2001:db8::2", "blocked.test. 60 A 0.0.0.0",
	}
	for i := range 100 {
		records = append(records, fmt.Sprint("many.test. 42 A 198.51.100.", i+1))
	}
	server.Set(records...)
	resolve := Through(server.Dial)
	for name, want := range map[string]string{
		"both.test":    "[192.0.2.1 192.0.2.2 2001:db8::1] <nil> 1m0s",
		"alias.test":   "[192.0.2.1 192.0.2.2 2001:db8::1] <nil> 20s",
		"brief.test":   "[192.0.2.3] <nil> 1s",
		"lasting.test": "[2001:db8::2] <nil> 5m0s",
	} {
		if a := resolve(t.Context(), name); fmt.Sprint(a.Addresses, a.Err, a.TTL) != want {
			t.Errorf("%s: got %v, want %s", name, a, want)
		}
	}
	for _, name := range []string{"missing.test", "blocked.test"} {
		if a := resolve(t.Context(), name); a.Addresses != nil || !errors.Is(a.Err, errNoAddress) {
			t.Errorf("%s: got %v", name, a)
		}
	}
	if a := resolve(t.Context(), "many.test"); len(a.Addresses) != hostnames.MaxAddresses || a.TTL != 42*time.Second {
		t.Errorf("an answer over TCP has %d addresses for %s: %v", len(a.Addresses), a.TTL, a.Err)
	}
	if a := resolve(t.Context(), "localhost"); a.Err != nil || !a.Addresses[0].IsLoopback() {
		t.Errorf("the hosts file gives %v", a)
	}
	server.Fail(dns.TypeAAAA)
	if a := resolve(t.Context(), "both.test"); len(a.Addresses) != 2 || a.Err == nil {
		t.Errorf("expected an incomplete answer with the addresses of IPv4, found %v", a)
	}
}

func TestATrackerFollowsTheTTLAndRetriesAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		var asked []time.Duration
		resolve := func(context.Context, string) Answer {
			asked = append(asked, time.Since(start))
			if n := len(asked); n > 2 && n < 9 {
				return Answer{Err: errors.New("no server answers")}
			}
			return Answer{Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.1")}, TTL: 30 * time.Second}
		}
		tracker := NewTracker(resolve, slog.New(slog.DiscardHandler))
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { tracker.Run(ctx) })
		tracker.Set([]string{"db.test", "db.test"})
		for _, want := range []string{"0s true", "1m0s false", "1m35s true"} {
			<-tracker.Changed()
			status := tracker.Status("db.test")
			if got := fmt.Sprint(time.Since(start), status.IsComplete()); got != want || status.IsComplete() != status.FailingSince.IsZero() {
				t.Errorf("got a change at %s with %+v, want %s", got, status, want)
			}
		}
		tracker.Set(nil)
		time.Sleep(time.Hour)
		stop()
		running.Wait()
		if got := fmt.Sprint(asked); got != "[0s 30s 1m0s 1m1s 1m3s 1m7s 1m15s 1m25s 1m35s]" {
			t.Errorf("the lookups were at %s", got)
		}
	})
}
