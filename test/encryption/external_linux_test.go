//go:build e2e

package encryption

import (
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"

	"github.com/federator/federator/test/internal/world"
)

// externalHost is one for which the certificate of package httptest is valid.
const externalHost = "api.example.com"

// requestsFor returns valid and invalid requests for a host, each with the marker.
func requestsFor(host string) []string {
	headers := "Host: " + host + "\r\nAuthorization: " + marker + "\r\nConnection: close\r\n"
	var requests []string
	for _, line := range []string{
		"GET / HTTP/1.1", "GET / HTTP/1.0", "GET /search?q=café HTTP/1.1", "GET /a b HTTP/1.1", "GET /\x01 HTTP/1.1", "get / HTTP/1.1",
		"G(T / HTTP/1.1", "GET / HTTP/9", "GET search HTTP/1.1", "\r\nGET / HTTP/1.1", " GET / HTTP/1.1", "OPTIONS * HTTP/1.1",
		"GET http://" + host + "/ HTTP/1.1", "GET /" + strings.Repeat("a", 70_000) + " HTTP/1.1",
	} {
		requests = append(requests, line+"\r\n"+headers+"\r\n")
	}
	for _, more := range []string{"Host: " + host, "Name : value", "Name: café", "Content-Length: x", "Upgrade: h2c"} {
		requests = append(requests, "GET / HTTP/1.1\r\n"+headers+more+"\r\n\r\n")
	}
	return append(requests, "GET / HTTP/1.1\n"+strings.ReplaceAll(headers, "\r", "")+"\n")
}

// callExternalService calls a host with tls whose servers would also accept plaintext.
func (s *site) callExternalService() {
	// The replicas know the address of the first server. Only the program knows that of the second, as with GeoDNS.
	outside, unknown := s.Outside("west"), s.Machine("west", "unknown")
	outside.Names.Set(externalHost + ". 5 A " + outside.Address())
	acceptPlaintext(s.World, outside.Machine)
	acceptPlaintext(s.World, unknown)
	s.Apply(fmt.Sprintf(`{apiVersion: federator.dev/v1alpha1, kind: ExternalService, metadata: {name: api, namespace: shop},
  spec: {hosts: [%s], ports: [{port: 80, protocol: HTTP, tls: {caCertificates: %q}}]}}`, externalHost, s.serveTLS(outside.Machine)))
	answers := func(address, host, want string) {
		s.Helper()
		s.Await(host+" at "+address+" to answer "+want, func() error {
			answer, err := send(s.caller, address+":80", "GET / HTTP/1.1\r\nHost: "+host+"\r\nConnection: close\r\n\r\n")(s.Context())
			if !strings.Contains(answer, want) {
				return fmt.Errorf("found %.200q, %v", answer, err)
			}
			return nil
		})
	}
	answers(unknown.Address(), externalHost, "over TLS")
	answers(unknown.Address(), "other.test", "PORT 80")

	names := []string{externalHost, "API.Example.COM", externalHost + ".", externalHost + ":80", externalHost + ":", "api", "api.example:80"}
	try := func(address string, hosts ...string) {
		var calls sync.WaitGroup
		defer calls.Wait()
		for _, host := range hosts {
			for _, request := range requestsFor(host) {
				calls.Go(func() {
					if answer, _ := send(s.caller, address+":80", request)(s.Context()); strings.Contains(answer, "PORT 80") {
						s.Errorf("%s got %.70q for the host %q", address, request, host)
					}
				})
			}
		}
	}
	try(unknown.Address(), names...)
	try(outside.Address(), names...)
	answers(outside.Address(), "alias.test", "the dialed address belongs to an ExternalService with tls")
	try(outside.Address(), outside.Address(), "alias.test", "")
	answers(outside.Address(), externalHost, "over TLS")
}

// acceptPlaintext answers whatever arrives at port 80.
func acceptPlaintext(w *world.World, m *world.Machine) {
	listener, err := m.Listen("tcp", ":80")
	w.Must(err)
	w.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, _ = conn.Read(make([]byte, 1<<17))
				_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 7\r\nConnection: close\r\n\r\nPORT 80")
				_ = conn.(*net.TCPConn).CloseWrite()
				_, _ = io.Copy(io.Discard, conn)
			}()
		}
	}()
}

// serveTLS serves port 443, and returns the server's certificate in PEM.
func (s *site) serveTLS(m *world.Machine) []byte {
	sample := httptest.NewTLSServer(nil)
	sample.Close()
	listener, err := m.Listen("tcp", ":443")
	s.Must(err)
	web := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "over TLS") })}
	s.Cleanup(func() { _ = web.Close() })
	go func() { _ = web.Serve(tls.NewListener(listener, sample.TLS)) }() // it ends by Close
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: sample.Certificate().Raw})
}
