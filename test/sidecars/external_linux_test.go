//go:build e2e

package sidecars

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/mesh/localcatalog"
	"github.com/federator/federator/telemetry/lrs"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/xdsserver"
)

// internet has the real server of some names, and a bystander that no name leads to.
type internet struct {
	*site
	client, real, bystander, greeter *pod
	// certificate is for example.com and *.example.com, and signs itself.
	certificate tls.Certificate
	roots       *x509.CertPool
	failures    atomic.Int32
	reported    sync.Map
}

func newInternet(t *testing.T, in string) *internet {
	n := &internet{site: newSite(t, "internet"), roots: x509.NewCertPool()}
	server := httptest.NewTLSServer(nil)
	server.Close()
	n.certificate = server.TLS.Certificates[0]
	n.roots.AddCert(server.Certificate())
	n.real, n.bystander, n.greeter = n.host(in, "real"), n.host(in, "bystander"), n.host(in, "greeter")
	for _, p := range []*pod{n.real, n.bystander} {
		n.serveWeb(p)
		p.serveLines(":5432")
	}
	n.greeter.serveLines(":80")
	n.greeter.serveLines(":443")

	var records []string
	for _, name := range []string{"api.example.com", "plain.example.com", "files.example.com", "db.example.com", "wrong.test"} {
		records = append(records, fmt.Sprint(name, ". 1 A ", n.real.IP()))
	}
	n.Outside("internet").Names.Set(records...)
	n.names.Set(records...)
	report := func(r lrs.Report) {
		for _, load := range r.Loads {
			n.reported.Store(fmt.Sprint(load.Service, " in ", load.Locality.Region), true)
		}
	}
	n.onReport.Store(&report)
	n.client = n.meshed("shop/client")
	return n
}

func (n *internet) host(in, name string) *pod {
	return &pod{Machine: n.Machine(in, name), w: n.site, spec: localcatalog.Pod{PodName: sidecar.PodName{Name: name}}}
}

// serveWeb answers on ports 80 and 443 with the server's name, and how it was called.
func (n *internet) serveWeb(p *pod) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodConnect:
			w.WriteHeader(http.StatusTeapot)
		case r.URL.Path == "/hang":
			<-r.Context().Done()
		case r.URL.Path == "/broken", r.URL.Path == "/flaky" && n.failures.Add(1)%3 != 0:
			w.WriteHeader(http.StatusBadGateway)
		}
		how := "plaintext"
		if r.TLS != nil {
			how = "TLS to " + r.TLS.ServerName
		}
		r.Header.Del("User-Agent")
		r.Header.Del("Accept-Encoding")
		r.Header.Del("Connection")
		fmt.Fprint(w, p.spec.Name, " by ", how, " for ", r.Host, " with ", r.Header)
	})
	for _, port := range []int{80, 443} {
		l, err := p.Listen("tcp", fmt.Sprint(":", port))
		n.Must(err)
		if port == 443 {
			l = tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{n.certificate}, NextProtos: []string{"h2", "http/1.1"}})
		}
		server := &http.Server{Handler: handler, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)}
		n.Cleanup(func() { _ = server.Close() })
		go server.Serve(l)
	}
}

func (n *internet) ca() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: n.certificate.Certificate[0]})
}

func (n *internet) declare(name, text string) {
	var spec external.Spec
	n.Must(yaml.UnmarshalStrict([]byte(strings.ReplaceAll(text, "$CA", fmt.Sprintf("%q", n.ca()))), &spec))
	n.Object(catalog.ObjectKind(external.Kind.StoredAs()), name, spec)
}

// call requests a URL at the address of a server, as a program whose DNS answer is that address.
func (n *internet) call(from *pod, method, url string, at *pod) string {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		_, port, _ := net.SplitHostPort(address)
		return from.DialContext(ctx, network, net.JoinHostPort(at.Address(), port))
	}
	transport := &http.Transport{DialContext: dial, DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: n.roots}}
	r, _ := http.NewRequest(method, url, nil)
	response, err := (&http.Client{Transport: transport, Timeout: xdsserver.Patience}).Do(r)
	if err != nil {
		return "failed: " + err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return fmt.Sprint(response.StatusCode, " ", string(body))
}

func (n *internet) get(url string, at *pod) string { return n.call(n.client, http.MethodGet, url, at) }

func (n *internet) gets(url string, at *pod, want string) {
	n.Helper()
	n.Await("the answer of "+url, func() error { return expect(n.get(url, at), want) })
}

// overHTTP2 requests a URL of the real server without TLS, and with a header that Envoy would otherwise set.
func (n *internet) overHTTP2(url string) string {
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return n.client.DialContext(ctx, network, n.real.port(80).String())
	}
	transport := &http.Transport{DialContext: dial, Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	r, _ := http.NewRequest(http.MethodGet, url, nil)
	r.Header.Set("X-Forwarded-Proto", "https")
	response, err := transport.RoundTrip(r)
	if err != nil {
		return "failed: " + err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return response.Proto + " " + string(body)
}

// lateRequest sends a request on a connection that has been silent until the sidecar has given up waiting.
func (n *internet) lateRequest(host string, at *pod) string {
	conn, err := n.client.DialContext(n.Context(), "tcp", at.port(80).String())
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	for range 2 { // each greeting takes as long as that wait
		n.client.connect(n.greeter.port(80))
	}
	fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: %s\r\n\r\n", host)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return "closed"
	}
	body, _ := io.ReadAll(response.Body)
	return string(body)
}

func (n *internet) declareAll() {
	n.declare("shop/api", `{hosts: [api.example.com, wrong.test], ports: [{port: 80, protocol: HTTP, tls: {caCertificates: $CA}}],
		retry: {codes: [502]}, accessLog: {}}`)
	n.declare("shop/files", `{hosts: ["*.example.com"], ports: [{port: 443, protocol: TLS}], accessLog: {}}`)
	n.declare("shop/db", `{hosts: [db.example.com], ports: [{port: 5432, protocol: TCP}, {port: 443, protocol: TLS}]}`)
	n.gets("http://api.example.com/", n.bystander, "200 real by TLS to api.example.com for api.example.com with map[]")
	n.gets("https://files.example.com/", n.bystander, "200 real by TLS to files.example.com")
	n.gets("https://db.example.com/", n.bystander, "200 real by TLS to db.example.com")
}

func TestExternalServicesAreCalledByTheirNames(t *testing.T) {
	t.Parallel()
	n := newInternet(t, "internet")
	before := n.client.connects(n.greeter.port(443), "greeter")
	n.declare("bank/theirs", `{hosts: [www.example.com], ports: [{port: 80, protocol: HTTP, tls: {caCertificates: $CA}}]}`)
	n.declare("shop/untrusted", `{hosts: [files.example.com], ports: [{port: 80, protocol: HTTP, tls: {}}]}`)
	n.declare("shop/invalid", `{hosts: [db.example.com], ports: [{port: 80, protocol: HTTP, tls: {}}], retry: {attempts: 99}}`)
	n.declare("shop/plain", `{hosts: [plain.example.com], ports: [{port: 80, protocol: HTTP}], timeouts: {request: 200ms}}`)
	n.declareAll()
	n.is("a connection from before the declarations", before.state(), "open")

	var slow sync.WaitGroup
	defer slow.Wait()
	meanwhile := func(what string, result func() string, want string) {
		slow.Go(func() {
			if err := await.Poll(t.Context(), n.Patience, func() error { return expect(result(), want) }); err != nil {
				t.Errorf("%s: %v", what, err)
			}
		})
	}
	meanwhile("a late request", func() string { return n.lateRequest("api.example.com", n.real) }, "real by TLS")
	meanwhile("a late request to an unknown address", func() string { return n.lateRequest("api.example.com", n.bystander) }, "closed")
	meanwhile("a server that speaks first on port 443", func() string { return n.client.connect(n.greeter.port(443)).state() }, "open")
	meanwhile("a server that speaks first on port 80", func() string { return n.client.connect(n.greeter.port(80)).state() }, "open")

	n.gets("http://other.test/", n.bystander, "200 bystander by plaintext for other.test with map[]")       // another host
	n.gets("http://www.example.com/", n.bystander, "200 bystander by plaintext")                            // another namespace's host
	n.gets("https://example.com/", n.bystander, "200 bystander by TLS")                                     // another server name
	n.gets("http://API.example.com.:80/", n.real, "200 real by TLS to api.example.com for api.example.com") // a host in capitals
	n.gets("http://api.example.com/?q=café", n.bystander, "400")
	n.gets("http://api/", n.bystander, "503 federator: this host may stand for")
	n.gets("http://"+n.real.Address(), n.real, "503 federator: the dialed address belongs")
	n.is("an unknown method", n.call(n.client, "FROB", "http://api.example.com/", n.real), "200 real by TLS")
	n.Await("retries", func() error {
		n.failures.Store(0)
		return expect(n.get("http://api.example.com/flaky", n.real), "200 real")
	})
	n.is("HTTP/2", n.overHTTP2("http://api.example.com/"), "HTTP/2.0 real by TLS to api.example.com for api.example.com with map[X-Forwarded-Proto:[https]]")
	n.is("a tunnel through another server", n.call(n.client, http.MethodConnect, "http://other.test:80", n.bystander), "418")
	n.gets("http://plain.example.com/hang", n.real, "504")                                                  // a timeout
	n.gets("http://wrong.test/", n.real, "503 upstream connect error")                                      // a certificate for another name
	n.gets("http://files.example.com/", n.real, "503")                                                      // a certificate of an unknown CA
	n.gets("http://db.example.com/", n.real, "503 federator: externalservice/shop/invalid is not accepted") // an invalid service
	n.client.logs(`"service":"shop/api"`)
	n.client.logs(`"service":"shop/files"`)

	n.systemRoots = filepath.Join(n.Dir, "roots.pem")
	n.Must(os.WriteFile(n.systemRoots, n.ca(), 0o644))
	trusting := n.meshed("shop/trusting")
	n.Await("a sidecar whose system trusts the CA", func() error {
		return expect(n.call(trusting, http.MethodGet, "http://files.example.com/", n.real), "200 real by TLS")
	})

	pod := n.pod("shop/web")
	pod.serveHTTP(80)
	n.gets("http://api.example.com/", pod, "200 web") // a pod

	for _, service := range []string{"shop/api", "shop/files", "shop/db"} {
		n.Await("the load report of "+service, func() error {
			n.get("http://api.example.com/", n.real)
			n.get("https://files.example.com/", n.real)
			n.client.connect(n.real.port(5432))
			_, found := n.reported.Load(service + " in external")
			return expect(fmt.Sprint(found), "true")
		})
	}
	for service, want := range map[string]string{
		"shop/api":     `encrypted: 2xx=\d+`,
		"shop/invalid": `external \[missing-backend\]: 5xx=\d+`,
		"shop/files":   `encrypted: connections=\d+ sent=\d+ received=\d+`,
		"shop/db":      `plaintext: connections=\d+ received=\d+ open`,
	} {
		pattern := regexp.MustCompile("shop/client in west: external " + service + " in .*" + want)
		n.Await("the golden signals of "+service, func() error {
			if lines := n.Received.Lines(service); !slices.ContainsFunc(lines, pattern.MatchString) {
				return fmt.Errorf("expected %s, found %q", pattern, lines)
			}
			return nil
		})
	}
}

func TestATCPPortDoesNotTakeTheRequestsThatNeedTLS(t *testing.T) {
	t.Parallel()
	n := newInternet(t, "internet")
	n.declare("shop/all", `{hosts: [db.example.com], networks: [10.0.0.0/8], ports: [{port: 80, protocol: TCP}]}`)
	n.declare("shop/api", `{hosts: [api.example.com], ports: [{port: 80, protocol: HTTP, tls: {caCertificates: $CA}}]}`)
	n.gets("http://api.example.com/", n.real, "200 real by TLS")
	n.gets("http://other.test/", n.bystander, "200 bystander by plaintext")
}

func TestCircuitBreakersOfExternalServices(t *testing.T) {
	t.Parallel()
	n := newInternet(t, "internet")
	others := n.client.sendLoad(n.bystander.port(80))
	n.declare("shop/db", `{hosts: [db.example.com], ports: [{port: 5432, protocol: TCP}], circuitBreaker: {maxConnections: 1}}`)
	n.declare("shop/api", `{hosts: [api.example.com], ports: [{port: 80, protocol: HTTP}],
		outlierDetection: {consecutive5xxErrors: 2, baseEjectionTime: 5m}, accessLog: {errorsOnly: true}}`)
	n.gets("http://api.example.com/fine", n.bystander, "200 real")
	n.gets("http://api.example.com/broken", n.real, "503 no healthy upstream")
	n.gets("http://other.test/", n.real, "200 real") // another host
	if failed := others.Stop().Failures(); len(failed) > 0 {
		t.Errorf("the declarations have failed requests to another host: %v", failed)
	}
	n.client.logs(`"path":"/broken"`)
	if log, _ := os.ReadFile(n.client.process.Log); strings.Contains(string(log), `"status":200`) {
		t.Error("errorsOnly has logged a success")
	}
	n.client.connects(n.real.port(5432), "closed")
	n.is("another server on the port", n.client.connect(n.bystander.port(5432)).server, "bystander")
}

func TestAnEgressPolicyAllowsExactlyTheExternalServices(t *testing.T) {
	t.Parallel()
	for _, in := range []string{"internet", region} { // a managed database can be inside the ranges of the pods
		t.Run(in, func(t *testing.T) {
			t.Parallel()
			testEgressToExternalServices(newInternet(t, in))
		})
	}
}

func testEgressToExternalServices(n *internet) {
	set := func(egress sidecar.Egress) {
		n.objects.Egress = map[string]sidecar.Egress{"shop": egress}
		n.local.SetObjects(n.objects)
	}
	n.declareAll()
	set(sidecar.Egress{DryRun: &sidecar.EgressRules{}})
	for _, service := range []string{"api", "files", "db"} {
		n.Await("the dry run to log "+service, func() error {
			n.is("a request in a dry run", n.get("http://api.example.com/", n.real), "200 real by TLS")
			n.get("https://files.example.com/", n.real)
			n.client.connect(n.real.port(5432))
			log, _ := os.ReadFile(n.client.process.Log)
			return expect(fmt.Sprint(strings.Contains(string(log), `"externalService":"shop/`+service)), "true")
		})
	}
	db, other := n.client.connects(n.real.port(5432), "real"), n.client.connects(n.bystander.port(5432), "bystander")

	greeter := sidecar.EgressException{Network: netip.PrefixFrom(n.greeter.IP(), 32)}
	set(sidecar.Egress{Enforced: &sidecar.EgressRules{Services: []string{"*"}, Allow: []sidecar.EgressException{greeter}}})
	n.Await("the denied connection to be closed", func() error { return expect(other.state(), "closed") })
	n.gets("http://other.test/", n.bystander, "503")
	n.is("a connection to the database", db.state(), "open")
	n.is("a new one", n.client.connect(n.real.port(5432)).server, "real")
	n.gets("http://api.example.com/", n.bystander, "200 real")    // a forged Host
	n.gets("https://files.example.com/", n.bystander, "200 real") // a forged server name
	n.gets("http://other.test/", n.real, "503")                   // an undeclared Host at the real server
	n.gets("https://example.com/", n.real, "failed")              // an undeclared server name there
	n.is("an allowed address that speaks first", n.client.connect(n.greeter.port(443)).server, "greeter")
	n.client.logs(`"federator":"egress denied"`)

	set(sidecar.Egress{Enforced: &sidecar.EgressRules{Services: []string{"files"}}})
	n.gets("http://api.example.com/", n.real, "403 federator: no EgressPolicy")
	n.Await("the database to be closed", func() error { return expect(db.state(), "closed") })
	n.client.connects(n.real.port(5432), "closed")
	n.gets("https://files.example.com/", n.real, "200 real") // the service that stays
}
