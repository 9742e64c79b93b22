//go:build e2e

package servers

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
)

// discovery is a federation whose service shop/checkout has endpoints in two regions. The
// programs under test query the replica of us-west.
type discovery struct {
	*machine
	replica    *fleet.Replica
	near, far  []string // the addresses of the endpoints in us-west and in the other region
	httpClient *http.Client
}

// TestHAProxyNginxAndPrometheusFollowDNS runs the samples of docs/clients/runtimes.md. The
// service has more endpoints than fit into a UDP answer, and than a resolver gets.
func TestHAProxyNginxAndPrometheusFollowDNS(t *testing.T) {
	d := newDiscovery(t, 120, 3)
	haproxy, nginx, prometheus := d.startHAProxy(), d.startNginx(), d.startPrometheus()

	d.reachesExactly("HAProxy", haproxy.url, d.near)
	d.reachesOnly("nginx", nginx, d.near)
	prometheus.scrapes(d.near)
	haproxy.staysUnchanged()
	prometheus.staysUnchanged(d.near)

	d.near = d.near[1:]
	d.export("us-west", d.near)
	d.reachesExactly("HAProxy", haproxy.url, d.near)
	prometheus.scrapes(d.near)

	policy := d.fleet.Write("policy.yaml", requests.PolicyDocument("shop/checkout", "{weights: [{place: us-west, weight: 75}, {place: west, weight: 25}]}"))
	d.replica.CLI("apply", policy).OK(t)
	await.Until(d, patience, "HAProxy to send a quarter of the requests to the other region", func() error {
		counts, err := d.request(haproxy.url, 1000)
		if n := counts[d.far[0]] + counts[d.far[1]] + counts[d.far[2]]; err != nil || n < 220 || n > 280 {
			return fmt.Errorf("it got %d of 1000: %v", n, err)
		}
		return nil
	})

	d.replica.CLI("evacuate", "us-west", "--for", "1h").OK(t)
	d.reachesExactly("HAProxy", haproxy.url, d.far)
	d.reachesExactly("nginx", nginx, d.far)
	prometheus.staysUnchanged(d.near)
}

func newDiscovery(t *testing.T, near, far int) *discovery {
	d := &discovery{machine: newMachine(t), httpClient: &http.Client{Transport: &http.Transport{}, Timeout: patience}}
	t.Cleanup(d.httpClient.CloseIdleConnections)
	d.near, d.far = d.startEndpoints(near), d.startEndpoints(far)
	d.export("us-west", d.near)
	d.agent.CLI("apply", d.fleet.Write("far.yaml", servicesFile(d.far))).OK(t)
	d.replica = d.fleet.Place("us-west", "us-west-0")
	d.replica.DNS = strings.Replace(d.replica.DNS, ":8600", ":53", 1) // resolv.conf cannot name a port
	must.OK(d, d.replica.JoinBy(d.agent.Token()))
	d.replica.Start()
	d.replica.Ready()
	d.fleet.AnswersAll(patience, []*fleet.Replica{d.replica}, "shop/checkout", "west", endpointsAt(d.far)...)
	return d
}

func endpointsAt(addresses []string) (endpoints []*fleet.Endpoint) {
	for _, a := range addresses {
		endpoints = append(endpoints, &fleet.Endpoint{Address: a})
	}
	return endpoints
}

// startEndpoints starts HTTP servers that answer with their own address.
func (d *discovery) startEndpoints(n int) (addresses []string) {
	for range n {
		address := d.fleet.Address()
		l, err := net.Listen("tcp", address+":8080")
		must.OK(d, err)
		server := &http.Server{ReadHeaderTimeout: patience, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, address)
		})}
		go func() { _ = server.Serve(l) }() // returns when the server is closed
		d.Cleanup(func() { _ = server.Close() })
		addresses = append(addresses, address)
	}
	slices.Sort(addresses)
	return addresses
}

func servicesFile(addresses []string) string {
	return "services:\n  - name: shop/checkout\n    ports: [{name: http, port: 8080}]\n" +
		"    endpoints: [{address: " + strings.Join(addresses, "}, {address: ") + "}]\n"
}

func (d *discovery) export(region string, addresses []string) {
	d.fleet.Serve(region, servicesFile(addresses))
}

// block returns the sample that has a keyword, with the test's replica in the place of the
// manual's name servers, and listening on an address of the test.
func (d *discovery) block(language, keyword, listen string) string {
	sample := regexp.MustCompile("```" + language + "\n([^`]*" + keyword + "[^`]*)```").FindStringSubmatch(d.read(root + "/docs/clients/runtimes.md"))
	if sample == nil {
		d.Fatalf("the manual has no %s sample with %s", language, keyword)
	}
	block := strings.NewReplacer(
		"10.1.0.5:53", d.replica.DNS, "10.1.0.6:53", d.replica.DNS, "10.1.0.7:53", d.replica.DNS,
		"resolver 127.0.0.1", "resolver "+d.replica.DNS, // the suite resolvers has nginx behind Unbound
		"bind :80", "bind "+listen, "listen 80", "listen "+listen,
	).Replace(sample[1])
	if strings.Contains(block, "10.1.0.") {
		d.Fatalf("the %s sample names a server that is not the test's:\n%s", language, block)
	}
	return block
}

func (d *discovery) get(url string) (string, error) {
	response, err := d.httpClient.Get(url)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", url, response.Status)
	}
	return string(body), err
}

// request sends n requests and counts them by the endpoint that answered.
func (d *discovery) request(url string, n int) (map[string]int, error) {
	counts := map[string]int{}
	for range n {
		address, err := d.get(url)
		if err != nil {
			return nil, err
		}
		counts[address]++
	}
	return counts, nil
}

// reachesExactly waits until requests reach all of the endpoints and no others.
func (d *discovery) reachesExactly(program, url string, want []string) {
	d.Helper()
	await.Until(d, patience, fmt.Sprintf("%s to use %d endpoints", program, len(want)), func() error {
		counts, err := d.request(url, 3*len(want)+30)
		if found := slices.Sorted(maps.Keys(counts)); err != nil || !slices.Equal(found, want) {
			return fmt.Errorf("it used %d: %v, %v", len(found), found, err)
		}
		return nil
	})
}

// reachesOnly waits until requests have reached more endpoints than one answer has. Every
// request must reach one of the allowed endpoints.
func (d *discovery) reachesOnly(program, url string, allowed []string) {
	d.Helper()
	seen := map[string]int{}
	await.Until(d, patience, program+" to use more than 8 endpoints", func() error {
		counts, err := d.request(url, 20)
		if maps.Copy(seen, counts); len(seen) <= 8 {
			return fmt.Errorf("it used %d: %v", len(seen), err)
		}
		return nil
	})
	for address := range seen {
		if !slices.Contains(allowed, address) {
			d.Errorf("%s used the standby endpoint %s", program, address)
		}
	}
}

func (d *discovery) startNginx() (url string) {
	listen := d.fleet.Address() + ":8080"
	config := "daemon off; pid nginx.pid; error_log stderr; events {} http { access_log off;"
	for _, module := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		config += module + "_temp_path temp;"
	}
	d.write("nginx.conf", config+d.block("nginx", "resolver", listen)+"}")
	d.start("nginx", d.unprivileged("nginx", "-p", d.home, "-c", "nginx.conf", "-e", "stderr"))
	return "http://" + listen
}

type haproxy struct {
	*discovery
	url string
}

func (d *discovery) startHAProxy() haproxy {
	listen := d.fleet.Address() + ":8080"
	global := "global\n    maxconn 100\n    stats socket " + d.home + "/haproxy.sock\n"
	d.start("haproxy", d.unprivileged("haproxy", "-db", "-f", d.write("haproxy.cfg", global+d.block("haproxy", "resolvers", listen))))
	return haproxy{d, "http://" + listen}
}

// answers returns how many valid DNS answers HAProxy has received.
func (h haproxy) answers() (total int) {
	conn, err := net.Dial("unix", h.home+"/haproxy.sock")
	must.OK(h, err)
	defer conn.Close()
	must.OK(h, conn.SetDeadline(time.Now().Add(patience)))
	_, err = io.WriteString(conn, "show resolvers\n")
	must.OK(h, err)
	text, err := io.ReadAll(conn)
	must.OK(h, err)
	for line := range strings.Lines(string(text)) {
		var n int
		if _, err := fmt.Sscanf(line, " valid: %d", &n); err == nil {
			total += n
		}
	}
	return total
}

// staysUnchanged waits for ten more DNS answers, and expects that HAProxy has not removed
// any server since it started.
func (h haproxy) staysUnchanged() {
	before := h.answers()
	await.Until(h, patience, "HAProxy to get ten more answers", func() error {
		if n := h.answers() - before; n < 10 {
			return fmt.Errorf("it got %d", n)
		}
		return nil
	})
	log, err := os.ReadFile(h.home + "/haproxy.log")
	must.OK(h, err)
	if n := strings.Count(string(log), "is going DOWN"); n > 0 {
		h.Errorf("HAProxy removed a server %d times", n)
	}
}
