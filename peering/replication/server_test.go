package replication

import (
	"context"
	"errors"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
)

// blockedStream is a stream whose consumer does not read.
type blockedStream struct {
	grpc.ServerStream
	ctx     context.Context
	started chan struct{}
}

func (s *blockedStream) Context() context.Context { return s.ctx }

func (s *blockedStream) Send(*pb.WatchEvent) error {
	close(s.started)
	<-s.ctx.Done()
	return s.ctx.Err()
}

func testServer(t *testing.T, change func(*ServerConfig)) *Server {
	t.Helper()
	cfg := ServerConfig{Region: "eu", Replica: "eu-0", Exports: newOrigin("eu", firstEpoch).Feed,
		Caller: func(context.Context) (Caller, error) { return Caller{"us", "us-0"}, nil }}
	change(&cfg)
	s, err := NewServer(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestServerClosesStreamOfBlockedConsumer(t *testing.T) {
	s := testServer(t, func(c *ServerConfig) { c.SendTimeout = 10 * time.Millisecond })
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	err := s.Watch(&pb.WatchRequest{Region: "eu"}, &blockedStream{ctx: ctx, started: make(chan struct{})})
	if status.Code(err) != codes.DeadlineExceeded {
		t.Fatalf("got %v, want DeadlineExceeded", err)
	}
}

// A server in eu ends a stream with codeUnheard when the caller's region changes from reachable to unreachable. The consumer
// never reads, so in the other cases the send timeout ends the stream, with DeadlineExceeded.
func TestServerClosesStreamWhenRegionBecomesUnreachable(t *testing.T) {
	for name, c := range map[string]struct {
		caller    string
		reachable []bool // the result of each reachability check; the last one repeats
		want      codes.Code
	}{
		"falls silent":                  {caller: "us", reachable: []bool{true, true, false}, want: codeUnheard},
		"was silent when it asked":      {caller: "us", reachable: []bool{false}, want: codes.DeadlineExceeded},
		"comes back and falls silent":   {caller: "us", reachable: []bool{false, true, false}, want: codeUnheard},
		"the own region is not checked": {caller: "eu", reachable: []bool{true, false}, want: codes.DeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			checks := 0
			s := testServer(t, func(cfg *ServerConfig) {
				cfg.SendTimeout = 4 * reachabilityCheckInterval
				if c.want == codeUnheard {
					cfg.SendTimeout = 100 * reachabilityCheckInterval // long enough that the reachability check comes first, even if it is late
				}
				cfg.Caller = func(context.Context) (Caller, error) { return Caller{c.caller, "r-0"}, nil }
				cfg.Unheard = func(region string) bool {
					if region != c.caller {
						t.Errorf("asked of %s, want %s", region, c.caller)
					}
					checks++
					return !c.reachable[min(checks, len(c.reachable))-1]
				}
			})
			ctx, cancel := context.WithCancel(context.Background())
			defer cancel()
			err := s.Watch(&pb.WatchRequest{Region: "eu"}, &blockedStream{ctx: ctx, started: make(chan struct{})})
			if status.Code(err) != c.want {
				t.Fatalf("got %v, want %v", err, c.want)
			}
		})
	}
}

// The time when a region was last heard from is evidence that it is reachable. That time survives an ordinary failure of the stream,
// but not the region's report that it receives nothing from here (codeUnheard).
func TestEvidenceIsDiscardedInOneWayPartition(t *testing.T) {
	im, err := NewImporter(ImporterConfig{Region: "us", Sink: newOrigin("us", 1).Tee})
	if err != nil {
		t.Fatal(err)
	}
	l := newLink(im, "eu")
	direct := func() *session {
		return &session{up: upstream{}, receiver: &receiver{region: "eu"}, ctx: context.Background()}
	}
	s := direct()
	l.begin(s)
	if l.lastHeard().IsZero() {
		t.Fatal("expected an open stream to set lastHeard")
	}
	l.failed(s.up, s.cause(status.Error(codes.Unavailable, "gone")))
	if l.lastHeard().IsZero() {
		t.Fatal("expected lastHeard to survive an ordinary failure")
	}
	l.failed(s.up, s.cause(status.Error(codeUnheard, "")))
	if at := l.lastHeard(); !at.IsZero() {
		t.Fatalf("expected a zero lastHeard after codeUnheard, found %v", at)
	}
	l.begin(direct())
	if l.lastHeard().IsZero() {
		t.Fatal("expected a new stream to set lastHeard again")
	}
}

func TestStreamsBeyondTheLimitAreRefused(t *testing.T) {
	s := testServer(t, func(c *ServerConfig) { c.MaxStreams = 1 })
	ctx, cancel := context.WithCancel(context.Background())
	first := &blockedStream{ctx: ctx, started: make(chan struct{})}
	done := make(chan error, 1)
	go func() { done <- s.Watch(&pb.WatchRequest{Region: "eu"}, first) }()
	<-first.started
	if err := s.Watch(&pb.WatchRequest{Region: "eu"}, &blockedStream{ctx: ctx}); status.Code(err) != codes.ResourceExhausted {
		t.Fatalf("got %v, want ResourceExhausted", err)
	}
	cancel()
	<-done
	if n := s.streams.Load(); n != 0 {
		t.Fatalf("%d streams counted after all ended", n)
	}
}

func TestCallerWithoutAnIdentityIsRefused(t *testing.T) {
	s := testServer(t, func(c *ServerConfig) {
		c.Caller = func(context.Context) (Caller, error) { return Caller{}, errors.New("no certificate") }
	})
	err := s.Watch(&pb.WatchRequest{Region: "eu"}, &blockedStream{ctx: context.Background()})
	if status.Code(err) != codes.Unauthenticated {
		t.Fatalf("got %v, want Unauthenticated", err)
	}
}

// An importer gives up a stream that delivers nothing for the stall timeout. That timeout starts at 3 s, and doubles after each
// stall, up to 24 s.
func TestStallTimeoutGrowsUntilCaughtUp(t *testing.T) {
	im, err := NewImporter(ImporterConfig{Region: "us", Sink: newOrigin("us", 1).Tee})
	if err != nil {
		t.Fatal(err)
	}
	l := newLink(im, "eu")
	for i, want := range []time.Duration{3, 6, 12, 24, 24} {
		if got := l.stallTimeout(); got != want*time.Second {
			t.Fatalf("after %d stalls: %s, want %ds", i, got, want)
		}
		l.failed(upstream{}, errStalled)
	}
}

func TestLagCountsMissingChanges(t *testing.T) {
	v := func(epoch, seq uint64) catalog.Version { return catalog.Version{Epoch: epoch, Seq: seq} }
	for _, c := range []struct {
		held, announced catalog.Version
		want            uint64
	}{
		{held: v(1, 5), announced: v(1, 5), want: 0},
		{held: v(1, 5), announced: v(1, 9), want: 4},
		{held: v(1, 5), announced: v(2, 3), want: 3}, // all changes of the new epoch
		{held: v(2, 1), announced: v(1, 9), want: 0},
	} {
		if got := (LinkStatus{Version: c.held, Announced: c.announced}).Lag(); got != c.want {
			t.Errorf("held %s, announced %s: lag %d, want %d", c.held, c.announced, got, c.want)
		}
	}
}
