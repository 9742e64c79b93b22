package publicdns

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"syscall"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/internal/host/interfaces"
)

// target is a listener of a gateway, as a client reaches it.
type target struct {
	at         netip.AddrPort
	protocol   publiczone.Protocol
	serverName string
	// proxyHeader is true if the listener expects the PROXY protocol.
	proxyHeader bool
}

// verdict says how far a probe has come.
type verdict int

const (
	// unprobed also stands for a probe that failed because of this machine.
	unprobed verdict = iota
	unreachable
	refused
	// closed means that it accepted the connection, and then gave no certificate or no answer of a gateway.
	closed
	answered
)

// result is that of one probe.
type result struct {
	verdict verdict
	// leaf is the certificate of an HTTPS listener. outdated is true if it is not valid now.
	leaf     *x509.Certificate
	outdated bool
}

func (r result) equal(o result) bool {
	return r.verdict == o.verdict && r.outdated == o.outdated && r.leaf.Equal(o.leaf)
}

func (r result) failed() bool { return r.verdict != unprobed && r.verdict != answered }

// certificateDefect says why the clients of a host name would reject the certificate, or returns "". It does not
// verify the chain, because only the clients know which CAs they trust.
func (r result) certificateDefect(host string) string {
	switch {
	case r.leaf == nil:
		return ""
	case r.outdated:
		return "has a certificate that is valid only from " + r.leaf.NotBefore.UTC().Format(time.RFC3339) +
			" to " + r.leaf.NotAfter.UTC().Format(time.RFC3339)
	case r.leaf.VerifyHostname(sampleOf(host)) != nil:
		return "has a certificate for other host names"
	}
	return ""
}

// sampleOf replaces the wildcard of a host name.
func sampleOf(host string) string { return strings.Replace(host, "*", "federator-probe", 1) }

// publicTarget returns the target at the public address of an endpoint. ok is false if it has none.
func publicTarget(e *catalog.Endpoint, host string) (t target, ok bool) {
	probe, ok := publiczone.ProbeOf(e)
	t = target{at: netip.AddrPortFrom(e.Address, probe.Port), protocol: probe.Protocol}
	if probe.Protocol == publiczone.HTTPS {
		t.serverName = sampleOf(host)
	}
	return t, ok && isRoutable(e.Address)
}

// publicHealth returns what a result of a [publicTarget] says about a host name. ok is false if it says nothing.
func publicHealth(t target, r result, host string) (health catalog.Health, ok bool) {
	switch {
	case r.failed():
		return catalog.Unhealthy, true
	case r.verdict == unprobed || t.protocol == publiczone.TCP: // a load balancer without Envoys may accept connections too
		return catalog.Unknown, false
	case r.certificateDefect(host) != "":
		return catalog.Degraded, true
	}
	return catalog.Healthy, true
}

// probeListener probes a target once. No probe of HTTP or HTTPS reaches a backend.
func probeListener(ctx context.Context, t target) result {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", t.at.String())
	switch {
	case interfaces.IsLocalError(err):
		return result{}
	case errors.Is(err, syscall.ECONNREFUSED):
		return result{verdict: refused}
	case err != nil:
		return result{verdict: unreachable}
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if t.proxyHeader {
		_, _ = io.WriteString(conn, "PROXY UNKNOWN\r\n") // a failure also shows in what follows
	}
	r := result{verdict: answered}
	switch t.protocol {
	case publiczone.HTTPS:
		r = shakeHands(conn, t.serverName)
	case publiczone.HTTP:
		r = askOptions(conn)
	}
	if r.verdict == closed && ctx.Err() != nil {
		r.verdict = unreachable
	}
	return r
}

func shakeHands(conn net.Conn, serverName string) result {
	r := result{verdict: closed}
	note := func(state tls.ConnectionState) error {
		leaf := state.PeerCertificates[0] // a client always has one here
		now := time.Now()
		r = result{verdict: answered, leaf: leaf, outdated: now.Before(leaf.NotBefore) || now.After(leaf.NotAfter)}
		return nil
	}
	client := tls.Client(conn, &tls.Config{ServerName: serverName, InsecureSkipVerify: true, VerifyConnection: note})
	_ = client.Handshake() // it may fail later, for lack of a client certificate
	_ = client.Close()
	return r
}

// askOptions sends a request without a path, which matches no route. Envoy answers it with 404, and a load balancer
// without Envoys with an error of its own.
func askOptions(conn net.Conn) result {
	const request = "OPTIONS * HTTP/1.1\r\nHost: federator-probe.invalid\r\nConnection: close\r\n\r\n"
	_, _ = io.WriteString(conn, request) // a failure also shows in the read
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, 16<<10)), nil)
	if err != nil || response.StatusCode >= http.StatusBadGateway {
		return result{verdict: closed}
	}
	return result{verdict: answered}
}
