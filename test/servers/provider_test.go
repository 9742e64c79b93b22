//go:build e2e

package servers

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// The ports of a site's nginx. The guarded one has the manual's rule. The bare one requires TLS and only forwards, as an Ingress does.
const guardedPort, barePort = "8081", "8082"

// site is one region with a team's own ingress.
type site struct {
	replicas []*fleet.Replica
	endpoint *fleet.Endpoint
	ingress  string
	// start and stop control the ingress.
	start, stop func()
}

// provider is gdnsd, with a name for each safe form of the check in docs/failover/outside-traffic.md.
type provider struct {
	*machine
	west, east *site
	server     string
}

func TestGdnsdFollowsThroughNginx(t *testing.T) {
	p := newProvider(t)
	west, east := p.west, p.east
	admin := east.replicas[0] // so that it must ask the replicas of west for their polls
	says := func(want string, args ...string) {
		t.Helper()
		await.Until(p, patience, fmt.Sprintf("%v to say %q", args, want), func() error {
			if result := admin.CLI(args...); !strings.Contains(result.Out, want) {
				return fmt.Errorf("found %s%s", result.Out, result.Err)
			}
			return nil
		})
	}
	drill := func(id string) string {
		t.Helper()
		admin.CLI("drill", "start", "--id", id, "--evacuate", "west", "--ramp", "0s", "--hold", "12s", "--return", "0s", "--objective", "0",
			"--watch-after", "1s").OK(t)
		stop := p.fleet.Watch(fleet.ServiceName("shop/web"), west.replicas[0], admin) // a drill needs lookups in each region
		defer stop()
		if p.server != "" {
			p.sendsUsersTo("a drill", east)
			p.sendsUsersTo("its end", west, east)
		}
		var report string
		await.Until(p, patience, "the report", func() error {
			report = admin.CLI("drill", "report", id).Out
			if strings.HasPrefix(report, "RUNNING") || strings.Contains(report, "has not reported") || strings.Contains(report, "not judged") {
				return fmt.Errorf("found %s", report)
			}
			return nil
		})
		return report
	}

	p.answers(west, "serve", 404)
	policy := strings.Replace(p.manual("yaml", "outsideTraffic"), "{}", "{providerDelay: 8s}", 1) + "  testRequest: {port: 8080, path: /}\n"
	admin.CLI("apply", "-f", p.fleet.Write("policy.yaml", policy)).OK(t)
	says("no provider has polled west", "drill", "plan", "--evacuate", "west")
	if report := drill("unpolled"); !strings.HasPrefix(report, "UNPROVEN") || !strings.Contains(report, "outside traffic was not moved") {
		t.Errorf("a drill without a provider:\n%s", report)
	}

	p.startGdnsd()
	says("the outside traffic of shop/web will move", "drill", "plan", "--evacuate", "west")
	says("short-hold", "drill", "plan", "--evacuate", "west", "--hold", "5s")
	const onlyDoubt = "UNPROVEN: west: for shop/web, not all callers are known" // its servers are listed, and have no load query
	if report := drill("polled"); !strings.HasPrefix(report, onlyDoubt) || !strings.Contains(report, "the provider of shop/web was told to leave west") {
		t.Errorf("a drill with a provider:\n%s", report)
	}

	start := []string{"drill", "start", "--evacuate", "west", "--ramp", "0s", "--hold", "5m", "--return", "0s", "--id"}
	const stranded = "has not been seen to poll east"
	admin.CLI(append(start, "ingress-dies")...).OK(t)
	p.sendsUsersTo("a drill", east)
	east.stop()
	says(stranded, "drill", "report", "ingress-dies")
	p.sendsUsersTo("the drill's abort", west)
	says("outside-stranded", "drill", "plan", "--evacuate", "west")
	admin.CLI(append(start, "ingress-is-dead")...).OK(t)
	p.keepsSendingUsersTo("a drill is started although the other ingress is down", west)
	says(stranded, "drill", "report", "ingress-is-dead")
	east.start()
	p.sendsUsersTo("the return of the ingress", west, east)

	west.endpoint.Fail()
	p.sendsUsersTo("the failure of the service", east)
	p.answers(west, "leave", 200)
	says("outside traffic should leave west, because it has no usable endpoint", "resolve", "shop/web")
	west.endpoint.Recover()
	p.sendsUsersTo("its recovery", west, east)

	says("the outside traffic of shop/web will move", "evacuate", "west", "--for", "1h")
	p.sendsUsersTo("an evacuation", east)
	says("east would keep its traffic, and so would not be told to leave", "evacuate", "east", "--for", "1h")
	p.keepsSendingUsersTo("both regions are evacuated", east)
	admin.CLI("evacuate", "east", "--stop").OK(t)
	admin.CLI("evacuate", "west", "--stop").OK(t)
	p.sendsUsersTo("its end", west, east)

	for _, r := range west.replicas {
		must.OK(p, syscall.Kill(r.PID(), syscall.SIGSTOP))
	}
	p.keepsSendingUsersTo("the replicas of west hang", west, east)
	for _, r := range west.replicas {
		r.Kill()
	}
	p.keepsSendingUsersTo("they are down", west, east)
	p.answers(west, "leave", 502)

	west.endpoint.Kill()
	p.sendsUsersTo("the loss of all but the ingress", east)
	west.stop()
	p.keepsSendingUsersTo("the whole region is lost", east)
}

func newProvider(t *testing.T) *provider {
	p := &provider{machine: newMachine(t)}
	p.fleet.Join(p.agent, "west", "west-1")
	p.fleet.Join(p.agent, "east", "east-0")
	certificate := p.unprivileged("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=shop.example",
		"-addext", "subjectAltName=DNS:shop.example", "-keyout", p.home+"/key.pem", "-out", p.home+"/cert.pem")
	if output, err := certificate.CombinedOutput(); err != nil {
		t.Fatalf("openssl: %v: %s", err, output)
	}
	p.west, p.east = p.newSite("west"), p.newSite("east")
	for region, s := range map[string]*site{"west": p.west, "east": p.east} {
		p.fleet.AnswersAll(patience, p.fleet.Replicas(""), "shop/web", region, s.endpoint)
	}
	for _, r := range p.fleet.Replicas("") { // they have just restarted, and would refuse a drill
		await.Until(p, patience, "the regions to reach each other", func() error {
			result := r.CLI("drill", "plan", "--evacuate", "west")
			if !strings.Contains(result.Out, "nothing blocks the drill") {
				return fmt.Errorf("found %s%s", result.Out, result.Err)
			}
			return nil
		})
	}
	return p
}

func (p *provider) newSite(region string) *site {
	s := &site{replicas: p.fleet.Replicas(region), endpoint: p.fleet.Endpoints(1)[0], ingress: p.fleet.Address()}
	p.fleet.Serve(region, fleet.ServicesFile("shop/web", s.endpoint))
	config := fmt.Sprintf("daemon off; pid %s.pid; error_log stderr crit; events {} http { access_log off;", region)
	for _, module := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		config += module + "_temp_path temp;"
	}
	config += "upstream federator {"
	for _, r := range s.replicas {
		host, _, _ := net.SplitHostPort(r.HTTP)
		r.Stop()
		r.Start("--outside", host+":7481")
		r.Ready()
		config += "server " + host + ":7481;"
	}
	application := fmt.Sprintf("location / { proxy_pass http://%s:%d; }", s.endpoint.Address, fleet.EndpointPort)
	config += fmt.Sprintf("} server { listen %s:%s; %s %s }", s.ingress, guardedPort, application, p.manual("nginx", "proxy_pass"))
	config += fmt.Sprintf("server { listen %s:%s ssl; ssl_certificate cert.pem; ssl_certificate_key key.pem; %s", s.ingress, barePort, application)
	config += "location /federator/ { proxy_pass http://federator; proxy_read_timeout 2s; } } }"
	p.write(region+".conf", config)
	s.start = func() {
		nginx := p.start("nginx-"+region, p.unprivileged("nginx", "-p", p.home, "-c", region+".conf", "-e", "stderr"))
		s.stop = func() { nginx.End(syscall.SIGTERM, 10*time.Second) }
	}
	s.start()
	return s
}

// manual returns the sample of docs/failover/outside-traffic.md that has a keyword.
func (p *provider) manual(language, keyword string) string {
	sample := regexp.MustCompile("```" + language + "\n([^`]*" + keyword + "[^`]*)```").FindStringSubmatch(p.read(root + "/docs/failover/outside-traffic.md"))
	if sample == nil {
		p.Fatalf("the manual has no %s sample with %s", language, keyword)
	}
	return sample[1]
}

// startGdnsd serves bare.shop.example with the manual's two checks, and guarded.shop.example with one that requires the status 200.
func (p *provider) startGdnsd() {
	sample := strings.NewReplacer(
		"192.0.2.1", p.west.ingress, "198.51.100.1", p.east.ingress,
		"%%ITEM%%:", "%%ITEM%%:"+barePort, "-m 2", "-m 1.5 --noproxy '*' --cacert "+p.home+"/cert.pem",
		"interval => 10", "interval => 3", "timeout => 3", "timeout => 2", "_thresh => 3", "_thresh => 2",
	).Replace(p.manual("text", "extmon"))
	name := regexp.MustCompile(`    web => .*\n`).FindString(sample)
	if !strings.Contains(name, p.west.ingress) || !strings.Contains(name, p.east.ingress) {
		p.Fatalf("the sample for gdnsd has changed:\n%s", sample)
	}
	single := "single => { plugin => http_status, port => " + guardedPort + ", url_path => /federator/serve/shop/web, " +
		"interval => 3, timeout => 2, down_thresh => 2, up_thresh => 2, ok_thresh => 2 }\n"
	guarded := strings.NewReplacer("web =>", "guarded =>", "[application, federator]", "single").Replace(name)
	sample = strings.NewReplacer("application => {", single+"application => {", name, name+guarded).Replace(sample)

	p.server = p.address + ":8053"
	zones := filepath.Join(p.home, "zones")
	must.OK(p, os.Mkdir(zones, 0o755))
	p.write("config", fmt.Sprintf("options => { listen => %s, run_dir => %s/run, state_dir => %[2]s/state }\n%s", p.server, p.home, sample))
	p.write("zones/shop.example", "@ SOA ns hostmaster 1 7200 1800 259200 60\n@ NS ns\nns A "+p.address+"\n"+
		"bare 30 DYNA multifo!web\nguarded 30 DYNA multifo!guarded\n")
	p.start("gdnsd", p.unprivileged("gdnsd", "-c", p.home, "start"))
	p.sendsUsersTo("the start", p.west, p.east)
}

// resolvesTo returns an error unless both names have exactly the ingresses of the sites.
func (p *provider) resolvesTo(sites []*site) error {
	var want []string
	for _, s := range sites {
		want = append(want, s.ingress)
	}
	slices.Sort(want)
	for _, name := range []string{"bare.shop.example.", "guarded.shop.example."} {
		found, err := fleet.LookupFrom(new(net.Dialer), p.server, name)
		if slices.Sort(found); err != nil || !slices.Equal(found, want) {
			return fmt.Errorf("%s: expected %v, found %v, %v", name, want, found, err)
		}
	}
	return nil
}

func (p *provider) sendsUsersTo(event string, sites ...*site) {
	p.Helper()
	began := time.Now()
	await.Until(p, patience, "gdnsd to follow "+event, func() error { return p.resolvesTo(sites) })
	p.Logf("gdnsd followed %s after %s", event, time.Since(began).Round(100*time.Millisecond))
}

// keepsSendingUsersTo watches the answers for twice the time that gdnsd needs to withdraw a site.
func (p *provider) keepsSendingUsersTo(while string, sites ...*site) {
	p.Helper()
	for end := time.Now().Add(12 * time.Second); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if err := p.resolvesTo(sites); err != nil {
			p.Fatalf("while %s: %v", while, err)
		}
	}
}

// answers waits until a form of the URL has a status at the bare port.
func (p *provider) answers(s *site, form string, status int) {
	p.Helper()
	trust := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "shop.example"}
	trust.RootCAs.AppendCertsFromPEM([]byte(p.read(p.home + "/cert.pem")))
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: trust}, Timeout: patience}
	await.Until(p, patience, fmt.Sprintf("the status %d", status), func() error {
		response, err := client.Get("https://" + s.ingress + ":" + barePort + "/federator/" + form + "/shop/web")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if body, _ := io.ReadAll(response.Body); response.StatusCode != status {
			return fmt.Errorf("found %s: %s", response.Status, body)
		}
		return nil
	})
}
