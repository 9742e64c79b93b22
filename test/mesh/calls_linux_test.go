//go:build e2e

package mesh

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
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
	s := newSite(t, west)
	server, client := s.machine("west", "server", "web"), s.machine("west", "client", "frontend")
	web := world.URL("shop/web", 8080)
	server.serve("web", 8080, "version 1")
	s.machine("west", "server", "web-v2").serve("web-v2", 8081, "version 2") // beside the first

	if got := client.Exec(client.meshed("--", "curl", "-sS", web)...).OK(t); got.Out != "version 1" || got.Err != "" {
		t.Fatalf("curl printed %q, and as errors %q", got.Out, got.Err)
	}
	client.Exec(client.meshed("--", "curl", "-sS", world.URL("shop/missing", 80))...).Fails(t, 6, "Could not resolve")

	// A caller without a sidecar is served and reported until the port is strict. After that, only mTLS can explain an answer.
	s.Must(plainGet(client.Machine, server.Machine, 8080, "version 1"))
	s.Await("the plaintext caller to be reported", func() error {
		refusal := s.Replicas("west")[0].CLI("mtls", "require", "shop/web")
		if !strings.Contains(refusal.Err, "address "+client.Address()+" called port 8080") {
			return fmt.Errorf("found %+v", refusal)
		}
		return nil
	})
	s.Admin("west", "mtls", "require", "shop/web", "--force")
	s.Await("plaintext to be refused", func() error { return fails(plainGet(client.Machine, server.Machine, 8080, "version 1")) })
	frontend := client.shell("--user", "nobody")
	frontend.gets(web, "version 1")
	frontend.gets("http://"+server.Address()+":8080", "version 1")
	frontend.gets("http://"+fleet.PinnedName("shop/web", "west")+":8080", "version 1")

	s.Must(plainGet(client.Machine, server.Machine, 8081, "version 2"))
	s.Apply(routeToV2)
	frontend.gets(web+"/v2", "version 2")
	s.Must(frontend.curl(web, "version 1"))
	s.Await("the parent's policy to govern its version", func() error {
		return fails(plainGet(client.Machine, server.Machine, 8081, "version 2"))
	})

	stranger := s.machine("west", "server", "stranger").shell() // on the machine of the servers
	stranger.gets(web, "version 1")
	s.Apply(`{apiVersion: federator.dev/v1alpha1, kind: AccessPolicy, metadata: {name: web, namespace: shop},
  spec: {targetRefs: [{kind: Service, name: web}], allow: [{callers: [shop/frontend]}]}}`)
	stranger.gets(web, "status 403")
	stranger.gets(web+"/v2", "status 403")
	frontend.gets(web, "version 1")

	s.Apply(`{apiVersion: federator.dev/v1alpha1, kind: TrafficPolicy, metadata: {name: web, namespace: shop},
  spec: {targetRefs: [{kind: Service, name: web}], rateLimits: [{requests: 1, unit: Hour}]}}`)
	frontend.gets(web, "status 429")

	s.Await("the golden signals of the second version", func() error {
		top := s.Admin("west", "top", "shop/web", "--by", "caller,version", "--window", "5m")
		if !regexp.MustCompile(`shop/web-v2 +shop/frontend .*\dms.* all`).MatchString(top) {
			return fmt.Errorf("found\n%s", top)
		}
		return nil
	})
}

func TestCallsOutliveTheFirstCertificates(t *testing.T) {
	s := newSite(t, west)
	const lifetime = 10 * time.Second
	s.Admin("west", "ca", "set", "--workload", lifetime.String(), "--yes")
	server := s.machine("west", "server", "web")
	server.serve("web", 8080, "web")
	s.Admin("west", "mtls", "require", "shop/web", "--force")
	program := s.machine("west", "client", "frontend").shell()
	program.gets(world.URL("shop/web", 8080), "web status 200")
	if clients := s.Admin("west", "xds", "clients"); strings.Count(clients, "sidecar") < 2 {
		t.Errorf("xds clients prints:\n%s", clients)
	}
	time.Sleep(lifetime) // both have expired
	program.gets("http://"+server.Address()+":8080", "web status 200")
}

func TestIPv6IsCapturedToo(t *testing.T) {
	s := newSite(t, west)
	server, client := s.machine("west", "server", "web"), s.machine("west", "client", "frontend")
	for i, m := range []*machine{server, client} {
		const script = `sysctl -qw net.ipv6.conf.all.disable_ipv6=0; ip address add "$0" dev "$(ip route show default | cut -d' ' -f5)" nodad`
		m.Exec("sh", "-ec", script, fmt.Sprintf("2001:db8::%d/64", i+1)).OK(t)
	}
	large := strings.Repeat("0123456789", 2<<20)
	flags := []string{"--service", "shop/web", "--port", "http=8080", "--ip", "2001:db8::1", "--"}
	server.launch(slices.Concat(flags, s.webServer(8080, large), []string{"--bind", "::"})...)
	s.Admin("west", "mtls", "require", "shop/web", "--force")
	const direct = "http://[2001:db8::1]:8080"
	s.Await("plaintext to be refused", func() error {
		if client.Exec("curl", "-sS", "-o", "/dev/null", direct).Code == 0 {
			return errors.New("it is answered")
		}
		return nil
	})
	program := client.shell()
	for _, url := range []string{world.URL("shop/web", 8080), direct} {
		program.gets("-o /dev/null -g '"+url+"'", "status 200")
		if program.run("curl -sS -g '"+url+"'") != large {
			t.Errorf("%s returns other content", url)
		}
	}
}

func TestEgressRulesAndExternalServicesApplyToMachines(t *testing.T) {
	s := newSite(t, west)
	s.machine("west", "server", "web").serve("web", 8080, "web")
	client := s.machine("west", "client", "frontend")
	program, outside := client.shell(), "http://"+outsideName
	s.outside.ServeText(81, "port 81")
	s.Must(program.curl(outside, "outside status 200"))

	const policy = `{apiVersion: federator.dev/v1alpha1, kind: EgressPolicy, metadata: {name: outside, namespace: shop}, spec: %s}`
	s.Enforce(fmt.Sprintf(policy, "{defaultDeny: true}"))
	program.gets(outside, "status 000")
	s.Await("the denial to be logged", func() error { return program.Says("egress denied") })
	s.Must(program.curl(world.URL("shop/web", 8080), "web status 200"))
	s.Must(plainGet(client.Machine, s.outside, 80, "outside"))
	s.Must(client.shell("--exclude-outbound-ports", "81").curl(outside+":81", "port 81 status 200"))

	s.Enforce(fmt.Sprintf(policy, "{allow: [{networks: ["+s.outside.Address()+"], ports: [80]}]}"))
	program.gets(outside, "outside status 200")
	s.Must(program.curl(outside+":81", "status 000"))

	// The server name counts, and not the dialed address.
	s.Apply(`{apiVersion: federator.dev/v1alpha1, kind: ExternalService, metadata: {name: api, namespace: shop},
  spec: {hosts: [` + outsideName + `], ports: [{port: 81, protocol: HTTP}]}}`)
	s.Enforce(fmt.Sprintf(policy, "{allow: [{externalServices: [api]}]}"))
	program.gets("-H 'Host: "+outsideName+":81' http://"+s.Machine("west", "elsewhere").Address()+":81", "port 81 status 200")
	program.gets(outside, "status 000")
	s.Await("top to show the external service", func() error {
		s.Must(program.curl(outside+":81", "port 81 status 200"))
		if out := s.Admin("west", "top", "shop/api"); !strings.Contains(out, "external") {
			return fmt.Errorf("found:\n%s", out)
		}
		return nil
	})
}

func TestCallsFailOverAndOutliveTheReplicas(t *testing.T) {
	s := newSite(t, world.Region{Name: "west", Replicas: 3}, world.Region{Name: "east"})
	near := s.machine("west", "near", "web").serve("web", 8080, "west")
	s.machine("east", "far", "web").serve("web", 8080, "east")
	otherMachine := s.machine("west", "other", "other")
	other := otherMachine.serve("other", 8080, "other")
	program := s.machine("west", "client", "frontend").shell()
	program.gets(world.URL("shop/web", 8080), "west")

	// The address of a service is found at one replica, and first dialed when only the others run.
	address := strings.Fields(program.run("getent ahostsv4 other.shop.svc.clusterset.local"))[0]
	for _, r := range s.Replicas("west") {
		r.Kill()
	}
	s.Must(program.curl(world.URL("shop/web", 8080), "west"))
	for _, r := range s.Replicas("west")[1:] {
		r.Start()
	}
	program.gets("http://"+address+":8080", "other")

	// The address stays that of the service while it has no endpoint.
	other.End(syscall.SIGTERM, s.Patience)
	program.gets("http://"+address+":8080", "status 000")
	otherMachine.serve("other", 8080, "again")
	program.gets("http://"+address+":8080", "again")

	near.End(syscall.SIGTERM, s.Patience)
	program.gets(world.URL("shop/web", 8080), "east")
}
