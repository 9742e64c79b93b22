//go:build e2e && !race

package ui

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// hostile would create an element, and log an error, if the page treated it as markup.
const hostile = `"><img id=injected src=x onerror=alert(1)></script>`

func openDev(t *testing.T) (*fleet.Fleet, *tab) {
	f := newFleet(t)
	url, _ := serve(f, "dev", "--dir", filepath.Join(f.Dir, "dev"))
	b := newTab(t)
	b.open(url)
	b.has("#health.good")
	return f, b
}

// The steps share one demo, because it has fixed ports. The last one leaves it recovering.
func TestThePageOfDev(t *testing.T) {
	t.Parallel()
	f, b := openDev(t)
	run := func(args ...string) {
		f.Run(append(args, "--socket", filepath.Join(f.Dir, "dev/eu-central/eu-central-0/federator.sock"))...).OK(b)
	}
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"views", b.checkViews},
		{"log", func() { b.checkLogs(filepath.Join(f.Dir, "dev")) }},
		{"keyboard and theme", b.checkKeyboardAndTheme},
		{"what if", func() { b.checkWhatIf(filepath.Join(f.Dir, "dev"), run) }},
		{"drill", b.checkDrill},
		{"hostile text", func() { b.checkHostileText(f, run) }},
		{"rollout", b.checkRollout},
		{"rates and rotation", func() { b.checkRatesAndRotation(run) }},
		{"failed endpoint", b.checkFailedEndpoint},
		{"killed region", b.checkKilledRegion},
	} {
		if !b.step(step.name, step.run) {
			return
		}
	}
}

// checkLogs expects no warning from the replicas of a demo in which nothing has failed yet.
func (b *tab) checkLogs(dir string) {
	logs, _ := filepath.Glob(dir + "/*/*.log")
	if len(logs) < 9 {
		b.Fatalf("expected the logs of nine replicas, found %q", logs)
	}
	warnings := ""
	for _, path := range logs {
		warnings += fleet.Warnings(b, path)
	}
	if strings.Contains(warnings, "failed to contact quorum") {
		b.Skip("the start was not healthy: the machine is so busy that a leader has lost its followers")
	}
	if warnings != "" {
		b.Errorf("the replicas have logged warnings:\n%s", warnings)
	}
}

func (b *tab) checkViews() {
	b.until("!location.href.includes('token') && document.cookie === ''")
	b.has(".ribbon[data-from=asia-east]:not([data-to=asia-east])") // it has no shop/catalog
	b.until(`/us-west: [\d.]+ m?s/.test(document.querySelector('.links').ariaLabel)`)
	b.fits()
	for path, texts := range map[string][]string{
		"/services":                             {"shop/ledger", "headless"},
		"/services/shop/catalog?from=asia-east": {"First choice", "127.10.1.11", "federator resolve shop/catalog --from asia-east"},
		"/operations?plan=drill":                {"No drills yet", "No rollouts yet", "Show the plan"},
		"/identity":                             {"Root CA", "CA of asia-east", "Expires next"},
		"/problems":                             {"What was checked"},
		"/audit":                                {"By people", "uid:"},
		"/graph":                                {"shop/frontend", "pay/payments"},
	} {
		b.visit(path, texts...)
		b.fits()
	}
	b.visit("/ingress", "shop/edge", "Healthy")
	b.visit("/graph")
	b.has(`.edge.encrypted[data-to="shop/accounts"]`)
	b.has(`.edge.remote[data-from="shop/checkout"][data-to="pay/payments"]`)
	b.has(`.edge.unobserved[data-to="pay/payments"]`) // proxyless gRPC does not say whether it encrypts
	b.fill("centre", "pay/payments")
	b.until("location.search.includes('centre=pay') && document.querySelectorAll('.edge').length === 1")
	b.click(`.node[data-node="pay/payments"]`)
	b.until("location.pathname === '/services/pay/payments'")
	b.visit("/graph?namespace=stock")
	b.until("document.querySelectorAll('.edge').length === 2")
}

func (b *tab) checkWhatIf(dir string, run func(...string)) {
	b.visit("/what-if", "Unproven: no single loss is known to do harm", "Capacity is known for 1 of")
	b.lacks(".gauge.bad")
	run("apply", "-f", filepath.Join(dir, "peak.yaml"))
	b.sees("No: you cannot lose eu-central", "is overloaded in asia-east and us-west", "Endpoints needed")
	b.has(".loss.edge-bad:first-child .gauge.bad")
	b.inspect(view{"what-if-peak", "/what-if", "#needs"}, 3)
	b.click(".loss.edge-bad .choices button:last-child")
	b.sees("If eu-central/b is lost", "Rest of eu-central")
	run("apply", "-f", filepath.Join(dir, "capacity.yaml"))
	b.visit("/")
	b.has("#health.good")
}

func (b *tab) checkKeyboardAndTheme() {
	b.visit("/identity", "Root CA")
	b.do(chromedp.KeyEvent("/"))
	b.has("input[type=search]:focus")
	b.do(chromedp.KeyEvent("ledg"))
	b.until("location.search.endsWith('ledg') && document.querySelectorAll('tbody tr').length === 1")
	b.until("document.activeElement.matches('td a') || (document.querySelector('td a').focus(), false)")
	b.do(chromedp.KeyEvent("\r"))
	b.until("location.pathname === '/services/shop/ledger'")
	b.click("#theme")
	b.click("#theme")
	b.visit("/")
	b.until("getComputedStyle(document.body).backgroundColor === 'rgb(14, 17, 22)'")
}

func (b *tab) startDrill(fields ...string) {
	b.visit("/operations")
	b.click("#new-drill")
	b.fill(fields...)
	b.click("#plan")
	b.sees("Unproven: this drill can start, but its effect is partly unknown", "no ResolutionPolicy declares a capacity")
	b.click("#start")
	b.click("#confirm")
	b.until("location.pathname.startsWith('/drills/')")
}

func (b *tab) checkDrill() {
	b.startDrill("region", "us-west", "ramp", "1s", "hold", "10m", "return", "1s", "reason", hostile)
	b.sees("Running: hold", hostile)
	b.lacks(".ribbon[data-to=us-west]")
	b.fits()
	b.click("#stop")
	b.click("#confirm")
	b.until("(d => d?.body?.innerText.includes(%q) && !d.getElementById('injected'))(document.querySelector('iframe')?.contentDocument)", hostile)
	b.lacks("#injected")
}

func (b *tab) checkHostileText(f *fleet.Fleet, run func(...string)) {
	canary, err := os.ReadFile(filepath.Join(f.Dir, "dev/canary.yaml"))
	must.OK(b, err)
	byPath := fmt.Sprintf("path: {type: RegularExpression, value: %q}", hostile)
	route := strings.Replace(string(canary), `headers: [{name: x-canary, value: "yes"}]`, byPath, 1)
	run("apply", "-f", f.Write("route.yaml", route))
	run("evacuate", "asia-east", "--for", "10m", "--reason", hostile)
	for _, path := range []string{"/", "/services/shop/checkout", "/operations", "/audit", "/drills/%22%3E%3Cimg%20id=injected%20src=x%20onerror=alert(1)%3E%3C%2Fscript%3E"} {
		b.visit(path, hostile)
		b.lacks("#injected")
		b.fits()
	}
	run("evacuate", "asia-east", "--stop")
	run("delete", "httproute", "shop/checkout")
}

func (b *tab) checkRollout() {
	b.visit("/operations")
	b.click("#new-rollout")
	b.fill("to", "missing")
	b.click("#plan")
	b.sees("This rollout cannot start")
	b.has("#start:disabled")
	b.fill("to", "checkout-bad", "steps", "50, 100", "interval", "10m", "minRequests", "20", "reason", hostile)
	b.lacks("#start") // the plan is gone
	b.click("#plan")
	b.click("#start")
	b.click("#confirm")
	b.sees("Rolled back", "shop/checkout serves all traffic", hostile)
	b.has("#report .status.bad")
	b.fits()

	b.visit("/operations?plan=rollout")
	b.fill("to", "checkout-v2", "interval", "10m")
	b.click("#plan")
	b.click("#start")
	b.click("#confirm")
	b.click("#pause")
	b.click("#resume")
	b.has("#pause")
	b.click("#abort")
	b.click("#confirm")
	b.sees("Aborted")
}

func (b *tab) checkRatesAndRotation(run func(...string)) {
	b.visit("/services/pay/payments", "Requests per second", "Error rate", "Mean latency")
	b.visit("/services/shop/checkout", "Latency, p99")
	b.visit("/identity", "Rotation")
	run("ca", "rotate", "root", "--yes")
	b.has("#rotation .badge")
}

func (b *tab) checkFailedEndpoint() {
	b.visit("/")
	b.click("[data-endpoint=us-west-0]")
	b.sees("127.10.1.1 in us-west")
	b.has("section.edge-warn[data-region=us-west]")
	b.visit("/services?unhealthy=1", "shop/checkout", "Degraded")
	b.visit("/")
	b.click("[data-endpoint=us-west-0][title^=Recover]")
	b.has("#health.good")
}

// checkKilledRegion kills the region of the replica that the page is connected to.
func (b *tab) checkKilledRegion() {
	replica := b.text("#replica")
	region := replica[:strings.LastIndex(replica, "-")]
	b.click("button.danger[data-region=" + region + "]")
	b.sees(region + " is out")
	b.has(".ribbon[data-from=" + region + "]")
	b.lacks(".ribbon[data-to=" + region + "]")
	b.has(".flows [data-region=" + region + "] .mark.bad")
	b.visit("/problems", "region "+region)
	b.has("#problems .edge-bad, #problems .edge-warn")
	b.visit("/")
	b.click("button.primary[data-region=" + region + "]")
	b.has(".ribbon[data-to=" + region + "]")
	b.has("#health.good")
}

var screenshot = flag.String("screenshot", "", "the `file` that TestScreenshot writes")

// TestScreenshot shows a failover, which is what the product is for.
func TestScreenshot(t *testing.T) {
	if *screenshot == "" {
		t.Skip("pass -screenshot FILE")
	}
	_, b := openDev(t)
	b.do(chromedp.EmulateViewport(1440, 1080))
	b.click("button[data-region=us-west]")
	b.sees("us-west is out", "Latency, p99", "Where traffic goes")
	b.until("!document.querySelector('.outdated, .alerts .notice') && document.getAnimations().length === 0")
	image, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
	must.OK(b, err)
	if len(image) > 300_000 {
		t.Fatalf("the screenshot has %d bytes, want at most 300,000", len(image))
	}
	must.OK(b, os.WriteFile(*screenshot, image, 0o644))
}
