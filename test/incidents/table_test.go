//go:build e2e

package incidents

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/issuer"
)

// incidents are the rows. The slowest come first, so that the others run beside them.
var incidents = []incident{
	{name: "forgotten-renewal", cause: `expired`, counted: requests, foreseen: true, build: expiringCertificate},
	{name: "power-cut", cause: `machine has died`, counted: connections, vanishes: true, build: func(s *fixture) (load.Call, fault) {
		p := s.process(s.machine(), "http:/", "--mesh")
		return s.get("/"), func() func() {
			p.Machine.PowerOff()
			return func() {
				p.Machine.PowerOn()
				p.Restart()
			}
		}
	}},

	// The end of a chain of three services fails, at one of its three endpoints or at all. The cause is that of the first service.
	{name: "one-bad-disk", sample: true, cause: `5xx`, counted: requests, build: oneStore(status(503))},
	{name: "one-deadlock", cause: `5xx`, counted: requests, build: oneStore(slow(time.Hour))},
	{name: "deep-errors", cause: `5xx`, counted: requests,
		build: everyStore("", func(_ *fixture, v *server) fault { return v.answers(status(500)) })},
	{name: "deep-halves", cause: `5xx`, counted: requests,
		build: everyStore("", func(_ *fixture, v *server) fault { return v.answers(breaksOff) })},
	{name: "deep-stopped", cause: `5xx`, counted: requests, build: everyStore("", (*fixture).stops)},
	{name: "deep-sick", cause: `5xx`, counted: requests,
		build: everyStore("check: {http: {}, timeout: 10s}", func(_ *fixture, v *server) fault { return v.failsItsCheck })},
	{name: "deep-policy", cause: `5xx`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		s.newChain("west", "")
		const spec = "{targetRefs: [{kind: Service, name: deep-policy-store}], fault: {abort: {httpStatus: 503, percentage: 50}, duration: 1h}}"
		return s.get("/"), func() func() { return s.apply("TrafficPolicy", spec) }
	}},

	// A program with a sidecar misbehaves.
	{name: "errors", sample: true, cause: `5xx`, counted: requests, build: misbehaving(status(500))},
	{name: "some-errors", cause: `5xx`, counted: requests, build: misbehaving(oneIn(4, status(502)))},
	{name: "deadlock", sample: true, cause: `hang`, counted: requests, build: misbehaving(slow(time.Hour))},
	{name: "panics", cause: `reset or closed`, counted: requests, build: misbehaving(raw(""))},
	{name: "half-responses", sample: true, cause: `broke off`, counted: requests, build: misbehaving(breaksOff)},
	{name: "not-http", cause: `protocol`, counted: requests, build: misbehaving(raw("-ERR unknown command 'GET'\r\n"))},
	{name: "database-down", cause: `check.*503`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		return s.get("/"), s.meshed("http").failsItsCheck
	}},
	{name: "segfault", sample: true, cause: `crashed`, counted: connections, vanishes: true, build: func(s *fixture) (load.Call, fault) {
		return s.get("/"), s.crashes(s.process(s.machine(), "http:/", "--mesh"))
	}},
	{name: "host-rules", cause: `connect timed out`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		return s.get("/"), s.firewall(s.meshed("http").machine)
	}},

	// A policy or a route is wrong.
	{name: "path-typo", sample: true, cause: `accesspolicy/shop/path-typo`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		s.meshed("http")
		return s.get("/orders/1"), s.policy("AccessPolicy", "allow: [{callers: [shop/frontend], paths: [/oders/*]}]")
	}},
	{name: "caller-typo", cause: `accesspolicy/shop/caller-typo`, counted: requests,
		build: withPolicy("AccessPolicy", "allow: [{callers: [shop/fronted]}]", nil)},
	{name: "low-limit", cause: `rate limit`, counted: requests,
		build: withPolicy("TrafficPolicy", "rateLimits: [{requests: 10, unit: Minute, burst: 1}]", nil)},
	{name: "small-breaker", cause: `circuit breaker`, counted: requests,
		build: withPolicy("TrafficPolicy", "circuitBreaker: {maxRequests: 1}", slow(time.Second))},
	{name: "short-deadline", cause: `timeout of a route or a policy`, counted: requests,
		build: withPolicy("TrafficPolicy", "timeouts: {request: 100ms}", slow(time.Second))},
	{name: "forgotten-test", cause: `inject`, counted: requests,
		build: withPolicy("TrafficPolicy", "fault: {abort: {httpStatus: 503, percentage: 50}, duration: 1h}", nil)},
	{name: "forgotten-notice", cause: `fixed error`, counted: requests,
		build: withPolicy("TrafficPolicy", "fixedResponse: {status: 503, body: closed}", nil)},
	{name: "behind-a-fallback", cause: `connection was refused`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		v := s.static(s.name, "http", "")
		s.policy("TrafficPolicy", "fixedResponse: {when: Unavailable, status: 503, body: sorry}")()
		return s.get("/"), s.stops(v)
	}},
	{name: "backend-typo", cause: `nowhere`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		s.meshed("http")
		return s.get("/"), s.route("[{name: nowhere, port: 8080}]")
	}},
	{name: "port-typo", cause: `8081`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		s.static(s.name, "http", "")
		s.static("port-target", "http", "")
		return s.get("/"), s.route("[{name: port-target, port: 8081}]")
	}},
	{name: "canary", cause: `5xx.*canary-v2|canary-v2.*5xx`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		s.static(s.name, "http", "")
		s.static("canary-v2", "http", "").answers(status(500))()
		return s.get("/"), s.route("[{name: canary, port: 8080, weight: 70}, {name: canary-v2, port: 8080, weight: 30}]")
	}},
	{name: "forgotten-caller", cause: `plaintext`, build: func(s *fixture) (load.Call, fault) {
		v := s.meshed("http")
		return s.visitor.Get(v.machine.URL(port)), func() func() {
			s.Admin("west", "mtls", "require", s.service, "--force")
			return func() { s.Admin("west", "mtls", "delete", s.service) }
		}
	}},
	{name: "strict-namespace", cause: `namespacepolicy/audit/strict`, subject: "audit", build: func(s *fixture) (load.Call, fault) {
		v := s.meshedOn(s.machine(), "audit/"+s.name, "http")
		return s.visitor.Get(v.machine.URL(port)), func() func() {
			policy := "{apiVersion: federator.dev/v1alpha1, kind: NamespacePolicy, metadata: {name: strict, namespace: audit}, spec: {mtls: {mode: Strict}}}"
			s.Admin("west", "apply", "--force", "-f", s.File("strict.yaml", policy))
			return func() { s.Admin("west", "delete", "namespacepolicy", "audit/strict") }
		}
	}},
	{name: "renamed-account", cause: `identity|wrong name`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		var dir atomic.Pointer[string]
		v := s.withMTLS(&dir)
		right := dir.Load()
		return s.get("/"), func() func() {
			dir.Store(new(v.machine.SVID("shop/another")))
			return func() { dir.Store(right) }
		}
	}},
	{name: "mtls-deleted", cause: `does not require mTLS`, build: func(s *fixture) (load.Call, fault) {
		s.withMTLS(new(atomic.Pointer[string]))
		return s.get("/"), func() func() {
			s.Admin("west", "mtls", "delete", s.service)
			return func() { s.Admin("west", "mtls", "require", s.service, "--force") }
		}
	}},

	// TCP
	{name: "too-many-clients", sample: true, cause: `closed it without`, counted: connections, build: func(s *fixture) (load.Call, fault) {
		full := s.greeter()
		return s.connect(), func() func() {
			full.Store(true)
			return func() { full.Store(false) }
		}
	}},
	{name: "tcp-caller-typo", cause: `accesspolicy/shop/tcp-caller-typo`, counted: connections, build: func(s *fixture) (load.Call, fault) {
		s.greeter()
		return s.connect(), s.policy("AccessPolicy", "allow: [{callers: [shop/fronted]}]")
	}},
	// A server that stops closes the connection of the call under way. To a TCP proxy that is an ordinary end.
	{name: "tcp-stopped", cause: `connection was refused`, counted: connections, mayMiss: 1, build: func(s *fixture) (load.Call, fault) {
		return s.get("/"), s.stops(s.static(s.name, "tcp", ""))
	}},

	// gRPC
	{name: "rpc-internal", cause: `gRPC error`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		v := s.meshed("grpc")
		return s.grpcThroughSidecar(), v.answers(grpcStatus("13"))
	}},
	{name: "rpc-web", cause: `gRPC error`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		header := http.Header{"Content-Type": {"application/grpc-web+proto"}}
		call := s.request(s.frontend, http.MethodPost, world.URL(s.service, port)+"/shop.Cart/Get", "", header)
		return call, s.meshed("http").answers(grpcStatus("13"))
	}},
	{name: "proxyless-errors", sample: true, cause: `gRPC error`, counted: loadReports, build: func(s *fixture) (load.Call, fault) {
		v := s.static(s.name, "grpc", "")
		return s.proxyless(), v.answers(grpcStatus("13"))
	}},
	// The denial closes the client's connection, and gRPC does not report the calls that fail until it has a new one.
	{name: "unlisted", cause: `accesspolicy/shop/unlisted`, counted: loadReports, mayMiss: 8, build: func(s *fixture) (load.Call, fault) {
		s.meshed("grpc")
		s.Admin("west", "mtls", "require", s.service, "--force")
		return s.proxyless(), s.policy("AccessPolicy", "allow: [{callers: [shop/frontend]}]")
	}},
	{name: "method-typo", cause: `accesspolicy/shop/method-typo`, build: func(s *fixture) (load.Call, fault) {
		s.meshed("grpc")
		s.Admin("west", "mtls", "require", s.service, "--force")
		return s.proxyless(), s.policy("AccessPolicy", "allow: [{callers: [shop/batch], grpcMethods: [grpc.health.v1.Health/Chek]}]")
	}},

	// Ingress
	{name: "gateway-killed", sample: true, cause: `Envoy`, build: func(s *fixture) (load.Call, fault) {
		s.static("gateway-backend", "http", "")
		s.Apply(gatewayObject(s.name))
		s.publish(s.name, "gateway-backend")
		envoy := s.machine().IngressGateway(world.Ingress{Gateway: s.service})
		return s.visit(envoy.Machine, nil), kills(envoy)
	}},
	{name: "storefront", cause: `connection was refused`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		v := s.static(s.name, "http", "")
		s.publish("edge", s.name)
		return s.visit(s.edge, nil), s.stops(v)
	}},
	{name: "renamed-backend", cause: `elsewhere`, counted: atTheGateway, build: func(s *fixture) (load.Call, fault) {
		s.static(s.name, "http", "")
		s.publish("edge", s.name)
		return s.visit(s.edge, nil), func() func() {
			s.publish("edge", "elsewhere")
			return func() { s.publish("edge", s.name) }
		}
	}},
	{name: "login-down", cause: `cannot fetch`, build: func(s *fixture) (load.Call, fault) {
		s.static(s.name, "http", "")
		s.publish("edge", s.name)
		login := issuer.New("https://login.example")
		protect := func(keys string) {
			const spec = "{targetRefs: [{kind: HTTPRoute, name: %s}], jwt: {providers: [{issuer: %q, audiences: [shop], jwks: {%s}}]}}"
			s.apply("EdgePolicy", fmt.Sprintf(spec, s.name, login.Name, keys))
		}
		inline := "inline: " + strconv.Quote(login.JWKS())
		protect(inline)
		s.names.set("login.example", s.machine().Address())
		return s.visit(s.edge, http.Header{"Authorization": {"Bearer " + login.Token(issuer.Claims{"aud": "shop"})}}), func() func() {
			protect(`url: "https://login.example/keys"`)
			return func() { protect(inline) }
		}
	}},
	{name: "processor-stopped", cause: `external processor`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		s.stops(s.static(s.name+"-proc", "http", ""))()
		return s.visitBeforeProcessor()
	}},
	{name: "processor-hangs", cause: `processor has not answered`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		s.static(s.name+"-proc", "http", "").answers(slow(time.Hour))()
		return s.visitBeforeProcessor()
	}},
	{name: "checker-stopped", cause: `authorization server`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		v := s.static(s.name+"-auth", "http", "")
		return s.visitWithCheck(), s.stops(v)
	}},
	{name: "checker-errors", cause: `authorization server`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		v := s.static(s.name+"-auth", "http", "")
		return s.visitWithCheck(), v.answers(status(500))
	}},
	{name: "checker-hangs", cause: `authorization server`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		v := s.static(s.name+"-auth", "http", "")
		return s.visitWithCheck(), v.answers(slow(time.Hour))
	}},
	{name: "checker-closed", cause: `authorization server`, build: func(s *fixture) (load.Call, fault) {
		s.meshedOn(s.machine(), s.service+"-auth", "http")
		return s.visitWithCheck(), func() func() {
			return s.apply("AccessPolicy", "{targetRefs: [{kind: Service, name: checker-closed-auth}], allow: [{callers: [shop/frontend]}]}")
		}
	}},
	{name: "checker-deleted", cause: `checker-deleted-auth`, counted: atTheGateway, build: func(s *fixture) (load.Call, fault) {
		v := s.static(s.name+"-auth", "http", "")
		return s.visitWithCheck(), func() func() {
			s.Admin("west", "delete", "staticservice", s.service+"-auth")
			return func() { s.list(s.name+"-auth", "http", v.machine, "") }
		}
	}},

	// External services
	{name: "partner-down", sample: true, cause: `connection was refused`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		v := s.plain()
		return s.external(v, ""), s.stops(v)
	}},
	{name: "exit-power-cut", cause: `gateway has no working Envoy`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		call, envoy, _ := s.throughEgressGateway()
		return call, func() func() {
			envoy.Machine.PowerOff()
			return func() {
				envoy.Machine.PowerOn()
				envoy.Restart()
			}
		}
	}},
	{name: "exit-closed", cause: `does not list the namespace shop`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		call, _, admit := s.throughEgressGateway()
		return call, func() func() {
			admit("bank")
			return func() { admit("shop") }
		}
	}},
	{name: "partner-errors", cause: `5xx`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		v := s.plain()
		return s.external(v, ""), v.answers(status(503))
	}},
	{name: "partner-rehearsal", cause: `inject`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		v := s.plain()
		return s.external(v, ""), func() func() {
			declare := func(more string) {
				const spec = "{hosts: [%s.example], networks: [%s], ports: [{port: %d, protocol: HTTP}], %s}"
				s.apply("ExternalService", fmt.Sprintf(spec, s.name, v.machine.Address(), port, more))
			}
			declare("fault: {abort: {httpStatus: 503, percentage: 50}, duration: 1h}")
			return func() { declare("") }
		}
	}},
	{name: "partner-new-ca", cause: `certificate`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		known, authority := s.selfSigned(s.name+".example", time.Now().Add(time.Hour))
		unknown, _ := s.selfSigned(s.name+".example", time.Now().Add(2*time.Hour))
		var current atomic.Pointer[tls.Certificate]
		current.Store(known)
		v := &server{machine: s.machine()}
		s.serveTLS(v, 443, tls.NoClientCert, func() (*tls.Certificate, error) { return current.Load(), nil })
		return s.external(v, fmt.Sprintf("tls: {caCertificates: %q}", authority)), func() func() {
			current.Store(unknown)
			return func() { current.Store(known) }
		}
	}},
	{name: "egress-denied", cause: `egresspolicy/bank/outside`, subject: "bank", counted: toTheOutside,
		build: func(s *fixture) (load.Call, fault) {
			teller := s.machine().AsCaller("bank/teller").Program("--mesh", "--envoy", s.exactEnvoy)
			return teller.Get(s.plain().machine.URL(port)), func() func() {
				s.Enforce("{apiVersion: federator.dev/v1alpha1, kind: EgressPolicy, metadata: {name: outside, namespace: bank}, spec: {defaultDeny: true}}")
				return func() { s.Admin("west", "delete", "egresspolicy", "bank/outside") }
			}
		}},

	// Clients that use only DNS
	{name: "dns-sick", sample: true, cause: `check.*503`, build: func(s *fixture) (load.Call, fault) {
		return s.byDNS(), s.static(s.name, "http", "check: {http: {}, timeout: 10s}").failsItsCheck
	}},
	{name: "dns-segfault", cause: `crashed`, build: func(s *fixture) (load.Call, fault) {
		return s.byDNS(), s.crashes(s.process(s.machine(), "http:/"))
	}},
	{name: "dns-check-typo", cause: `404`, build: func(s *fixture) (load.Call, fault) {
		old := s.process(s.machine(), "http:"+healthPath)
		return s.byDNS(), func() func() {
			wrong := s.process(s.machine(), "http:/helthz")
			old.Signal(syscall.SIGTERM)
			return func() {
				wrong.Signal(syscall.SIGTERM)
				old.Restart()
			}
		}
	}},
}

// acrossNetworks has a world of its own, because a dead gateway cuts a region off from all services.
var acrossNetworks = []incident{
	{name: "other-network", cause: `no ready gateway`, counted: requests, build: func(s *fixture) (load.Call, fault) {
		s.meshedOn(s.NewMachine("east"), s.service, "http")
		return s.get("/"), kills(s.NewMachine("east").EastWestGateway(world.Gateway{Name: "only"}))
	}},
}

// visitWithCheck publishes the row's service behind the authorization server NAME-auth.
func (s *fixture) visitWithCheck() load.Call {
	s.static(s.name, "http", "")
	const spec = "{targetRefs: [{kind: HTTPRoute, name: %s}], externalAuth: {protocol: HTTP, backendRef: {name: %[1]s-auth}, timeout: 3s, " +
		"http: {allowedResponseHeaders: []}}}"
	s.publish("edge", s.name)
	s.apply("EdgePolicy", fmt.Sprintf(spec, s.name))
	return s.visit(s.edge, http.Header{"Authorization": {"Basic YW5uOnNlY3JldA=="}})
}

// visitBeforeProcessor publishes the row's service. The fault gives its route the processor NAME-proc.
func (s *fixture) visitBeforeProcessor() (load.Call, fault) {
	s.static(s.name, "http", "")
	s.publish("edge", s.name)
	const spec = "{targetRefs: [{kind: HTTPRoute, name: %s}], externalProcessor: {backendRef: {name: %[1]s-proc}, timeout: 1s}}"
	return s.visit(s.edge, nil), func() func() { return s.apply("EdgePolicy", fmt.Sprintf(spec, s.name)) }
}

func misbehaving(handler http.HandlerFunc) func(*fixture) (load.Call, fault) {
	return func(s *fixture) (load.Call, fault) { return s.get("/"), s.meshed("http").answers(handler) }
}

// withPolicy builds a row in which a policy breaks a healthy server, which may have a handler.
func withPolicy(kind, fields string, handler http.HandlerFunc) func(*fixture) (load.Call, fault) {
	return func(s *fixture) (load.Call, fault) {
		v := s.meshed("http")
		if handler != nil {
			v.answers(handler)()
		}
		return s.get("/"), s.policy(kind, fields)
	}
}

func kills(p *world.Process) fault {
	return func() func() {
		p.Kill()
		return p.Restart
	}
}

// firewall returns the fault of a rule on a machine that drops what other machines send to the service's port.
func (s *fixture) firewall(m *world.Machine) fault {
	return func() func() {
		const rules = `table inet host { chain in { type filter hook prerouting priority -300; iifname != lo tcp dport %d drop; }; }`
		m.Exec("nft", fmt.Sprintf(rules, port)).OK(s)
		return func() { m.Exec("nft", "delete table inet host").OK(s) }
	}
}

// external declares a server as the row's external service, with more fields of its port, and returns a call of it.
func (s *fixture) external(v *server, fields string) load.Call {
	host := s.name + ".example"
	s.names.set(host, v.machine.Address())
	// At other addresses the sidecar waits one second for a request, and a busy machine can delay the client for longer.
	const spec = "{hosts: [%s], networks: [%s], ports: [{port: %d, protocol: HTTP, %s}]}"
	s.apply("ExternalService", fmt.Sprintf(spec, host, v.machine.Address(), port, fields))
	return s.frontend.Get(fmt.Sprintf("http://%s:%d/", host, port))
}

// withMTLS starts a program that requires mTLS itself, with the certificate files of a directory, which it sets.
func (s *fixture) withMTLS(dir *atomic.Pointer[string]) *server {
	v := &server{machine: s.machine()}
	dir.Store(new(v.machine.SVID(s.service)))
	s.serveTLS(v, port, tls.RequireAnyClientCert, func() (*tls.Certificate, error) {
		pair, err := tls.LoadX509KeyPair(filepath.Join(*dir.Load(), svid.CertificateFile), filepath.Join(*dir.Load(), svid.KeyFile))
		return &pair, err
	})
	s.list(s.name, "http", v.machine, "identities: ["+s.service+"]")
	s.Admin("west", "mtls", "require", s.service, "--force")
	return v
}

// expiringCertificate gives a server the shortest certificate that the CA issues, and nothing renews it.
func expiringCertificate(s *fixture) (load.Call, fault) {
	var dir atomic.Pointer[string]
	s.withMTLS(&dir)
	renewed := dir.Load()
	return s.get("/"), func() func() {
		s.Patience += 5 * time.Minute
		short := s.Path("svid")
		s.Admin("west", "svid", "issue", s.service, "--out", short, "--ttl", "5m")
		dir.Store(&short)
		return func() { dir.Store(renewed) }
	}
}
