package laptop

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"
)

// greeting is the first line that a tunnel sends. gRPC follows.
const greeting = "federator dial-stdio 1\n"

// Dial opens a tunnel to the socket of the replica in a pod. ctx bounds the opening only.
func (c *Cluster) Dial(ctx context.Context, pod string) (net.Conn, error) {
	local, remote := net.Pipe()
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	t := &tunnel{Conn: local, cancel: cancel, ended: make(chan struct{})}
	go func() {
		defer close(t.ended)
		err := c.Exec(running, pod, []string{program, "dial-stdio"}, Stdio{In: remote, Out: remote, Err: &t.stderr})
		t.err = preferStderr(err, t.stderr.String())
		_ = remote.Close() // closing a pipe cannot fail
	}()
	stopInterrupt := context.AfterFunc(ctx, func() { _ = local.SetReadDeadline(time.Unix(1, 0)) }) // a past deadline interrupts the read
	received := make([]byte, len(greeting))
	n, err := io.ReadFull(local, received)
	if !stopInterrupt() && err == nil { // ctx ended just as the greeting arrived
		err = ctx.Err()
	}
	if err == nil && string(received) == greeting {
		return t, local.SetReadDeadline(time.Time{})
	}
	cause := ctx.Err()
	if cause != nil {
		cancel() // skip the grace period, so that the next pod can be tried
	}
	_ = t.Close() // the error that caused the failure is reported instead
	switch {
	case cause != nil:
		return nil, fmt.Errorf("context %s: tunnel to pod %s: %w", c.Context, pod, cause)
	case n > 0:
		return nil, fmt.Errorf("context %s: tunnel to pod %s: expected federator to answer, found %q; the pod may run an image of another version",
			c.Context, pod, received[:n])
	case t.err == nil:
		t.err = io.ErrUnexpectedEOF
	}
	return nil, fmt.Errorf("context %s: tunnel to pod %s: %w", c.Context, pod, t.err)
}

// tunnel is the client's end of a connection through pods/exec.
type tunnel struct {
	net.Conn
	cancel context.CancelFunc
	ended  chan struct{}
	err    error // the stream's result; valid once ended is closed
	stderr limitedBuffer
}

// exitGrace is how long the remote program gets to exit by itself.
const exitGrace = time.Second

// Close closes the remote program's standard input and waits for it to exit. It cancels the
// stream if a proxy does not forward the end of input.
func (t *tunnel) Close() error {
	err := t.Conn.Close()
	timer := time.AfterFunc(exitGrace, t.cancel)
	<-t.ended
	timer.Stop()
	t.cancel()
	return err
}

// limitedBuffer keeps the beginning of what is written to it.
type limitedBuffer struct {
	mu   sync.Mutex
	kept bytes.Buffer
}

func (b *limitedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if room := maxPrinted - b.kept.Len(); room > 0 {
		b.kept.Write(p[:min(room, len(p))])
	}
	return len(p), nil
}

func (b *limitedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.TrimPrefix(strings.TrimSpace(b.kept.String()), "federator: ")
}
