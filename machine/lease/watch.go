package lease

import (
	"cmp"
	"context"
	"math/rand/v2"
	"time"

	"github.com/federator/federator/internal/wait"
)

const (
	// maxWatchPause is the longest pause between two attempts to reach a replica.
	maxWatchPause = 5 * time.Second
	// unwatchedPause follows a refusal, or the answer of a replica that cannot be watched.
	unwatchedPause = 5 * time.Minute
)

// Watch calls config.Learned whenever the region's replicas change, until ctx ends. It is for a machine that registers
// nothing, and would otherwise hear of new replicas only with its next certificate. It also informs config.Rescuer.
func Watch(ctx context.Context, config Config) {
	c := New(config)
	c.watches = true
	var pause time.Duration
	for round := 1; ; round++ {
		began := time.Now()
		conn, err := c.connect(ctx, round%busyRounds == 0)
		if err == nil {
			err = c.watch(ctx, conn)
		}
		if conn != nil && time.Since(began) > RenewEvery {
			pause = 0
		}
		c.config.Log.Debug("not watching the replicas", "error", err)
		pause = wait.Backoff(pause, firstPause, maxWatchPause)
		if isPermanent(err) {
			pause = unwatchedPause
		}
		if !wait.For(ctx, pause+rand.N(pause)) {
			return
		}
	}
}

// watch reads reports until the connection fails or ctx ends. It closes the connection.
func (c *Client) watch(ctx context.Context, conn *connection) error {
	abort := func() { _ = conn.NetConn().Close() }
	defer abort()
	defer context.AfterFunc(ctx, abort)()
	for {
		if err := conn.SetReadDeadline(time.Now().Add(readTimeout)); err != nil {
			return err
		}
		var report Report
		if _, err := conn.frames.Read(&report, MaxFrame); err != nil {
			return err
		}
		if err := cmp.Or(c.take(conn, &report), c.rescue(conn, &report)); err != nil {
			return err
		}
	}
}
