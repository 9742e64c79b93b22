package sockets

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheWaitLastsWhileDataMoves(t *testing.T) {
	const patience = 30 * time.Second
	always := func(s TCP) func(uint64) TCP { return func(uint64) TCP { return s } }
	for name, c := range map[string]struct {
		// socket and pending return the state after some seconds.
		socket  func(seconds uint64) TCP
		pending func(seconds uint64) uint64
		takes   time.Duration
		err     string
	}{
		"a listener":                   {socket: always(TCP{State: Listen})},
		"an idle connection":           {socket: always(TCP{State: Established, Open: true})},
		"a server that does not close": {socket: always(TCP{State: CloseWait, Open: true}), takes: linger},
		"a ping to a vanished peer":    {socket: always(TCP{Open: true, Unsent: 40, Retries: 5})},
		"a connection that Envoy gave up": {
			socket: always(TCP{Unsent: 1 << 20, Retries: 5}),
		},
		"an upload to a vanished peer": {
			socket: always(TCP{Open: true, Unsent: 1 << 20, Retries: 5}),
			takes:  patience,
			err:    "at least 1048576 bytes",
		},
		"a request to an address that does not answer": {
			socket: always(TCP{State: CloseWait, Open: true, Unread: 200}),
			takes:  connectPatience,
			err:    ErrNotConnected.Error(),
		},
		"an upload to an address that does not answer": {
			socket: always(TCP{Open: true, Unread: 1 << 20}),
			takes:  patience,
			err:    "accepted none",
		},
		"a slow receiver whose queue stays full": {
			socket: func(seconds uint64) TCP {
				if seconds >= 600 {
					return TCP{}
				}
				return TCP{Open: true, Unsent: 1 << 20, Moved: seconds / 20}
			},
			takes: 600 * time.Second,
		},
		"a slow receiver of HTTP/2": {
			socket:  always(TCP{Open: true}),
			pending: func(seconds uint64) uint64 { return 100 - min(seconds, 100) },
			takes:   100 * time.Second,
		},
		"a stalled receiver of HTTP/2 that answers pings": {
			socket:  func(seconds uint64) TCP { return TCP{Open: true, Unsent: 17, Moved: seconds} },
			pending: func(uint64) uint64 { return 5000 },
			takes:   patience,
			err:     "at least 5017 bytes",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				seconds := func() uint64 { return uint64(time.Since(began).Seconds()) }
				s := Sidecar{
					Sockets: func() ([]TCP, error) { return []TCP{c.socket(seconds())}, nil },
					Stats: func(context.Context) (string, error) {
						if c.pending == nil {
							return "", errors.New("Envoy does not answer")
						}
						return fmt.Sprintf("cluster.web.shop:80.http2.pending_send_bytes: %d\nhttp2.pending_send_bytes: 0\n", c.pending(seconds())), nil
					},
				}
				err := s.Wait(t.Context(), patience)
				if (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
					t.Errorf("expected the error %q, found %v", c.err, err)
				}
				if took := time.Since(began).Truncate(time.Second); took != c.takes {
					t.Errorf("expected to wait for %v, found %v", c.takes, took)
				}
			})
		})
	}
}
