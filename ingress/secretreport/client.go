package secretreport

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"reflect"
	"sync"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/internal/wait"
)

const (
	dialTimeout, redialAfter = 2 * time.Second, 500 * time.Millisecond
	// complainEvery is how long an outage lasts before each warning.
	complainEvery = 30 * time.Second
)

// Client follows the controller's report.
type Client struct {
	// Address returns the controller's HOST:PORT.
	Address func() (string, error)
	TLS     identity.TLS
	// Controller is its identity, which the CA of Region must have signed.
	Controller identity.ID
	Region     string
	TokenFile  string
	// Receive gets the first report, and each that differs from the last. An entry that has not changed keeps its pointer.
	Receive func(Report)
	Log     *slog.Logger

	last Report

	mu    sync.Mutex
	since time.Time
	fault error
}

// Fault returns since when and why the controller cannot be read. The error is nil while it can, and before the first attempt.
func (c *Client) Fault() (since time.Time, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.since, c.fault
}

func (c *Client) setFault(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.fault == nil {
		c.since = time.Now()
	}
	c.fault = err
}

// Run follows the report until ctx ends.
func (c *Client) Run(ctx context.Context) error {
	var complained time.Time
	for {
		c.setFault(c.follow(ctx))
		if !wait.For(ctx, redialAfter) {
			return nil
		}
		since, err := c.Fault()
		if time.Since(since) > complainEvery && time.Since(complained) > complainEvery {
			complained = time.Now()
			c.Log.Warn("cannot read the ingress controller, so Gateways get no new Secrets; run federator check --context CLUSTER", "error", err)
		}
	}
}

// follow reads one connection, and returns why it ended.
func (c *Client) follow(ctx context.Context) error {
	address, err := c.Address()
	if err != nil {
		return err
	}
	token, err := files.Read(c.TokenFile, maxToken-1)
	if err != nil {
		return fmt.Errorf("the token for the ingress controller: %w", err)
	}
	raw, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	conn := tls.Client(raw, c.TLS.Client(protocol, identity.AllowID(c.Controller)))
	if err := errors.Join(conn.SetDeadline(time.Now().Add(patience)), conn.Handshake()); err != nil {
		return err
	}
	if region, _, _ := identity.RegionOf(conn.ConnectionState().PeerCertificates[1]); region != c.Region {
		return fmt.Errorf("the controller at %s has a certificate of region %s, expected %s", address, region, c.Region)
	}
	if _, err := conn.Write(append(bytes.TrimSpace(token), '\n')); err != nil {
		return err
	}
	return c.read(conn)
}

func (c *Client) read(conn net.Conn) error {
	lines := bufio.NewScanner(conn)
	lines.Buffer(nil, maxLine)
	secrets := map[traffic.Name]*compile.Secret{}
	states := map[compile.Key]*State{}
	for changed := true; lines.Scan(); {
		var l line
		if json.Unmarshal(lines.Bytes(), &l) != nil { // its error could quote a key
			return errors.New("the ingress controller sent a line that cannot be decoded")
		}
		switch {
		case l.Refusal != "":
			return fmt.Errorf("the ingress controller refuses this replica: %.500s", l.Refusal)
		case l.Name != nil:
			put(secrets, *l.Name, l.Secret, c.last.Secrets)
		case l.Key != nil:
			put(states, *l.Key, l.State, c.last.States)
		case l.Complete:
			c.setFault(nil)
			if changed {
				c.last = Report{Secrets: maps.Clone(secrets), States: maps.Clone(states)}
				c.Receive(c.last)
			}
		}
		changed = !l.Complete
		_ = conn.SetReadDeadline(time.Now().Add(patience)) // a closed connection ends the loop
	}
	return cmp.Or(lines.Err(), io.EOF)
}

// put sets or removes an entry. It prefers the known pointer of an equal value, so that a new connection changes nothing.
func put[K comparable, V any](entries map[K]*V, key K, value *V, known map[K]*V) {
	switch {
	case value == nil:
		delete(entries, key)
	case reflect.DeepEqual(value, known[key]):
		entries[key] = known[key]
	default:
		entries[key] = value
	}
}
