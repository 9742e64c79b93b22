//go:build e2e

package mesh

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/internal/test/fleet"
	"github.com/federator/federator/internal/test/xdsserver"
)

const routeToV2 = `
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: web, namespace: shop}
spec:
  parentRefs: [{group: "", kind: Service, name: web}]
  rules:
    - matches: [{path: {value: /v2}}]
      backendRefs: [{name: web-v2, port: 8081}]
    - backendRefs: [{name: web, port: 8080}]
`

func TestCurlAndAServerUseMTLSAndObeyRoutesAndPolicies(t *testing.T) {
	s := newSite(t, "west")
	s.Grow(1, "west")
	server, client := s.machine("west", "server", "web"), s.machine("west", "client", "frontend")
	web := urlOf("web", 8080)
	server.serve("web", 8080, "version 1")
	s.machine("west", "server", "web-v2").serve("web-v2", 8081, "version 2") // beside the first

	if got := client.exec(client.meshed("--", "curl", "-sS", web)...).OK(t); got.Out != "version 1" || got.Err != "" {
		t.Fatalf("curl printed %q, and as errors %q", got.Out, got.Err)
	}
	client.exec(client.meshed("--", "curl", "-sS", urlOf("missing", 80))...).Fails(t, 6, "Could not resolve")

	// A caller without a sidecar is served and reported until the port is strict. After that, only mTLS can explain an answer.
	s.must(plainGet(client.Host, server.Host, 8080, "version 1"))
	s.until("the plaintext caller to be reported", func() error {
		refusal := s.Replicas("west")[0].CLI("mtls", "require", "shop/web")
		if !strings.Contains(refusal.Err, "address "+client.Address()+" called port 8080") {
			return fmt.Errorf("found %+v", refusal)
		}
		return nil
	})
	s.admin("mtls", "require", "shop/web", "--force")
	s.until("plaintext to be refused", func() error { return fails(plainGet(client.Host, server.Host, 8080, "version 1")) })
	frontend := client.shell("--user", "nobody")
	frontend.gets(web, "version 1")
	frontend.gets("http://"+server.Address()+":8080", "version 1")
	frontend.gets("http://"+fleet.PinnedName("shop/web", "west")+":8080", "version 1")

	s.must(plainGet(client.Host, server.Host, 8081, "version 2"))
	s.apply(routeToV2)
	frontend.gets(web+"/v2", "version 2")
	s.must(frontend.curl(web, "version 1"))
	s.until("the parent's policy to govern its version", func() error { return fails(plainGet(client.Host, server.Host, 8081, "version 2")) })

	stranger := s.machine("west", "server", "stranger").shell() // on the machine of the servers
	stranger.gets(web, "version 1")
	s.apply(`{apiVersion: federator.dev/v1alpha1, kind: AccessPolicy, metadata: {name: web, namespace: shop},
  spec: {targetRefs: [{kind: Service, name: web}], allow: [{callers: [shop/frontend]}]}}`)
	stranger.gets(web, "status 403")
	stranger.gets(web+"/v2", "status 403")
	frontend.gets(web, "version 1")

	s.apply(`{apiVersion: federator.dev/v1alpha1, kind: TrafficPolicy, metadata: {name: web, namespace: shop},
  spec: {targetRefs: [{kind: Service, name: web}], rateLimits: [{requests: 1, unit: Hour}]}}`)
	frontend.gets(web, "status 429")

	s.until("the golden signals of the second version", func() error {
		top := s.admin("top", "shop/web", "--by", "caller,version", "--window", "5m")
		if !regexp.MustCompile(`shop/web-v2 +shop/frontend .*\dms.* all`).MatchString(top) {
			return fmt.Errorf("found\n%s", top)
		}
		return nil
	})
}

func TestCallsOutliveTheFirstCertificates(t *testing.T) {
	s := newSite(t, "west")
	s.Grow(1, "west")
	const lifetime = 10 * time.Second
	s.admin("ca", "set", "--workload", lifetime.String(), "--yes")
	server := s.machine("west", "server", "web")
	server.serve("web", 8080, "web")
	s.admin("mtls", "require", "shop/web", "--force")
	program := s.machine("west", "client", "frontend").shell()
	program.gets(urlOf("web", 8080), "web status 200")
	if clients := s.admin("xds", "clients"); strings.Count(clients, "sidecar") < 2 {
		t.Errorf("xds clients prints:\n%s", clients)
	}
	time.Sleep(lifetime) // both have expired
	program.gets("http://"+server.Address()+":8080", "web status 200")
}

func TestIPv6IsCapturedToo(t *testing.T) {
	s := newSite(t, "west")
	s.Grow(1, "west")
	server, client := s.machine("west", "server", "web"), s.machine("west", "client", "frontend")
	for i, m := range []*machine{server, client} {
		const script = `sysctl -qw net.ipv6.conf.all.disable_ipv6=0; ip address add "$0" dev "$(ip route show default | cut -d' ' -f5)" nodad`
		m.exec("sh", "-ec", script, fmt.Sprintf("2001:db8::%d/64", i+1)).OK(t)
	}
	large := strings.Repeat("0123456789", 2<<20)
	flags := []string{"--service", "shop/web", "--port", "http=8080", "--ip", "2001:db8::1", "--"}
	server.launch(server.command(server.meshed(slices.Concat(flags, s.webServer(8080, large), []string{"--bind", "::"})...)...))
	s.admin("mtls", "require", "shop/web", "--force")
	const direct = "http://[2001:db8::1]:8080"
	s.until("plaintext to be refused", func() error {
		if client.exec("curl", "-sS", "-o", "/dev/null", direct).Code == 0 {
			return errors.New("it is answered")
		}
		return nil
	})
	program := client.shell()
	for _, url := range []string{urlOf("web", 8080), direct} {
		program.gets("-o /dev/null -g '"+url+"'", "status 200")
		if program.run("curl -sS -g '"+url+"'") != large {
			t.Errorf("%s returns other content", url)
		}
	}
}

func TestEgressRulesAndExternalServicesApplyToMachines(t *testing.T) {
	s := newSite(t, "west")
	s.Grow(1, "west")
	s.machine("west", "server", "web").serve("web", 8080, "web")
	client := s.machine("west", "client", "frontend")
	program, outside := client.shell(), "http://"+outsideName
	s.serveHTTP(s.outside, 81, "port 81")
	s.must(program.curl(outside, "outside status 200"))

	const policy = `{apiVersion: federator.dev/v1alpha1, kind: EgressPolicy, metadata: {name: outside, namespace: shop}, spec: %s}`
	s.apply(policy, "{defaultDeny: true}")
	program.gets(outside, "status 000")
	s.until("the denial to be logged", func() error { return program.says("egress denied") })
	s.must(program.curl(urlOf("web", 8080), "web status 200"))
	s.must(plainGet(client.Host, s.outside, 80, "outside"))
	s.must(client.shell("--exclude-outbound-ports", "81").curl(outside+":81", "port 81 status 200"))

	s.apply(policy, "{allow: [{networks: ["+s.outside.Address()+"], ports: [80]}]}")
	program.gets(outside, "outside status 200")
	s.must(program.curl(outside+":81", "status 000"))

	// The server name counts, and not the dialed address.
	s.apply(`{apiVersion: federator.dev/v1alpha1, kind: ExternalService, metadata: {name: api, namespace: shop},
  spec: {hosts: [%s], ports: [{port: 81, protocol: HTTP}]}}`, outsideName)
	s.apply(policy, "{allow: [{externalServices: [api]}]}")
	program.gets("-H 'Host: "+outsideName+":81' http://"+s.host("west", "elsewhere").Address()+":81", "port 81 status 200")
	program.gets(outside, "status 000")
	s.until("top to show the external service", func() error {
		s.must(program.curl(outside+":81", "port 81 status 200"))
		if out := s.admin("top", "shop/api"); !strings.Contains(out, "external") {
			return fmt.Errorf("found:\n%s", out)
		}
		return nil
	})
}

func TestCallsReachAnotherNetworkThroughGateways(t *testing.T) {
	s := newSite(t, "west", "east")
	west, east := s.Place("west", "west-0"), s.Place("east", "east-0")
	west.Near(slices.Concat([]string{"init", "--trust-domain", fleet.TrustDomain, "--recovery-key-file", "recovery.key", "--network", "west"},
		west.Placing())...).OK(t)
	west.Start()
	west.Ready()
	east.Join(west.Token(), "--network", "east").OK(t)
	east.Start()
	east.Ready()
	for _, region := range s.net.Regions() {
		gateway, svid := &machine{Host: s.host(region, "gateway"), s: s}, filepath.Join(s.Dir, region+"-gateway")
		s.adminOf(region, "svid", "issue", "federator-system/federator-gateway", "--out", svid)
		config := s.adminOf(region, "gateway", "bootstrap", "--svid", svid, "--ip", gateway.Address(), "--advertise", gateway.Address()+":7445")
		file := s.Write(region+"-gateway.yaml", config)
		gateway.launch(gateway.command(xdsserver.Envoy(), "-c", file, "--disable-hot-restart", "--concurrency", "1", "-l", "error"))
	}
	server, client := s.machine("east", "server", "web"), s.machine("west", "client", "frontend")
	s.must(client.CutFrom(server.Host))
	server.serve("web", 8080, "east")
	s.adminOf("east", "mtls", "require", "shop/web", "--force")
	s.until("plaintext to be refused", func() error { return fails(plainGet(s.host("east", "gateway"), server.Host, 8080, "east")) })
	client.shell().gets(urlOf("web", 8080), "east status 200")
}

func TestCallsFailOverAndOutliveTheReplicas(t *testing.T) {
	s := newSite(t, "west", "east")
	s.Grow(1, "west", "east")
	first := s.Replicas("west")[0]
	s.Join(first, "west", "west-1")
	s.Join(first, "west", "west-2")
	s.Voters("west")
	near := s.machine("west", "near", "web").serve("web", 8080, "west")
	s.machine("east", "far", "web").serve("web", 8080, "east")
	otherMachine := s.machine("west", "other", "other")
	other := otherMachine.serve("other", 8080, "other")
	program := s.machine("west", "client", "frontend").shell()
	program.gets(urlOf("web", 8080), "west")

	// The address of a service is found at one replica, and first dialed when only the others run.
	address := strings.Fields(program.run("getent ahostsv4 other.shop.svc.clusterset.local"))[0]
	for _, r := range s.Replicas("west") {
		r.Kill()
	}
	s.must(program.curl(urlOf("web", 8080), "west"))
	for _, r := range s.Replicas("west")[1:] {
		r.Start()
	}
	program.gets("http://"+address+":8080", "other")

	// The address stays that of the service while it has no endpoint.
	other.End(syscall.SIGTERM, patience)
	program.gets("http://"+address+":8080", "status 000")
	otherMachine.serve("other", 8080, "again")
	program.gets("http://"+address+":8080", "again")

	near.End(syscall.SIGTERM, patience)
	program.gets(urlOf("web", 8080), "east")
}
