package replica

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/await"
)

// occupy listens at an address over UDP and TCP, like another DNS server, until the returned function is called.
func occupy(t testing.TB, address string) (freePort func()) {
	t.Helper()
	tcp, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	udp, err := net.ListenPacket("udp", address)
	if err != nil {
		t.Fatal(err)
	}
	freePort = func() { tcp.Close(); udp.Close() }
	t.Cleanup(freePort)
	return freePort
}

// Another program has the DNS port. The replica must name that process, keep running health checks, and start DNS once the
// port is free.
func TestDNSPortInUseDoesNotStopHealthChecks(t *testing.T) {
	t.Parallel()
	inRealTime(t, func(t *testbed) {
		p := newPlace(t, "us-west", "a")
		p.DNSAddress = freeAddress(t)
		freePort := occupy(t, p.DNSAddress)

		// The replica exports one endpoint with a TCP health check.
		endpoint, err := net.Listen("tcp", "127.0.0.11:0")
		if err != nil {
			t.Fatal(err)
		}
		defer endpoint.Close()
		services := filepath.Join(t.TempDir(), "services.yaml")
		text := fmt.Sprintf("services:\n  - name: shop/checkout\n    ports: [{name: http, port: %d}]\n"+
			"    check: {tcp: {}, interval: 1s}\n    endpoints: [{address: 127.0.0.11}]\n", endpoint.Addr().(*net.TCPAddr).Port)
		if err := os.WriteFile(services, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example"}); err != nil {
			t.Fatal(err)
		}
		a := start(t, p, services)
		health := func() catalog.Health {
			s := a.catalog.Service(catalog.ServiceName{Namespace: "shop", Name: "checkout"})
			if s == nil || len(s.Backends) != 1 || len(s.Backends[0].Health) != 1 {
				return catalog.Health(0)
			}
			return s.Backends[0].Health[0]
		}
		await.True(t, waitTimeout, "the replica says who has the port", func() bool {
			waits := strings.Join(a.ready.WaitingFor(), "; ")
			return strings.Contains(waits, "DNS to listen at "+p.DNSAddress+": the port is taken by ") &&
				strings.Contains(waits, fmt.Sprintf("(process %d of user ", os.Getpid())) &&
				strings.Contains(a.logged(t), "DNS cannot listen; retrying while everything else runs")
		})
		await.True(t, waitTimeout, "the endpoint is found healthy", func() bool { return health() == catalog.Healthy })
		endpoint.Close()
		await.True(t, waitTimeout, "the endpoint is found dead", func() bool { return health() == catalog.Unhealthy })

		freePort()
		await.True(t, waitTimeout, "the replica is ready", func() bool { return len(a.ready.WaitingFor()) == 0 })
		// The only endpoint is dead, so the service is in panic mode, and DNS returns that endpoint anyway.
		await.True(t, waitTimeout, "DNS answers", func() bool { return dnsAnswersWith(t, p.DNSAddress, "127.0.0.11") })
	})
}

// The machine does not have the advertised address, so DNS listens on all addresses. The machine's resolver already uses the port
// on one of them.
func TestDNSListensBesideLocalResolver(t *testing.T) {
	t.Parallel()
	inRealTime(t, func(t *testbed) {
		_, port, _ := net.SplitHostPort(freeAddress(t))
		occupy(t, net.JoinHostPort("127.0.0.53", port))
		p := newPlace(t, "us-west", "a")
		p.DNSAddress = net.JoinHostPort("192.0.2.9", port) // reserved for documentation (RFC 5737)
		if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example"}); err != nil {
			t.Fatal(err)
		}
		a := &movingReplica{t: t, place: p, config: Config{DataDir: p.DataDir, Services: writeServices(t, "127.0.0.11")}}
		a.start(machineWith("127.0.0.33/32"))
		await.True(t, waitTimeout, "the replica is ready", func() bool { ready, _ := a.readiness(); return ready })
		await.True(t, waitTimeout, "DNS answers at the address of the machine", func() bool {
			return dnsAnswersWith(t, net.JoinHostPort("127.0.0.33", port), "127.0.0.11")
		})
	})
}

// Another program has the port for /readyz and /metrics. DNS must answer anyway, and HTTP must start once the port is free.
func TestHTTPPortInUseDoesNotStopDNS(t *testing.T) {
	t.Parallel()
	inRealTime(t, func(t *testbed) {
		p := newPlace(t, "us-west", "a")
		p.DNSAddress = freeAddress(t)
		if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example"}); err != nil {
			t.Fatal(err)
		}
		a := &movingReplica{t: t, place: p, config: Config{DataDir: p.DataDir, Services: writeServices(t, "127.0.0.11")}}
		a.config.Listen.HTTP = freeAddress(t)
		freePort := occupy(t, a.config.Listen.HTTP)
		a.start(machineWith("127.0.0.1/8"))
		await.True(t, waitTimeout, "DNS answers", func() bool { return dnsAnswersWith(t, p.DNSAddress, "127.0.0.11") })
		freePort()
		await.True(t, waitTimeout, "HTTP says that it is ready", func() bool {
			answer, err := http.Get("http://" + a.config.Listen.HTTP + "/readyz")
			if err != nil {
				return false
			}
			defer answer.Body.Close()
			return answer.StatusCode == http.StatusOK
		})
	})
}

// If the peer or gossip port is taken, the error must name the address, the process that has it, and the flag that changes it.
// Docker Swarm, for example, uses the default gossip port.
func TestPortInUseErrorNamesProcess(t *testing.T) {
	t.Parallel()
	p := newPlace(t, "us-west", "a")
	if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example"}); err != nil {
		t.Fatal(err)
	}
	c := Config{DataDir: p.DataDir}
	c.Listen.HTTP, c.Listen.Socket = "off", filepath.Join(t.TempDir(), "s")
	for flag, address := range map[string]string{"--peer-address": p.PeerAddress, "--gossip-address": p.GossipAddress} {
		freePort := occupy(t, address)
		err := Run(t.Context(), c, slog.New(slog.DiscardHandler), nil, Process{})
		freePort()
		for _, want := range []string{address, fmt.Sprintf("(process %d of user ", os.Getpid()), flag} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s is taken: expected an error with %q, found %v", address, want, err)
			}
		}
	}
}
