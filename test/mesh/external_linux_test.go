//go:build e2e

package mesh

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// selfSigned returns a certificate and its key in PEM.
func (s *site) selfSigned(name string) (chain, key []byte) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	s.Must(err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	s.Must(err)
	encoded, err := x509.MarshalPKCS8PrivateKey(private)
	s.Must(err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encoded})
}

// servePartner answers with the name in the client's certificate, and returns its own certificate.
func (s *site) servePartner() []byte {
	chain, key := s.selfSigned(outsideName)
	pair, err := tls.X509KeyPair(chain, key)
	s.Must(err)
	listener, err := s.outside.Listen("tcp", ":443")
	s.Must(err)
	server := &http.Server{ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "hello ", r.TLS.PeerCertificates[0].Subject.CommonName)
	})
	s.Cleanup(func() { _ = server.Close() })
	go server.Serve(tls.NewListener(listener, &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAnyClientCert}))
	return chain
}

func TestAnExternalServiceHasAClientCertificateAndFaults(t *testing.T) {
	s := newSite(t, west)
	authority := s.servePartner()
	declare := func(more string) {
		s.Apply(fmt.Sprintf(`{apiVersion: federator.dev/v1alpha1, kind: ExternalService, metadata: {name: api, namespace: shop},
  spec: {hosts: [%s], circuitBreaker: {maxRequestsPerConnection: 1}, %s
    ports: [{port: 80, protocol: HTTP, tls: {caCertificates: %q, clientCertificateRef: {name: partner}}}]}}`, outsideName, more, authority))
	}
	declare("")
	dir := s.Path("partner")
	s.Must(os.Mkdir(dir, 0o700)) // which Envoy's user cannot enter
	issue := func(name string) {
		chain, key := s.selfSigned(name)
		s.Must(os.WriteFile(filepath.Join(dir, "tls.crt"), chain, 0o600))
		s.Must(os.WriteFile(filepath.Join(dir, "tls.key"), key, 0o600))
	}
	client, url := s.machine("west", "client", "frontend"), "http://"+outsideName
	client.Exec(client.meshed("--client-certificate", "partner="+dir, "--", "true")...).Fails(t, 1, "client certificate partner: open "+dir)

	issue("first")
	program := client.shell("--client-certificate", "partner="+dir)
	program.gets(url, "hello first status 200")
	client.shell().gets(url, "--client-certificate partner=DIR\n status 503")
	issue("renewed")
	program.gets(url, "hello renewed status 200") // which takes a new connection

	declare("fault: {abort: {httpStatus: 418, percentage: 100}, duration: 1h},")
	program.gets(url, "status 418")
	declare("fault: {abort: {httpStatus: 418, percentage: 100}, duration: 2s},")
	program.gets(url, "hello renewed status 200")
}
