//go:build e2e

package globalfailover

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/fleet"
)

func TestGatewaysOnMachines(t *testing.T) {
	w := newEdge(t)
	for _, c := range []struct {
		name string
		play func()
	}{
		{"active and standby", w.activeAndStandby},
		{"both address families", w.bothFamilies},
		{"a certificate expires in another region", w.expiringCertificate},
		{"the addresses of a Gateway", w.gatewayAddresses},
		{"the systemd units after a reboot", w.reboot},
	} {
		w.Step(c.name, c.play)
		// The Envoys of a step have ended with it.
		for _, r := range w.regions() {
			if !r.envoy.Running() {
				w.startEnvoy(r)
			}
		}
	}
}

func (w *edge) awaitAll(what string, want ...*edgeRegion) {
	w.Helper()
	w.Await(what, func() error { return w.leadsTo(want...) })
}

// awaitProblem waits until check in a region has a problem with a text, or until it has no such problem if text is empty.
func (w *edge) awaitProblem(r *edgeRegion, code, text string) {
	w.Helper()
	w.Await(fmt.Sprintf("%s with %q in %s", code, text, r.name), func() error {
		out := w.Replica(r.name).CLI("check", "-o", "json").Out
		if out == "" || strings.Contains(out, code) != (text != "") || !strings.Contains(out, text) {
			return fmt.Errorf("found %.2000s", out)
		}
		return nil
	})
}

func (w *edge) activeAndStandby() {
	policy := w.File("policy.yaml", (&site{World: w.World}).sample("fixedOrder"))
	w.Replica(w.east.name).CLI("apply", "-f", policy).OK(w)
	w.awaitAll("all clients to get the active region", w.west, w.west, w.west)
	w.west.envoy.Kill()
	w.awaitAll("all clients to get the standby region", w.central, w.central, w.central)
	w.startEnvoy(w.west)
	w.awaitAll("all clients to return", w.west, w.west, w.west)
	w.Admin(w.east.name, "delete", "-f", policy)
}

func (w *edge) bothFamilies() {
	const second = "2001:db8::7"
	w.startEnvoy(w.west, "--advertise", second+","+w.west.gateway.Address())
	w.Await("an AAAA record", func() error {
		conn, err := w.west.client.DialContext(context.Background(), "udp", publicAddress(w.Replica(w.east.name)))
		w.Must(err)
		defer conn.Close()
		answer, _, err := new(dns.Client).ExchangeWithConn(new(dns.Msg).SetQuestion(host+".", dns.TypeAAAA), &dns.Conn{Conn: conn})
		if err != nil || len(answer.Answer) != 1 || !strings.HasSuffix(answer.Answer[0].String(), second) {
			return fmt.Errorf("found %v, %v", answer, err)
		}
		return nil
	})
	w.awaitAll("the A records", w.west, w.central, w.east)
	w.Replica(w.west.name).CLI("ingress", "bootstrap", "shop/web", "--ip", "10.0.0.9", "--advertise", "192.0.2.1,192.0.2.2").
		Fails(w, 2, "one of IPv4 and one of IPv6")
}

func (w *edge) expiringCertificate() {
	const code = "ingress-certificate-expiring"
	w.awaitProblem(w.east, code, "")
	end := time.Now().Add(72 * time.Hour)
	w.install(w.central, w.ca.IssueUntil(end, "www", host))
	for _, r := range w.regions() {
		w.awaitProblem(r, code, "shop/www.app-example.com of the Envoy at "+w.central.gateway.Address()+" in region eu-central")
	}

	// The manual's alert selects this certificate, and neither the gateway's own nor that of its CA.
	manual, err := os.ReadFile("../../docs/ingress/set-up.md")
	w.Must(err)
	selector := regexp.MustCompile(`\{__name__=~"(.*)"\}`).FindSubmatch(manual)
	page, err := w.central.client.Get(w.central.gateway.URL(ingress.StatusPort) + "/stats/prometheus")(context.Background())
	w.Must(err)
	series := regexp.MustCompile(`(?m)^`+string(selector[1])+`\{.*\} (\d+)$`).FindAllStringSubmatch(page, -1)
	if len(series) != 1 || series[0][1] != fmt.Sprint(end.Unix()) {
		w.Errorf("expected one series with the value %d, found %q", end.Unix(), series)
	}

	w.install(w.central, w.validCertificate())
	w.awaitProblem(w.east, code, "")
}

func (w *edge) gatewayAddresses() {
	const code = "public-address-shared"
	balancers := map[*edgeRegion]string{}
	var listed []string
	for _, r := range w.regions() {
		balancers[r], _ = w.forward(r)
		listed = append(listed, "{value: "+balancers[r]+"}")
	}
	w.Apply(fmt.Sprintf(httpsGateway, strings.Join(listed, ", ")))
	defer w.Apply(fmt.Sprintf(httpsGateway, ""))
	answers := func(want int, without string) func() error {
		return func() error {
			for _, server := range w.Replicas("") {
				found, err := fleet.LookupFrom(w.west.client, publicAddress(server), host+".")
				if err != nil || len(found) != want || slices.Contains(found, without) {
					return fmt.Errorf("%s answers %v, %v", server, found, err)
				}
			}
			return nil
		}
	}
	w.Await("all addresses", answers(3, ""))
	w.west.envoy.Kill()
	w.Until(settleWithin, "the load balancer without Envoys to leave", answers(2, balancers[w.west]))
	w.awaitProblem(w.east, code, balancers[w.east])

	for _, r := range w.regions() {
		w.startEnvoy(r, "--advertise", balancers[r])
		r.public = balancers[r]
	}
	w.awaitAll("each client to get the load balancer of its region", w.west, w.central, w.east)
	w.awaitProblem(w.east, code, "")
}

// reboot runs the commands of the shipped units as systemd would, with their directories inside the world's.
func (w *edge) reboot() {
	r := w.west
	r.envoy.Kill()
	run, etc := w.Path("run"), w.Path("etc")
	w.Must(os.Mkdir(etc, 0o700))
	paths := strings.NewReplacer(
		"/usr/local/bin/federator", w.Binary(),
		"/usr/bin/env envoy", envoy.Program(w),
		"/run/federator-ingress", run,
		"/var/lib/federator-ingress", w.Path("state"),
		"/etc/federator", etc,
		"${CREDENTIALS_DIRECTORY}", etc,
	)
	command := func(unit, key string) string {
		text, err := os.ReadFile("../../deploy/systemd/" + unit)
		w.Must(err)
		return paths.Replace(string(regexp.MustCompile(`(?m)^` + key + `=-?(.*)$`).FindSubmatch(text)[1]))
	}
	launch := func(name, line string) *world.Process {
		return r.gateway.Launch(name, r.gateway.Command("sh", "-c", line))
	}
	token := w.Admin(r.name, "svid", "token", "create", "shop/web-gateway")
	bootstrap := w.Admin(r.name, "ingress", "bootstrap", "shop/web", "--ip", r.gateway.Address(),
		"--svid", run, "--certificates", r.certificates)
	w.Must(os.WriteFile(filepath.Join(etc, "token"), []byte(token), 0o600))
	w.Must(os.WriteFile(filepath.Join(etc, "ingress.yaml"), []byte(bootstrap), 0o600))

	const unit = "federator-ingress.service"
	for range 2 {
		r.gateway.PowerOff()
		w.Must(os.RemoveAll(run))
		w.Must(os.Mkdir(run, 0o700))
		r.gateway.PowerOn()
		launch("svid", "exec "+command("federator-ingress-svid.service", "ExecStart"))
		r.envoy = launch("envoy", command(unit, "ExecStartPre")+" && exec "+command(unit, "ExecStart"))
		r.public = r.gateway.Address()
		w.awaitReady(r)
		w.awaitAll("the gateway to serve after a boot", w.west, w.central, w.east)
	}
	launch("drain", "exec "+command(unit, "ExecStop"))
	w.awaitAll("the gateway to leave public DNS before it stops", w.central, w.central, w.east)
	w.Must(w.request(r.client, r.public))
}
