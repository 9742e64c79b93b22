package demo

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/federator/federator/peering/svid"
)

// accountsService shows mTLS in the traffic statistics. Only Envoy reports whether calls are encrypted, so the demo starts this
// service only together with the ingress gateways, which call it.
const accountsService = "shop/accounts"

func (l *Lab) accountsSVID(s site) string { return filepath.Join(l.dir, s.region, "svid-accounts") }

// startAccounts publishes [accountsService] in every region, and serves it until ctx ends.
func (l *Lab) startAccounts(ctx context.Context) error {
	for _, s := range sites() {
		ip := fmt.Sprintf("127.10.%d.81", s.number)
		_, port, _ := strings.Cut(l.endpointsIn(s.region, "")[0].Address, ":") // all demo endpoints use the same port
		socket := l.replicasIn(s.region)[0].Socket
		path := filepath.Join(l.dir, s.region, "accounts.yaml")
		if err := os.WriteFile(path, staticService("accounts", "http", port, ip), 0o600); err != nil {
			return err
		}
		for _, args := range [][]string{{"svid", "issue", accountsService, "--out", l.accountsSVID(s)}, {"apply", "-f", path}} {
			if _, err := l.Federator(ctx, append(args, "--socket", socket)...); err != nil {
				return err
			}
		}
		go func() {
			serve := func(ctx context.Context, listener net.Listener) error { return l.serveAccounts(ctx, s, listener) }
			if err := l.serveWithEndpoints(ctx, s.region, net.JoinHostPort(ip, port), serve); err != nil {
				l.Say("cannot serve %s in %s: %v", accountsService, s.region, err)
			}
		}()
	}
	_, err := l.Federator(ctx, "mtls", "require", accountsService, "--socket", l.replicasIn("us-west")[0].Socket)
	return err
}

func (l *Lab) serveAccounts(ctx context.Context, s site, listener net.Listener) error {
	currentTLSConfig := func(*tls.ClientHelloInfo) (*tls.Config, error) { return mutualTLS(l.accountsSVID(s)) }
	handler := func(w http.ResponseWriter, r *http.Request) {
		serveOrder(w, r)
		fmt.Fprintf(w, "%s@%s/a, called with mTLS by %v\n", accountsService, s.region, r.TLS.PeerCertificates[0].URIs)
	}
	server := &http.Server{Handler: http.HandlerFunc(handler), ReadHeaderTimeout: extraWait, ErrorLog: log.New(io.Discard, "", 0)}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	return server.Serve(tls.NewListener(listener, &tls.Config{GetConfigForClient: currentTLSConfig}))
}

// mutualTLS returns the configuration of a server with the certificate files of a directory.
func mutualTLS(dir string) (*tls.Config, error) {
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, svid.CertificateFile), filepath.Join(dir, svid.KeyFile))
	if err != nil {
		return nil, err
	}
	bundle, err := os.ReadFile(filepath.Join(dir, svid.BundleFile))
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(bundle)
	return &tls.Config{Certificates: []tls.Certificate{pair}, ClientCAs: roots, ClientAuth: tls.RequireAndVerifyClientCert}, nil
}
