//go:build e2e

package traffic

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"

	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// accessYAML returns an AccessPolicy. The lines of spec start in the first column.
func accessYAML(name, spec string) string {
	return fmt.Sprintf("\n---\napiVersion: federator.dev/v1alpha1\nkind: AccessPolicy\nmetadata: {name: %s, namespace: $NS}\nspec:\n  %s\n",
		name, strings.ReplaceAll(strings.TrimSpace(spec), "\n", "\n  "))
}

// enforce applies a policy for the whole namespace, also if it refuses calls that have been reported by then.
func (s *scenario) enforce(region, yaml string) fleet.Result {
	s.Helper()
	return s.apply(region, yaml, "--force")
}

// callerTLS lets a test connect to one server as an account, without a proxy that might change requests.
func (s *scenario) callerTLS(account string) *tls.Config {
	s.Helper()
	dir := s.svid("west", account)
	certificate, err := tls.LoadX509KeyPair(filepath.Join(dir, svid.CertificateFile), filepath.Join(dir, svid.KeyFile))
	must.OK(s, err)
	return &tls.Config{Certificates: []tls.Certificate{certificate}, InsecureSkipVerify: true} // only the server's decision is tested
}

func (s *scenario) directGRPC(config *tls.Config, server *echoServer) *client {
	s.Helper()
	return s.dialGRPC("gRPC to "+server.name, server.address(), grpc.WithTransportCredentials(credentials.NewTLS(config)))
}

// rawConn sends bytes as they are.
type rawConn struct {
	net.Conn
	reader *bufio.Reader
}

func dialRaw(config *tls.Config, address string) (*rawConn, error) {
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: patience}, "tcp", address, config)
	if err != nil {
		return nil, err
	}
	return &rawConn{conn, bufio.NewReader(conn)}, conn.SetDeadline(time.Now().Add(patience))
}

// status sends an HTTP/1.1 request, and returns zero if the connection is closed instead of an answer.
func (c *rawConn) status(method, target string, headers ...string) int {
	fmt.Fprintf(c, "%s %s HTTP/1.1\r\nHost: shop\r\n%s\r\n", method, target, strings.Join(append(headers, ""), "\r\n"))
	answer, err := http.ReadResponse(c.reader, nil)
	if err != nil {
		return 0
	}
	_, _ = io.Copy(io.Discard, answer.Body) // the status is what counts
	return answer.StatusCode
}

func rawStatus(config *tls.Config, address, method, target string) int {
	conn, err := dialRaw(config, address)
	if err != nil {
		return 0
	}
	defer conn.Close()
	return conn.status(method, target)
}

func (s *scenario) awaitStatus(config *tls.Config, server *echoServer, method, target string, want int) {
	s.Helper()
	await.Until(s, patience, fmt.Sprintf("%s %s to get the status %d", method, target, want), func() error {
		if found := rawStatus(config, server.address(), method, target); found != want {
			return fmt.Errorf("found %d", found)
		}
		return nil
	})
}

// awaitFinding ignores the exit code, because check also reports the problems of other scenarios.
func (s *scenario) awaitFinding(text string) {
	s.Helper()
	await.Until(s, patience, "check to report "+text, func() error {
		if r := s.try("west", "", "check", "-o", "json"); !strings.Contains(r.Out, s.expand(text)) {
			return fmt.Errorf("found %+v", r)
		}
		return nil
	})
}

func accessAllowed(r response) bool { return r.err == nil }

func accessDenied(r response) bool {
	return r.code == codes.PermissionDenied || r.status == http.StatusForbidden
}

// securedServers exports an xDS-enabled gRPC server and one behind Envoy as $NS/shop, with mTLS.
func (s *scenario) securedServers() (proxyless, behindEnvoy *echoServer, sidecar *envoyProxy) {
	s.Helper()
	behindEnvoy, sidecar = s.sidecar("west", "shop", "sidecar")
	proxyless = s.xdsServer("west", "shop", "grpc")
	s.export("west", "shop", proxyless, behindEnvoy)
	s.run("west", "mtls", "require", "$NS/shop")
	return proxyless, behindEnvoy, sidecar
}

// The steps follow the guide in docs/mesh/access.md, and the policies are read from it.
func TestAccessPolicyGuide(t *testing.T) {
	s := newScenario(t)
	page, err := os.ReadFile("../../docs/mesh/access.md")
	must.OK(s, err)
	blocks := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(strings.NewReplacer("namespace: shop", "namespace: $NS", "shop/", "$NS/", "name: checkout}", "name: shop}").Replace(string(page)), 2)
	defaultDeny, checkout := blocks[0][1], blocks[1][1]
	proxyless, behindEnvoy, sidecar := s.securedServers()
	frontend, billing, stranger := s.callerTLS("frontend"), s.callerTLS("billing/invoices"), s.callerTLS("other/stranger")
	s.awaitStatus(stranger, behindEnvoy, "GET", "/orders/1", 200)

	// The policies arrive one by one, and the default deny alone would log the allowed requests too.
	s.apply("east", checkout+"  dryRun: true\n")
	s.apply("east", defaultDeny)
	// Each of them may close the connection that is open when it arrives. A denial closes all three.
	served := func(caller *tls.Config, method, target string) bool {
		for range 3 {
			if found := rawStatus(caller, behindEnvoy.address(), method, target); found != 0 {
				return found == 200
			}
		}
		return false
	}
	for _, want := range []string{`"caller":"spiffe://[^"]*/ns/other/sa/stranger","federator":"dry run would deny"`, `/ns/billing/sa/invoices".*"method":"DELETE","path":"/orders/1"`} {
		await.Until(s, patience, "Envoy to log "+want, func() error {
			if !served(stranger, "GET", "/orders/1") || !served(billing, "DELETE", "/orders/1?token=secret") {
				s.Fatal("a dry run denied a request")
			}
			rawStatus(billing, behindEnvoy.address(), "GET", "/orders/2")
			log, _ := os.ReadFile(sidecar.Log)
			if strings.Contains(string(log), "/orders/2") || strings.Contains(string(log), "token=secret") {
				s.Fatalf("the log has an allowed request or a query:\n%s", log)
			}
			if !regexp.MustCompile(want).Match(log) {
				return fmt.Errorf("found %s", log)
			}
			return nil
		})
	}
	s.directGRPC(stranger, proxyless).await(request{}, "an answer during the dry run", accessAllowed)
	s.grpcClient("west", "other/batch", "shop").await(request{}, "an answer during the dry run", accessAllowed)
	s.awaitFinding("/ns/other/sa/batch of $NS/shop")

	enforced := strings.Replace(defaultDeny, "dryRun: true", "", 1) + "---\n" + checkout
	s.try("east", enforced, "apply", "-f", "-").Fails(s, 1, "other/batch in region west", "--force")
	s.apply("east", enforced, "--force")
	s.awaitStatus(billing, behindEnvoy, "DELETE", "/orders/1", 403)
	s.awaitStatus(billing, behindEnvoy, "GET", "/orders/1", 200)
	s.awaitStatus(frontend, behindEnvoy, "DELETE", "/orders/1", 200)
	s.awaitStatus(frontend, behindEnvoy, "GET", "/admin/users", 403)
	s.awaitStatus(stranger, behindEnvoy, "GET", "/orders/1", 0)
	s.directGRPC(stranger, proxyless).await(request{}, "a denial", accessDenied)
	for _, server := range []*echoServer{proxyless, behindEnvoy} {
		c := s.directGRPC(billing, server)
		c.await(request{path: "/shop.Checkout/Pay"}, "a denial", accessDenied)
		c.await(request{path: "/shop.Checkout/GetOrder"}, "an answer", accessAllowed)
	}

	s.run("east", "delete", "accesspolicy", "$NS/checkout")
	s.awaitStatus(frontend, behindEnvoy, "GET", "/orders/1", 0)
	s.directGRPC(frontend, proxyless).await(request{}, "the default deny", accessDenied)
}

func TestDenyingACallerClosesItsConnectionsOnly(t *testing.T) {
	s := newScenario(t)
	proxyless, behindEnvoy, _ := s.securedServers()
	s.enforce("west", accessYAML("shop", `allow: [{callers: [$NS/stays, other/*]}]`))
	stays, leaves := s.callerTLS("stays"), s.callerTLS("other/leaves")
	s.awaitStatus(stays, behindEnvoy, "GET", "/", 200)
	s.awaitStatus(s.callerTLS("unlisted"), behindEnvoy, "GET", "/", 0)
	kept, err := dialRaw(stays, behindEnvoy.address())
	must.OK(s, err)
	defer kept.Close()
	closed, err := dialRaw(leaves, behindEnvoy.address())
	must.OK(s, err)
	defer closed.Close()
	if kept.status("GET", "/") != 200 || closed.status("GET", "/") != 200 {
		t.Fatal("an allowed caller was refused")
	}
	s.directGRPC(s.callerTLS("unlisted"), proxyless).await(request{}, "a denial", accessDenied)
	rpc := s.directGRPC(leaves, proxyless)
	before := rpc.await(request{}, "an answer", accessAllowed).Peer

	s.enforce("west", accessYAML("block", `deny: [{callers: [other/leaves], ports: [8080], grpcMethods: [test.Echo/Secret]}]`))
	rpc.await(request{}, "a new connection", func(r response) bool { return r.err == nil && r.Peer != before })
	await.Until(s, patience, "Envoy to close the connection", func() error {
		if closed.status("GET", "/test.Echo/Secret") != 0 {
			return fmt.Errorf("it is open")
		}
		return nil
	})
	s.awaitStatus(leaves, behindEnvoy, "GET", "/test.Echo/Secret", 403)
	s.enforce("west", accessYAML("block", `deny: [{callers: [other/leaves]}]`))
	s.awaitStatus(leaves, behindEnvoy, "GET", "/", 0)
	s.awaitStatus(s.callerTLS("other/neighbor"), behindEnvoy, "GET", "/", 200)
	rpc.await(request{}, "a denial", accessDenied)
	must.OK(s, kept.SetDeadline(time.Now().Add(patience)))
	if kept.status("GET", "/") != 200 {
		t.Error("the connection of a caller whose access did not change was closed")
	}
}

// upgradingProgram switches to WebSocket at once, and then echoes what it reads.
func upgradingProgram(w http.ResponseWriter, _ *http.Request) {
	conn, buffer, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	_, _ = io.Copy(conn, buffer)
}

func TestHTTPModeCarriesWebSocketsAndLeavesTCPPortsAlone(t *testing.T) {
	s := newScenario(t)
	program, ip := &echoServer{}, s.local.Address()
	web := &http.Server{ReadHeaderTimeout: patience, Handler: http.HandlerFunc(upgradingProgram)}
	go web.Serve(s.listen(program))
	defer web.Close()
	s.startEnvoy("west", "shop", ip+":8080", "--listen", "off", "--serve", ip+":8080="+program.address(), "--serve", ip+":5432="+program.address())
	service := strings.Replace(serviceYAML("shop", "", &echoServer{ip: ip, identity: s.identity("shop")}), "port: 8080}", "port: 8080}, {name: db, port: 5432}", 1)
	s.apply("west", service)
	s.run("west", "mtls", "require", "$NS/shop")
	policy := accessYAML("admin", `deny: [{paths: [/admin/*]}]`)
	if r := s.try("west", policy, "apply", "-f", "-"); r.Code == 0 || !strings.Contains(r.Err, "port 5432 of "+s.namespace+"/shop declares no protocol") {
		t.Fatalf("a rule that would break a port without a protocol was not refused: %+v", r)
	}
	s.apply("west", strings.Replace(service, "name: db", "name: tcp-db", 1))
	s.apply("west", policy)
	caller := s.callerTLS("client")
	s.awaitStatus(caller, &echoServer{ip: ip}, "GET", "/admin", 403)

	conn, err := dialRaw(caller, ip+":8080")
	must.OK(s, err)
	defer conn.Close()
	if found := conn.status("GET", "/chat", "Connection: Upgrade", "Upgrade: websocket"); found != 101 {
		t.Fatalf("got the status %d for a WebSocket", found)
	}
	fmt.Fprint(conn, "hello\n")
	if line, err := conn.reader.ReadString('\n'); line != "hello\n" {
		t.Errorf("got %q and %v through the WebSocket", line, err)
	}
	// An HTTP proxy would not pass on a 101 that the client did not ask for.
	if found := rawStatus(caller, ip+":5432", "GET", "/admin"); found != 101 {
		t.Errorf("got the status %d on the TCP port, want the program's own bytes", found)
	}
}

func TestTheParentsPoliciesGovernACanaryWithAnotherAccount(t *testing.T) {
	s := newScenario(t)
	stable, canary := s.xdsServer("west", "shop", "stable"), s.xdsServer("west", "canary", "canary")
	behindEnvoy, _ := s.sidecar("east", "canary", "canary")
	s.export("west", "shop", stable)
	s.export("west", "canary", canary)
	s.export("east", "canary", behindEnvoy)
	s.run("west", "mtls", "require", "$NS/shop")
	route := func(weight int) string {
		return routeYAML("HTTPRoute", "shop", fmt.Sprintf("- backendRefs: [{name: shop, port: 8080, weight: %d}, {name: canary, port: 8080, weight: %d}]", 100-weight, weight))
	}
	s.apply("west", route(0)+accessYAML("shop", "targetRefs: [{kind: Service, name: shop}]\nallow: [{callers: [$NS/client], grpcMethods: [test.Echo/Call]}]"))
	allowed, stranger := s.callerTLS("client"), s.callerTLS("stranger")
	s.directGRPC(stranger, canary).await(request{}, "a denial before the canary has weight", accessDenied)
	s.awaitStatus(allowed, behindEnvoy, "GET", "/other", 403)
	s.awaitStatus(stranger, behindEnvoy, "GET", defaultPath, 0)
	s.awaitFinding("federator mtls require $NS/canary")

	s.apply("west", route(100))
	c := s.grpcClient("west", "client", "shop")
	if caller := c.reaches(request{}, "canary").Caller; caller != s.expand("/ns/$NS/sa/client") {
		t.Errorf("the canary saw the caller %q", caller)
	}
	c.await(request{path: "/test.Echo/Other"}, "a denial", accessDenied)
}

func TestAPolicyWithoutMTLSWarnsAndFailsClosed(t *testing.T) {
	s := newScenario(t)
	behindEnvoy, _ := s.sidecar("west", "shop", "sidecar")
	proxyless, unaware := s.xdsServer("west", "shop", "grpc"), s.server("without xDS")
	s.export("west", "shop", proxyless, behindEnvoy, unaware)
	s.run("west", "get", "service", "$NS/shop") // the warnings need the service in the catalog
	r := s.enforce("west", accessYAML("shop", "allow: [{callers: [$NS/client]}, {grpcMethods: [test.Echo/Public]}]"))
	if !strings.Contains(r.Out+r.Err, "does not require mTLS") || !strings.Contains(r.Out+r.Err, "enforce nothing: "+unaware.address()+";") {
		t.Errorf("apply did not warn: %+v", r)
	}
	web, rpc := s.httpClient(behindEnvoy.address(), "shop"), (&envoyProxy{s: s, address: proxyless.address()}).grpc("shop")
	for _, c := range []*client{web, rpc} {
		c.await(request{}, "a denial", accessDenied)
		c.await(request{path: "/test.Echo/Public"}, "an answer", accessAllowed)
	}
	s.run("west", "delete", "accesspolicy", "$NS/shop")
	for _, c := range []*client{web, rpc} {
		c.await(request{}, "an answer", accessAllowed)
	}
}

func TestPoliciesApplyWhileTheServiceIsNotExported(t *testing.T) {
	s := newScenario(t)
	server := s.xdsServer("west", "shop", "grpc")
	s.export("west", "shop", server)
	s.run("west", "mtls", "require", "$NS/shop")
	s.run("west", "delete", "staticservice", "$NS/shop")
	s.enforce("west", accessYAML("shop", "deny: [{callers: [$NS/stranger]}]"))
	s.directGRPC(s.callerTLS("stranger"), server).await(request{}, "a denial", accessDenied)
	s.directGRPC(s.callerTLS("client"), server).await(request{}, "an answer", accessAllowed)
}
