package checker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
)

// longLived is how old a connection may get before its server ends it by rule
// (an hour, with the tenth that gRPC spreads it by).
const longLived = 50 * time.Minute

// errEnded means that the one connection of a held line is gone.
var errEnded = errors.New("the connection ended")

// errUnheard means that a held line never carried a call. Servers end a connection on
// which nobody has spoken for five seconds, so this may be a matter of time only.
var errUnheard = errors.New("no call got through before")

// hold keeps one connection to the other end and calls it over and over. That it
// ends is a violation, and another one is opened.
func (p *MTLSProber) hold(ctx context.Context, pair pair, first time.Duration) {
	if !wait.For(ctx, first) {
		return
	}
	for ctx.Err() == nil {
		began := time.Now()
		alive, called, err := p.holdOne(ctx, pair)
		if ctx.Err() != nil {
			return
		}
		if time.Since(began) < longLived {
			p.ended(pair, alive, called, err)
		}
		wait.For(ctx, p.opt.Every)
	}
}

// ended notes the end of a long connection. It may have ended at any time since it was
// last known to be alive: an answer that a cut held up can arrive after its server gave up.
func (p *MTLSProber) ended(pair pair, alive, called time.Time, err error) {
	if excused(pair, p.opt.Timeline.Facts(), alive.Add(-p.opt.Grace), called) {
		p.excused.Add(1)
		return
	}
	p.blame(pair, called, "a long connection that stays", err)
}

// holdOne opens a connection and returns why it ended, when the last call that was answered
// began, and when the one that failed did.
func (p *MTLSProber) holdOne(ctx context.Context, pair pair) (alive, called time.Time, err error) {
	alive = time.Now()
	var dialled atomic.Bool
	once := func(ctx context.Context, _ string) (net.Conn, error) {
		if dialled.Swap(true) {
			return nil, errEnded
		}
		return p.connect(ctx, pair)
	}
	// The connection is TLS already when gRPC gets it.
	conn, err := grpc.NewClient("passthrough:///"+pair.to.Peer, grpc.WithContextDialer(once), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return alive, alive, err
	}
	defer conn.Close()
	agent := pb.NewOperatorClient(conn)
	for heard := false; ; heard = true {
		called = time.Now()
		short, cancel := context.WithTimeout(ctx, 2*p.opt.Timeout)
		_, err := agent.Version(short, &pb.VersionRequest{})
		cancel()
		if err != nil && !heard {
			err = fmt.Errorf("%w; %w", err, errUnheard)
		}
		if err != nil {
			return alive, called, err
		}
		alive = called
		p.calls.Add(1)
		if !wait.For(ctx, p.opt.Every) {
			return alive, called, nil
		}
	}
}
