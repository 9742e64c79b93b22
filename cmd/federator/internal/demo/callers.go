package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/xds/inprocess"
)

const (
	callTarget = "xds:///checkout.shop"
	callPause  = 50 * time.Millisecond
	// recentCalls is the number of calls from which a client's current destination is reported.
	recentCalls = 40
)

// caller is the demo's proxyless gRPC client in one region. It makes one call at a time. It keeps running when its region is
// stopped, which shows that a client fails over even without its xDS servers.
type caller struct {
	region string
	conn   *grpc.ClientConn

	mu     sync.Mutex
	recent []string // the regions that answered the recent calls, oldest first
	tally  tally
}

type tally struct {
	calls, failed int
	lastErr       error
}

// startCallers gives each region a client, by the commands of docs/clients/grpc.md.
func (l *Lab) startCallers(ctx context.Context) error {
	for _, s := range sites() {
		var bootstrap []byte
		err := l.await(ctx, "the identity and bootstrap of a gRPC client in "+s.region, func() (err error) {
			if err = l.certify(ctx, s.region); err == nil {
				bootstrap, err = l.Federator(ctx, "xds", "bootstrap", "--svid", l.svid(s.region), "--node", "demo",
					"--socket", l.replicasIn(s.region)[0].Socket)
			}
			return err
		})
		if err != nil {
			return err
		}
		// GRPC_XDS_BOOTSTRAP names one bootstrap for a process, and this process simulates three regions.
		resolver, err := inprocess.Resolver(bootstrap)
		if err != nil {
			return err
		}
		conn, err := grpc.NewClient(callTarget, grpc.WithResolvers(resolver), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
		if err != nil {
			return err
		}
		l.callers = append(l.callers, &caller{region: s.region, conn: conn})
	}
	return nil
}

func (l *Lab) svid(region string) string { return filepath.Join(l.dir, region, "svid") }

// certify gets the certificate of a region's client from any of the region's replicas.
func (l *Lab) certify(ctx context.Context, region string) (err error) {
	for _, r := range l.replicasIn(region) {
		if _, err = l.Federator(ctx, "svid", "issue", "shop/frontend", "--out", l.svid(region), "--socket", r.Socket); err == nil {
			break
		}
	}
	return err
}

// keepCalling runs every caller, and renews its certificate, until ctx ends.
func (l *Lab) keepCalling(ctx context.Context) {
	var calling sync.WaitGroup
	defer calling.Wait()
	for _, c := range l.callers {
		calling.Go(func() {
			for wait.For(ctx, callPause) {
				c.call(ctx, l.Endpoints)
			}
		})
		calling.Go(func() {
			for wait.For(ctx, time.Hour) {
				_ = l.certify(ctx, c.region) // the previous certificate is valid for a day
			}
		})
	}
}

func (c *caller) call(ctx context.Context, endpoints []*Endpoint) {
	ctx, cancel := context.WithTimeout(ctx, extraWait)
	defer cancel()
	var server peer.Peer
	_, err := healthpb.NewHealthClient(c.conn).Check(ctx, &healthpb.HealthCheckRequest{}, grpc.Peer(&server))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tally.calls++
	if err != nil {
		c.tally.failed++
		c.tally.lastErr = err
	}
	answered := err == nil || status.Code(err) == badVersionCode // a deliberately bad version answers with this error
	if server.Addr == nil || !answered {
		c.noteDestination(unanswered)
	} else if i := slices.IndexFunc(endpoints, func(e *Endpoint) bool { return e.Address == server.Addr.String() }); i >= 0 {
		c.noteDestination(endpoints[i].Region)
	} else { // the user has added this endpoint to the services file
		c.noteDestination(server.Addr.String())
	}
}

// unanswered stands for the region of a call that reached no server.
const unanswered = "no server"

func (c *caller) noteDestination(region string) {
	c.recent = append(c.recent[max(0, len(c.recent)-recentCalls+1):], region)
}

// snapshot returns the destinations of the recent calls, and the totals of all calls.
func (c *caller) snapshot() (where string, all tally) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(c.recent))), " and "), c.tally
}

// showCalls prints where the calls go whenever that changes, until ctx ends.
func (l *Lab) showCalls(ctx context.Context) {
	for shown := map[*caller]string{}; wait.For(ctx, recentCalls*callPause); {
		for _, c := range l.callers {
			if where, all := c.snapshot(); where != shown[c] {
				shown[c] = where
				outcome := "go to " + where
				if strings.Contains(where, unanswered) {
					outcome = "have just failed"
				}
				l.Say("gRPC calls from %s %s (%d so far, %d failed)", c.region, outcome, all.calls, all.failed)
			}
		}
	}
}

// awaitCallDestinations waits until the recent calls of every client reach the expected regions, and prints those.
func (s *Story) awaitCallDestinations(ctx context.Context, what string, isExpected func(from, to string) bool) error {
	ctx, cancel := withTimeLimit(ctx, healWithin)
	defer cancel()
	for _, c := range s.callers {
		var where string
		err := s.await(ctx, "the gRPC calls from "+c.region+" to "+what, func() error {
			var all tally
			if where, all = c.snapshot(); !isExpected(c.region, where) || strings.Contains(where, unanswered) {
				return errors.Join(fmt.Errorf("they go to %q", where), all.lastErr)
			}
			return nil
		})
		if err != nil {
			return err
		}
		s.Say("   gRPC calls from %s go to %s", c.region, where)
	}
	return nil
}

func (s *Story) calls() (sum tally) {
	for _, c := range s.callers {
		_, all := c.snapshot()
		sum = tally{calls: sum.calls + all.calls, failed: sum.failed + all.failed, lastErr: cmp.Or(sum.lastErr, all.lastErr)}
	}
	return sum
}

// since returns the measurement of the calls after an earlier tally. At most inFlight of them may have failed.
func (t tally) since(earlier tally, what string, inFlight int) measurement {
	calls, failed := t.calls-earlier.calls, t.failed-earlier.failed
	m := measurement{what: what, note: fmt.Sprintf("%d of %d failed", failed, calls)}
	if failed > inFlight {
		m.err = fmt.Errorf("%d of %d failed, where at most %d were in flight: %v", failed, calls, inFlight, t.lastErr)
	}
	return m
}
