package federatedbundles

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"golang.org/x/net/netutil"
	"golang.org/x/time/rate"

	"github.com/federator/federator/federation/ca/issuer"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kinds/bundle"
)

const (
	// The endpoint is unauthenticated, so these limits cap the resources that it can use.
	maxConnections, handshakesPerSecond = 256, 100
	// retryDelay is the delay between attempts to listen, or to read the certificate files.
	retryDelay = 2 * time.Second
)

// Endpoint serves this trust domain's SPIFFE bundle to other trust domains, over HTTPS and without authentication.
type Endpoint struct {
	Address string
	// CertFile and KeyFile select the SPIFFE profile https_web. Without them the profile is https_spiffe.
	CertFile, KeyFile string
	Certs             *issuer.Issuer
	Log               *slog.Logger

	mu        sync.Mutex
	current   *tls.Certificate
	loaded    time.Time
	listenErr error
}

// Run serves until ctx ends. If the address is in use it retries instead of failing, so that the replica keeps running.
func (e *Endpoint) Run(ctx context.Context) error {
	for {
		l, err := net.Listen("tcp", e.Address)
		e.mu.Lock()
		firstFailure := e.listenErr == nil
		e.listenErr = err
		e.mu.Unlock()
		if err == nil {
			return e.serve(ctx, l)
		}
		if firstFailure {
			e.Log.Error("the bundle endpoint cannot listen; retrying while everything else runs", "error", err)
		}
		if !wait.For(ctx, retryDelay) {
			return nil
		}
	}
}

func (e *Endpoint) serve(ctx context.Context, l net.Listener) error {
	handshakes := rate.NewLimiter(handshakesPerSecond, handshakesPerSecond)
	config := &tls.Config{
		MinVersion: tls.VersionTLS12, SessionTicketsDisabled: true,
		// The cipher suites of Mozilla's intermediate profile, which SPIFFE requires.
		CipherSuites: []uint16{
			tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
			tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
		},
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			if err := handshakes.Wait(hello.Context()); err != nil {
				return nil, err
			}
			return e.certificate()
		},
	}
	server := &http.Server{
		Handler: e, ReadTimeout: 5 * time.Second, WriteTimeout: 10 * time.Second, MaxHeaderBytes: 16 << 10,
		ErrorLog: slog.NewLogLogger(e.Log.Handler(), slog.LevelDebug),
	}
	server.SetKeepAlivesEnabled(false) // one request per connection, so the limit on handshakes also limits requests
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	e.Log.Info("serving the bundle", "address", l.Addr())
	if err := server.Serve(tls.NewListener(netutil.LimitListener(l, maxConnections), config)); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("the bundle endpoint: %w", err)
	}
	return nil
}

// Fault returns why the endpoint cannot serve the bundle, or nil.
func (e *Endpoint) Fault() error {
	c, err := e.certificate()
	if err == nil && time.Now().After(c.Leaf.NotAfter) {
		err = fmt.Errorf("the certificate in %s expired at %s", e.CertFile, c.Leaf.NotAfter.Format(time.RFC3339))
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return errors.Join(e.listenErr, err)
}

func (e *Endpoint) certificate() (*tls.Certificate, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.CertFile == "" {
		return e.svid()
	}
	if e.current != nil && time.Since(e.loaded) < retryDelay {
		return e.current, nil
	}
	// The two files are not replaced atomically, so keep the previous pair until they match.
	pair, err := tls.LoadX509KeyPair(e.CertFile, e.KeyFile)
	e.loaded = time.Now()
	if err == nil {
		e.current = &pair
	}
	if e.current == nil {
		return nil, err
	}
	return e.current, nil
}

// svid returns the https_spiffe certificate, and renews it when due. Standbys get none: they could serve a forged bundle.
func (e *Endpoint) svid() (*tls.Certificate, error) {
	ca, ok := e.Certs.Signer()
	if !ok {
		return nil, errors.New("this replica is not a voter, and only voters serve https_spiffe")
	}
	const noJitter = 0
	isFromCurrentCA := e.current != nil && bytes.Equal(e.current.Certificate[1], ca.Certificate.Raw)
	if isFromCurrentCA && time.Now().Before(identity.RenewAt(e.current.Leaf, noJitter)) {
		return e.current, nil
	}
	key, err := identity.NewKey()
	if err != nil {
		return nil, err
	}
	chain, err := ca.SignBundleEndpoint(key.Public(), time.Now())
	if err != nil {
		return nil, err
	}
	leaf, err := identity.ParseCertificate(chain[0])
	if err == nil {
		e.current = &tls.Certificate{Certificate: chain[:2], PrivateKey: key, Leaf: leaf}
	}
	return e.current, err
}

func (e *Endpoint) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "expected GET", http.StatusMethodNotAllowed)
		return
	}
	policy, issuerPath := e.Certs.Plan().Policy, ""
	if issuer, err := url.Parse(policy.Issuer); err == nil {
		issuerPath = issuer.Path
	}
	var text []byte
	var err error
	switch r.URL.Path {
	case "/":
		// Record that another trust domain may cache this bundle, so that rotations give it time to fetch a new root.
		e.Certs.Ledger.Note(rotation.Holder{Kind: rotation.Partners, Until: time.Now().Add(policy.Lifetimes().Intermediate)}, e.Certs.Verifier)
		text, err = e.Certs.Bundle().MarshalJSON()
	case issuerPath + bundle.DiscoveryPath:
		text, err = bundle.Discovery(policy.Issuer)
	case issuerPath + bundle.KeysPath:
		text, err = e.Certs.Bundle().OpenIDKeys()
	default:
		err = fmt.Errorf("expected / for the SPIFFE bundle, or %s for OpenID Connect", issuerPath+bundle.DiscoveryPath)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", fmt.Sprintf("max-age=%d", policy.Lifetimes().Refresh/time.Second))
	_, _ = w.Write(text) // fails only if the client has disconnected
}
