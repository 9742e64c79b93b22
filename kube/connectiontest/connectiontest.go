// Package connectiontest tests whether the pods of two clusters can connect to each other.
// "federator join" runs it inside those pods, and reads the first line of its output. "federator check" uses
// it to try the cluster's DNS.
//
// Pod addresses may be in use in both clusters, so a connection counts only if the intended pod
// answers: with the certificate of a replica, or with a word that the command line gave to both ends.
package connectiontest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/enroll"
)

// The hidden command, and the lines that it prints. They must not change, because the command line
// and the pods may be of different releases.
const (
	Command   = "test-connection"
	Listening = "listening"
	Connected = "connected"
	Resolved  = "resolved"
	Failed    = "failed: " // the cause follows
)

const (
	// Timeout is how long connections are tried. The network rules of a new pod can take a few seconds.
	Timeout        = 12 * time.Second
	attemptTimeout = 4 * time.Second
)

// errStranger means that the address leads to another program than the intended one.
var errStranger = errors.New("another program answers at this address, so the pod networks overlap")

// A Dial makes one connection, and verifies the other end.
type Dial func(ctx context.Context, address string) error

// Try dials the addresses in turn until one succeeds or ctx ends. It returns the last error of an
// attempt that had its full time.
func Try(ctx context.Context, dial Dial, addresses []string) (last error) {
	for n := 0; ; n++ {
		address := addresses[n%len(addresses)]
		attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
		err := dial(attempt, address)
		if err != nil && attempt.Err() != nil {
			err = errors.New("the connection timed out")
		}
		if cancel(); err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = fmt.Errorf("%s: %w", address, err)
		}
		if !wait.For(ctx, attemptTimeout/8) {
			return last
		}
	}
}

// Replica returns a Dial that expects a replica of a region.
func Replica(region string, pins identity.Pins) Dial {
	return func(ctx context.Context, address string) error {
		_, err := (&enroll.Joiner{Now: time.Now}).TrustList(ctx, address, region, pins)
		if errors.Is(err, enroll.ErrWrongPin) {
			return errStranger
		}
		return err
	}
}

// Word returns a Dial that expects [Serve] with the same word.
func Word(word string) Dial {
	return func(ctx context.Context, address string) error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		answer := make([]byte, len(word))
		if _, err := io.ReadFull(conn, answer); err != nil || string(answer) != word {
			return errStranger
		}
		return nil
	}
}

// Serve sends the word to every client, until ctx ends. It closes the listener.
func Serve(ctx context.Context, l net.Listener, word string) {
	defer l.Close()
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		_, _ = io.WriteString(conn, word) // it fits into the socket's buffer, and the client reports a failure
		_ = conn.Close()
	}
}

// LookupTimeout allows a resolver to repeat a lost query once, which it does after five seconds.
const LookupTimeout = 7 * time.Second

// Lookup resolves the name that every replica has in its zone, through the pod's own resolver.
func Lookup(ctx context.Context, zone string) error {
	ctx, cancel := context.WithTimeout(ctx, LookupTimeout)
	defer cancel()
	_, err := net.DefaultResolver.LookupTXT(ctx, "dns-version."+zone+".")
	return err
}
