package secretreport

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"golang.org/x/net/netutil"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/peering/svid"
)

const (
	maxConnections = 256
	// connectionLifetime limits how long a replica is served after it was verified.
	connectionLifetime = 10 * time.Minute
)

// Server publishes the controller's report.
type Server struct {
	// TrustDomain and Region are those of the replicas that may read it.
	TrustDomain, Region string
	// Authenticate returns an error unless a token belongs to a replica of this cluster.
	Authenticate func(ctx context.Context, token string) error
	Log          *slog.Logger

	mu      sync.Mutex
	own     *svid.Bundle
	report  Report
	changed chan struct{}
}

// SetCertificate replaces the controller's own certificate, and the roots.
func (s *Server) SetCertificate(own svid.Bundle) {
	s.update(func() { s.own = &own })
}

// SetSecrets replaces that part of the report. An entry that has not changed must keep its pointer.
func (s *Server) SetSecrets(secrets map[traffic.Name]*compile.Secret) {
	s.update(func() { s.report.Secrets = secrets })
}

// SetStates replaces the other part.
func (s *Server) SetStates(states map[compile.Key]*State) {
	s.update(func() { s.report.States = states })
}

func (s *Server) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
}

// current returns the server's state, and a channel that is closed when that changes.
func (s *Server) current() (Report, *svid.Bundle, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed == nil {
		s.changed = make(chan struct{})
	}
	return s.report, s.own, s.changed
}

// Await waits for the certificate and both parts of the report. It returns false if ctx ends first.
func (s *Server) Await(ctx context.Context) bool {
	for {
		report, own, changed := s.current()
		if own != nil && report.Secrets != nil && report.States != nil {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-changed:
		}
	}
}

// Serve answers replicas until ctx ends. Call it after [Server.Await].
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	var connections sync.WaitGroup
	defer connections.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l = netutil.LimitListener(l, maxConnections)
	context.AfterFunc(ctx, func() { _ = l.Close() })
	for {
		conn, err := l.Accept()
		if err != nil && ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("accept a replica's connection: %w", err)
		}
		connections.Go(func() { s.serve(ctx, tls.Server(conn, s.tlsConfig())) })
	}
}

func (s *Server) tlsConfig() *tls.Config {
	_, own, _ := s.current()
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		SessionTicketsDisabled: true,
		NextProtos:             []string{protocol},
		Certificates:           []tls.Certificate{{Certificate: own.Sent(), PrivateKey: own.Key}},
		ClientAuth:             tls.RequireAnyClientCert,
		VerifyConnection:       func(state tls.ConnectionState) error { return s.verify(state, own) },
	}
}

// verify accepts a replica of the own region. The controller has no revocation list, and so also checks a token.
func (s *Server) verify(state tls.ConnectionState, own *svid.Bundle) error {
	pins := identity.Pins{TrustDomain: s.TrustDomain, Roots: identity.KeyIDs(own.Roots)}
	sent := identity.DER(state.PeerCertificates[:min(2, len(state.PeerCertificates))])
	err := errors.New("the controller knows no root")
	for _, root := range own.Roots {
		var peer *identity.Presented
		if peer, err = pins.VerifyChain(append(sent, root.Raw)); err == nil {
			return errors.Join(peer.CheckTime(time.Now()), identity.AllowRegion(s.TrustDomain, s.Region)(peer.ID))
		}
	}
	return err
}

func (s *Server) serve(ctx context.Context, conn *tls.Conn) {
	ctx, cancel := context.WithTimeout(ctx, connectionLifetime)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = conn.NetConn().Close() })
	_ = conn.SetDeadline(time.Now().Add(patience)) // a closed connection fails below
	token, err := bufio.NewReaderSize(conn, maxToken).ReadSlice('\n')
	if err != nil { // the kubelet's probe ends here too
		s.Log.Debug("a connection ended before its token", "peer", conn.RemoteAddr(), "error", err)
		return
	}
	if err := s.Authenticate(ctx, string(token[:len(token)-1])); err != nil {
		s.Log.Warn("refused a replica", "peer", conn.RemoteAddr(), "error", err)
		_ = json.NewEncoder(conn).Encode(line{Refusal: err.Error()}) // the connection ends anyway
		return
	}
	for sent := (Report{}); ; {
		report, _, changed := s.current()
		if writeChanges(conn, sent, report) != nil {
			return
		}
		sent = report
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(heartbeat):
		}
	}
}

func writeChanges(conn net.Conn, old, next Report) error {
	var lines []line
	for _, name := range Changed(old.Secrets, next.Secrets) {
		lines = append(lines, line{Name: &name, Secret: next.Secrets[name]})
	}
	for _, key := range Changed(old.States, next.States) {
		lines = append(lines, line{Key: &key, State: next.States[key]})
	}
	out := json.NewEncoder(conn)
	for _, l := range append(lines, line{Complete: true}) {
		if err := errors.Join(conn.SetWriteDeadline(time.Now().Add(patience)), out.Encode(l)); err != nil {
			return err
		}
	}
	return nil
}
