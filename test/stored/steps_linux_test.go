//go:build e2e

package stored

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/miekg/dns"

	"github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// steps use the features of a release, so that it stores every kind of data. since is the minor version that has the feature.
var steps = []struct {
	name  string
	since int
	run   func(*generator)
}{
	{"start two regions", 1, (*generator).startRegions},
	{"apply objects", 1, (*generator).applyObjects},
	{"create Kubernetes resources", 1, (*generator).createResources},
	{"create credentials", 1, (*generator).createCredentials},
	{"trust another domain", 2, (*generator).trustAnotherDomain},
	{"start a client", 3, (*generator).startClient},
	{"run a drill", 1, (*generator).runDrill},
	{"finish a rollout", 3, (*generator).finishRollout},
	{"register machines", 4, (*generator).registerMachines},
	{"start an ingress gateway", 5, (*generator).startIngress},
	{"fail back", 6, (*generator).failBack},
	{"elect a primary", 9, (*generator).electPrimary},
	{"add and remove a replica", 1, (*generator).addAndRemoveReplica},
	{"add and remove a region", 1, (*generator).addAndRemoveRegion},
	{"evacuate", 1, (*generator).evacuate},
	{"pause a replica", 6, (*generator).pauseReplica},
	{"delete an object", 1, (*generator).deleteObject},
}

// startRegions starts west with Kubernetes, and east without. West keeps an early snapshot, so that its log has the commands
// of all steps. East keeps taking snapshots, so that its last one has nearly every object.
func (g *generator) startRegions() {
	for _, region := range regions {
		g.Serve(region, g.servicesFile(region))
	}
	frequentSnapshots := g.Write("snapshots.yaml", "raft: {snapshotThreshold: 16}\n")
	g.Config = frequentSnapshots
	g.Grow(1, regions...)
	g.west, g.east = g.Replicas("west")[0], g.Replicas("east")[0]
	g.installCRDs()
	g.until("a snapshot of west", func() error {
		g.cli(g.west, "token create --description unused")
		time.Sleep(time.Second)
		status, err := g.west.Status()
		if err == nil && status.GetRaft().GetSnapshotIndex() == 0 {
			return errors.New("found none")
		}
		return err
	})

	config := fmt.Sprintf("kubernetes: {enabled: true, kubeconfig: %s}\n", g.kubernetes.Kubeconfig)
	if g.minor >= 5 {
		config = fmt.Sprintf("kubernetes: {enabled: true, kubeconfig: %s, sidecars: {enabled: true}}\n", g.kubernetes.Kubeconfig)
		config += fmt.Sprintf("publicDNS: {zone: app.example.com, nameServers: [ns.example.com], listen: [%q], updateListen: [%q]}\n",
			g.westAddress("8653"), g.westAddress("8654"))
	}
	g.Config = g.Write("west-config.yaml", config)
	g.west.Stop()
	g.west.Start()
	g.west.Ready()
	g.Config = ""
}

func (g *generator) westAddress(port string) string { return net.JoinHostPort(hostOf(g.west), port) }

func hostOf(r *fleet.Replica) string {
	host, _, _ := net.SplitHostPort(r.Peer) // the fleet has made the address
	return host
}

func (g *generator) servicesFile(region string) string {
	var file strings.Builder
	fmt.Fprintf(&file, "clients: [{prefix: 10.%d.0.0/16, zone: a}]\nservices:\n", region[0])
	for _, service := range []string{"checkout", "cart", "flaky", "stock", "held", "search", "search-v2", "orders"} {
		endpoint := g.Endpoints(1)[0]
		g.endpoints[region+"/"+service] = endpoint
		check := "http: {path: /}"
		if service == "flaky" { // it passes its check while it fails requests
			check = "tcp: {}"
		}
		if service == "cart" && g.minor >= 2 { // it is stored as a TCP check with details
			check = "http: {path: /, status: 200, headers: {x-probe: fixture}}"
		}
		fmt.Fprintf(&file, "  - name: shop/%s\n    ports: [{name: http, port: %d, appProtocol: http}]\n", service, fleet.EndpointPort)
		fmt.Fprintf(&file, "    check: {%s, interval: 1s, timeout: 1s, unhealthyThreshold: 5}\n", check)
		fmt.Fprintf(&file, "    endpoints: [{address: %s, zone: a}]\n", endpoint.Address)
	}
	if g.minor >= 2 {
		file.WriteString("  - {name: shop/vault, identities: [shop/vault], ports: [{port: 8200}], endpoints: [{address: 192.0.2.41}]}\n")
	}
	if region == "west" {
		fmt.Fprintf(&file, "  - {name: shop/down, ports: [{port: 9}], check: {tcp: {}}, endpoints: [{address: %s}]}\n", g.Address())
		file.WriteString(`  - name: shop/ledger
    headless: true
    ports: [{name: sql, port: 5432}, {name: stats, port: 8125, protocol: UDP}]
    endpoints:
      - {address: 192.0.2.21, zone: a, hostname: ledger-0, weight: 2, ports: {sql: 5433}}
      - {address: 192.0.2.22, zone: b, hostname: ledger-1}
`)
	}
	return file.String()
}

func (g *generator) applyObjects() {
	if g.minor < 5 {
		g.cli(g.west, "drill gate create till --operators alice")
	} else {
		g.cli(g.west, "apply -f %s", g.input("gate.yaml"))
	}
	if g.minor < 3 {
		g.cli(g.west, "policy apply -f %s", g.input("short-policy.yaml"))
		g.cli(g.west, "export-rule apply -f %s", g.input("short-export-rule.yaml"))
		g.cli(g.west, "drill schedule apply -f %s", g.input("short-schedule.yaml"))
	}
	for _, path := range g.inputs("applied") {
		if g.minor >= 8 { // some policies protect services that come later
			path += " --force"
		}
		g.cli(g.west, "apply -f %s", path)
	}
	if g.minor >= 2 {
		force := "--force" // nothing has shown that the callers have certificates
		if g.minor == 2 {
			force = ""
		}
		g.cli(g.west, "mtls require shop/vault --allow shop/frontend %s", force)
		g.cli(g.east, "region trust set west")
	}
}

func (g *generator) createResources() {
	paths := g.inputs("cluster")
	if g.minor >= 8 { // an Evacuation needs the current time
		for i, path := range paths {
			const spec = "name: new-nodes}\nspec:\n"
			dated := spec + fmt.Sprintf("  requestedAt: %q\n", time.Now().UTC().Format(time.RFC3339))
			paths[i] = g.Write(filepath.Base(path), strings.Replace(string(must.Get(os.ReadFile(path))), spec, dated, 1))
		}
	}
	g.kubectlApply(paths...)
	g.expect("clusterpolicy")
}

func (g *generator) createCredentials() {
	g.cli(g.west, "operator create alice --role admin --out alice")
	g.cli(g.west, "operator create bob --role viewer --ttl 24h --out bob")
	g.cli(g.west, "token create --region south --cluster south-1 --ttl 2h --description unused")
	g.cli(g.west, "keyring rotate")
	if g.minor >= 2 {
		g.cli(g.west, "svid token create shop/db --description database")
	}
	if g.minor >= 3 { // the region records whose certificate has created a credential
		g.until("alice to create a token", func() error {
			return g.Run("token", "create", "--address", g.west.Peer, "--identity", "alice").Failure()
		})
		g.expect("provenance")
	}
}

// trustAnotherDomain serves a bundle endpoint, from which the regions fetch a root.
func (g *generator) trustAnotherDomain() {
	bundle := g.cli(g.west, "trust-domain bundle")
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, bundle) }))
	g.Cleanup(server.Close)
	ca := g.Write("partner.pem", encodePEM("CERTIFICATE", server.Certificate().Raw))
	g.cli(g.west, "trust-domain add partner.example --url %s --web-ca %s --for shop/*", server.URL, ca)
	g.expect("trustdomain", "bundle")
}

func encodePEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

// startEnvoy issues a certificate, and starts an Envoy with the bootstrap that a command prints.
func (g *generator) startEnvoy(workload, format string, args ...any) {
	envoy.Start(g, envoy.Options{Name: workload, Bootstrap: g.bootstrap(workload, format, args...)})
}

func (g *generator) bootstrap(workload, format string, args ...any) string {
	svid, err := os.MkdirTemp(g.Dir, "svid")
	must.OK(g, err)
	g.cli(g.west, "svid issue %s --out %s", workload, svid)
	return g.cli(g.west, format+" --svid %s", append(args, svid)...)
}

// startClient sends requests through an Envoy until the test ends. Drills count them, and their errors open a breaker.
func (g *generator) startClient() {
	listener := g.Address() + ":15001"
	g.startEnvoy("shop/frontend", "xds bootstrap --envoy --listen %s", listener)
	g.endpoints["west/flaky"].Fail()
	client := &http.Client{Timeout: time.Second, Transport: &http.Transport{
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, listener)
		},
	}}
	go func() {
		for ; g.Context().Err() == nil; time.Sleep(100 * time.Millisecond) {
			for _, service := range []string{"checkout", "flaky"} {
				if response, err := client.Get(fmt.Sprintf("http://%s:%d/", fleet.ServiceName("shop/"+service), fleet.EndpointPort)); err == nil {
					_ = response.Body.Close()
				}
			}
		}
	}()
	g.expect("breaker")
}

func (g *generator) runDrill() {
	g.cli(g.west, "drill start --evacuate west --service shop/checkout --ramp 1s --hold 10s --return 1s --reason practice")
	g.expect("drill", "ballot", "drill-samples")
	if g.minor >= 3 {
		g.expect("drill-requests")
	}
	if g.minor >= 6 {
		g.expect("drill-calls")
	}
}

func (g *generator) finishRollout() {
	g.cli(g.west, "rollout start shop/search --to search-v2 --steps 50,100 --interval 1m --reason release")
	g.expect("rollout-run", "rollout-ballot")
	g.cli(g.west, "rollout promote shop/search --full")
	g.expect("active-backend")
}

// registerMachines leaves one machine with a lease, and lets the lease of another expire.
func (g *generator) registerMachines() {
	token := g.Write("machine.token", g.cli(g.west, "svid token create shop/machine --service shop/* --cidr 127.0.0.0/8 --machines 5"))
	for _, service := range []string{"shop/kept", "shop/lost"} {
		state := filepath.Join(g.Dir, "machine-"+filepath.Base(service))
		endpoint := g.Endpoints(1)[0]
		machine := g.background("register --join %s --state %s --service %s --port http=%d --ip %s",
			token, state, service, fleet.EndpointPort, endpoint.Address)
		g.cli(g.west, "endpoints %s", service)
		if service == "shop/lost" {
			machine.Kill()
			endpoint.Kill()
		}
	}
	if g.minor >= 5 {
		g.expect("lostservices")
	}
}

// startIngress starts an Envoy with a certificate that expires soon, and publishes an ACME challenge for its host name.
func (g *generator) startIngress() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.OK(g, err)
	template := &x509.Certificate{DNSNames: []string{"www.app.example.com"}, NotBefore: time.Now(), NotAfter: time.Now().Add(48 * time.Hour)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must.OK(g, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	must.OK(g, err)
	must.OK(g, os.MkdirAll(filepath.Join(g.Dir, "certificates/shop/www"), 0o700))
	g.Write("certificates/shop/www/tls.crt", encodePEM("CERTIFICATE", certificate))
	g.Write("certificates/shop/www/tls.key", encodePEM("PRIVATE KEY", private))
	g.startEnvoy("shop/web-gateway", "ingress bootstrap shop/web --ip %s --certificates %s/certificates", g.Address(), g.Dir)

	created := regexp.MustCompile(`(?s)name\s+(\S+).*secret\s+(\S+)`).FindStringSubmatch(g.cli(g.west, "ingress acme-key create shop/acme"))
	name, secret := dns.Fqdn(created[1]), created[2]
	challenge, err := dns.NewRR("_acme-challenge.www.app.example.com. 60 TXT fixture")
	must.OK(g, err)
	g.until("the challenge to be accepted", func() error {
		update := new(dns.Msg).SetUpdate("app.example.com.")
		update.Insert([]dns.RR{challenge})
		update.SetTsig(name, dns.HmacSHA256, 300, time.Now().Unix())
		answer, _, err := (&dns.Client{TsigSecret: map[string]string{name: secret}}).Exchange(update, g.westAddress("8654"))
		if err == nil && answer.Rcode != dns.RcodeSuccess {
			return errors.New(dns.RcodeToString[answer.Rcode])
		}
		return err
	})
	g.expect("acme-challenges", "gatewayenvoys", "expiringcertificates")
}

// failBack lets two services fail in west, and releases one of them.
func (g *generator) failBack() {
	g.endpoints["west/held"].Fail()
	g.endpoints["west/stock"].Fail()
	g.until("shop/stock to be held", func() error {
		if list := g.west.CLI("failback").Out; !strings.Contains(list, "shop/stock") {
			return errors.New(list)
		}
		return nil
	})
	g.endpoints["west/stock"].Recover()
	g.cli(g.west, "failback west --service shop/stock")
	g.expect("failures", "failback-release")
}

// electPrimary makes the server in east a standby, which accepts connections and fails its check.
func (g *generator) electPrimary() {
	g.endpoints["east/orders"].Fail()
	g.cli(g.west, "apply -f %s", g.input("single-writer.yaml"))
	g.expect("primary", "standby")
}

// addAndRemoveReplica lets a replica leave while a client depends on it alone.
func (g *generator) addAndRemoveReplica() {
	second := g.Join(g.west, "west", "leaver")
	if g.minor >= 5 {
		bootstrap := g.bootstrap("shop/stranded", "xds bootstrap --envoy --listen %s:15001 --node stranded", g.Address())
		client := envoy.Start(g, envoy.Options{Bootstrap: strings.ReplaceAll(bootstrap, hostOf(g.west), hostOf(second))})
		g.until("the client to connect", func() error {
			if list := second.CLI("xds", "clients").Out; !regexp.MustCompile(`stranded.*leaver|leaver.*stranded`).MatchString(list) {
				return errors.New(list)
			}
			return nil
		})
		must.OK(g, client.Cmd.Process.Signal(syscall.SIGSTOP)) // it must not move to the other replica
	}
	if g.minor >= 7 {
		g.cli(second, "leave --yes")
	} else {
		g.cli(second, "leave")
	}
	second.Kill()
	if g.minor >= 3 {
		g.expect("departure")
	}
	if g.minor >= 5 {
		g.expect("expectedclients")
	}
}

// addAndRemoveRegion creates a region in a second network, for which west allots lanes, and then removes it.
func (g *generator) addAndRemoveRegion() {
	g.Serve("north", fleet.ServicesFile("shop/remote", g.Endpoints(1)...))
	north := g.Place("north", "north-0")
	if g.minor >= 3 {
		north.Network = "cloud"
	}
	must.OK(g, north.Enter(g.west))
	if g.minor >= 3 {
		for _, name := range []string{"serving", "drained"} {
			ip := g.Address()
			g.startEnvoy("federator-system/federator-gateway",
				"gateway bootstrap --name %s --ip %s --advertise %[2]s:7445 --admin %[2]s:7448", name, ip)
			g.expect("networkgateway", "lanes")
			if name == "drained" {
				g.until("the gateway to drain", func() error { return g.Run("gateway", "drain", "--admin", ip+":7448", "--wait", "5s").Failure() })
			}
		}
		g.expect("tunnelgeneration")
	}
	north.Kill()
	if g.minor < 6 {
		g.cli(g.west, "region remove north --force")
		return
	}
	g.cli(g.west, "region delete north --force --yes")
}

func (g *generator) evacuate() {
	evacuate := func(arguments string) {
		line := "evacuate " + arguments + " --reason repairs --force"
		g.until(line, func() error {
			if result := g.west.CLI(strings.Fields(line)...); result.Code != 3 { // some services have no other place
				return result.Failure()
			}
			return nil
		})
	}
	evacuate("east --for 2h")
	if g.minor < 9 {
		g.expect("evacuation")
	}
	if g.minor >= 6 {
		evacuate("west --service shop/cart --percent 30 --for 1h")
		g.expect("scoped-evacuation")
	}
}

// pauseReplica stops the process of east for long enough that it stores a warning, which lasts half a minute.
func (g *generator) pauseReplica() {
	for range 2 {
		must.OK(g, syscall.Kill(g.east.PID(), syscall.SIGSTOP))
		time.Sleep(11 * time.Second)
		must.OK(g, syscall.Kill(g.east.PID(), syscall.SIGCONT))
		time.Sleep(time.Second)
	}
	g.expect("replicapauses")
}

// deleteObject comes last, because 0.6 and earlier drop a tombstone after a minute.
func (g *generator) deleteObject() {
	if g.minor < 3 {
		g.cli(g.west, "policy delete shop/deleted")
		return
	}
	g.cli(g.west, "delete policy shop/deleted")
}
