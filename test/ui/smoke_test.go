//go:build e2e && !race

package ui

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/federator/federator/test/support/fleet"
)

// secret is the value of headers in routes. It must never reach the browser.
const secret = "s3cret-value"

// routeTo returns a route of shop/checkout that matches and sets a secret.
func routeTo(backend string) string {
	return fmt.Sprintf(`apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{group: "", kind: Service, name: checkout}]
  rules:
    - matches: [{headers: [{name: x-preview, value: %[2]s}]}]
      filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: authorization, value: Bearer %[2]s}]}}]
      backendRefs: [{name: %[1]s, port: 8080}]
    - backendRefs: [{name: checkout, port: 8080}]
`, backend, secret)
}

// TestSmoke visits every view.
func TestSmoke(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	endpoints := f.Endpoints(2)
	services := fleet.ServicesFile("shop/checkout", endpoints...)
	for _, name := range []string{"shop/catalog", "shop/catalog-v2"} {
		services += strings.TrimPrefix(fleet.ServicesFile(name, endpoints...), "services:\n")
	}
	f.Serve("solo", services)
	f.Grow(3, "solo") // fewer replicas are a warning
	agent := f.Replicas("solo")[0]
	url, _ := serve(f, "ui", "--socket", agent.Sock)
	b := newTab(t)
	b.open(url)
	b.has("#health.good")
	b.recordWhatArrives()

	agent.CLI("apply", "-f", f.Write("route.yaml", routeTo("chekout"))).OK(t)
	b.has("#health.bad")
	b.sees("chekout")

	b.checkThePageOfAFailingService()

	agent.CLI("drill", "start", "--evacuate", "solo", "--ramp", "0s", "--hold", "3s", "--return", "0s", "--objective", "1s", "--force").OK(t)
	agent.CLI("rollout", "start", "shop/catalog", "--to", "catalog-v2").OK(t)
	b.checkAccessibility()
	for _, view := range []struct{ link, selector string }{
		{"/problems", "#problems .edge-bad"},
		{"/services", "tbody tr:first-child .status.bad"},
		{"/services/shop/checkout", "#routes .status.bad"},
		{"/graph", ".empty .command"},
		{"/ingress", ".empty .command"},
		{"/external", ".empty .command"},
		{"/sidecars", "#plaintext"},
		{"/maintenance", ".empty .command"},
		{"/what-if", ".loss .badge"},
		{"/identity", ".tree"},
		{"/audit", "#by-people tbody"},
		{"/operations", "a[href^='/drills/']"},
		{"/rollouts/", ".steps"},
		{"/operations", "a[href^='/drills/']"},
		{"/drills/", "iframe"},
	} {
		b.click(fmt.Sprintf("a[href^=%q]", view.link))
		b.until("location.pathname.startsWith(%q) && !document.querySelector('.loading')", view.link)
		b.has(view.selector)
		b.checkAccessibility()
	}

	b.checkTheReportDecidesTheDrillsState()
	if arrived := b.evaluate("arrived"); strings.Contains(arrived, secret) || !strings.Contains(arrived, "header authorization") {
		t.Errorf("expected the name of the route's header and not its value, found:\n%s", arrived)
	}
	b.checkAccessibilityOfReport()
	b.until("document.body.appendChild(document.createElement('button'))")
	if b.axeViolations() == "" {
		t.Error("axe accepts a button without a name")
	}
	b.do(chromedp.Navigate("about:blank"))
}

// checkThePageOfAFailingService expects shop/checkout with a route to a missing backend, and without traffic or access policies.
func (b *tab) checkThePageOfAFailingService() {
	b.Helper()
	b.click("nav a[href='/services']")
	b.click("a[href='/services/shop/checkout']")
	b.until("document.querySelector('#reasons.bad strong')?.innerText === 'Route has no usable backend.'")
	b.until("document.querySelectorAll('.notice').length === 1")
	b.until("document.querySelector('.card h2').innerText === 'Endpoints'")
	b.lacks(".card .empty, #callers, #arrivals, #access, #saturation")
	b.click("#reasons a[href='/problems']")
	b.until("document.querySelector('#problems h2')?.innerText === 'Route has no usable backend'")
	b.click("nav a[href='/']")
	b.has("#health.bad")
}

// recordWhatArrives collects the text of the page's streams, from the next one on, in the variable arrived.
func (b *tab) recordWhatArrives() {
	b.evaluate(`{
		const parse = JSON.parse;
		JSON.parse = text => {
			window.arrived += text;
			return parse(text);
		};
		window.arrived = '';
	}`)
}

// checkTheReportDecidesTheDrillsState expects the page of a drill that had no lookups.
func (b *tab) checkTheReportDecidesTheDrillsState() {
	b.Helper()
	const report = "document.querySelector('iframe').contentDocument"
	b.until("%s.querySelector('#verdict.unproven')", report)
	b.until("document.querySelector('h1 .badge.warn').innerText === 'Unproven'")
	b.lacks(".view .good")
	for theme, background := range map[string]string{"light": "rgb(246, 246, 243)", "dark": "rgb(17, 19, 23)"} {
		b.setTheme(theme)
		b.until("getComputedStyle(%s.body).backgroundColor === %q", report, background)
	}
}
