package probe

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/must"
)

// The server closes the check's connection after a second, and then fails for a while.
func TestOnlyALastingFailureIsConfirmed(t *testing.T) {
	const up, paused = catalog.Healthy, catalog.Degraded
	for _, tt := range []struct {
		name      string
		threshold int
		failure   error
		lasts     time.Duration
		want      []catalog.Health
	}{
		{"a quick restart", 2, syscall.ECONNREFUSED, 150 * time.Millisecond, []catalog.Health{up, paused, up}},
		{"a restart within the threshold", 2, syscall.ECONNREFUSED, 3 * time.Second, []catalog.Health{up, paused, up}},
		{"a quick restart, with a threshold of 1", 1, syscall.ECONNREFUSED, 150 * time.Millisecond, []catalog.Health{up, paused, up}},
		{"the same, if the server still accepts", 1, answeredError{io.EOF}, 150 * time.Millisecond, []catalog.Health{up, paused, up}},
		{"a threshold of 3", 3, syscall.ECONNREFUSED, 3 * time.Second, []catalog.Health{up}},
		{"the server has ended", 2, syscall.ECONNREFUSED, time.Hour, []catalog.Health{up, paused, catalog.Unreached}},
		{"it answers and fails", 2, answeredError{io.EOF}, time.Hour, []catalog.Health{up, catalog.Unhealthy}},
	} {
		synctest.Test(t, func(t *testing.T) {
			closed := time.Now().Add(time.Second)
			once := func(ctx context.Context, _ Target) error {
				if since := time.Since(closed); since < 0 {
					keeperOf(ctx)(func(context.Context) bool {
						time.Sleep(time.Until(closed))
						return true
					})
				} else if since < tt.lasts {
					return tt.failure
				}
				return nil
			}
			var got []catalog.Health
			flip := func(f Flip) { got = append(got, f.Health) }
			p := New(Options{Once: once, Flip: flip, Rand: rand.New(rand.NewPCG(1, 2)), Log: slog.New(slog.DiscardHandler)})
			check := catalog.Check{Kind: catalog.CheckGRPC, Interval: 5 * time.Second, HealthyThreshold: 2, UnhealthyThreshold: tt.threshold}
			p.Update(nil, []Target{{Check: check}}, nil)
			ctx, cancel := context.WithDeadline(t.Context(), closed.Add(min(2*tt.lasts, check.Interval*11/10)+100*time.Millisecond))
			defer cancel()
			must.OK(t, p.Run(ctx))
			if !slices.Equal(got, tt.want) {
				t.Errorf("%s: got %d, want %d", tt.name, got, tt.want)
			}
		})
	}
}

func TestDefaultCheckOfAUDPPort(t *testing.T) {
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	must.OK(t, err)
	address := netip.MustParseAddrPort(server.LocalAddr().String())
	set := &catalog.EndpointSet{Ports: []catalog.Port{{Protocol: catalog.UDP, Number: address.Port()}}}
	target := DefaultTarget(set, &catalog.Endpoint{Address: address.Addr()})
	if err := NewChecker().Once(t.Context(), target); err != nil {
		t.Errorf("an open port that does not reply: %v", err)
	}
	must.OK(t, server.Close())
	if err := NewChecker().Once(t.Context(), target); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a closed port: got %v, want a refusal", err)
	}
}
