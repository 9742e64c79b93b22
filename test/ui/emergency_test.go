//go:build e2e && !race

package ui

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/federator/federator/telemetry/arrivals"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// Two regions have a registered server of shop/checkout each, and one caller keeps its connection to west.
func TestThePageEvacuatesARegion(t *testing.T) {
	t.Parallel()
	s := &fixture{Fleet: newFleet(t)}
	s.Grow(1, "west", "east")
	s.home = s.Replicas("east")[0]
	west := s.register("west")
	east := s.register("east")
	url, _ := serve(s.Fleet, "ui", "--allow-changes", "--socket", s.home.Sock)
	b := newTab(t)
	b.open(url)
	b.visit("/services/shop/checkout", "2 of 2 endpoints healthy")
	evacuate := func(fields ...string) {
		b.fill(fields...)
		b.click("#plan")
		b.click("#start")
		b.click("#confirm")
		b.lacks("form")
	}

	t.Log("even an idle region is not safe while resolvers may have its addresses")
	b.visit("/")
	b.click("[data-region=west] .evacuate")
	b.fill("service", "shop/chekout")
	b.click("#plan")
	b.sees("The request failed", "shop/chekout")
	began := time.Now()
	evacuate("service", "", "duration", "1h30m", "reason", "power work")
	b.sees("west is evacuated for another 1 h", "It is safe to begin")
	if took := time.Since(began); took < arrivals.Settle {
		t.Errorf("it was called safe after %s", took)
	}
	must.OK(t, s.home.Answers(fleet.ServiceName("shop/checkout"), east))
	b.inspect(view{"evacuation-safe", "/evacuations", ".evacuation .notice.good"}, 3)

	t.Log("a tab that is not live calls nothing safe")
	const notify = "document.dispatchEvent(new Event('visibilitychange')); ''"
	b.evaluate("Object.defineProperty(document, 'hidden', {value: true, configurable: true}); " + notify)
	b.has(".outdated .evacuation .notice.unknown")
	b.evaluate("delete document.hidden; " + notify)

	t.Log("a caller is named")
	var calling sync.WaitGroup
	t.Cleanup(calling.Wait)
	ctx, hangUp := context.WithCancel(t.Context())
	defer hangUp()
	calling.Go(func() { callOnOneConnection(ctx, "http://"+west+":8080") })
	b.sees("Do not begin", "still calls shop/checkout at "+west)
	b.lacks(".notice.good")
	b.inspect(view{"evacuation-called", "/evacuations", ".evacuation li"}, 3)
	hangUp()

	t.Log("the plan warns before it weakens the evacuation of a colleague, and before it leaves a service nowhere to go")
	b.click(".evacuation .evacuate")
	b.until("/^(8[5-9]|90)m$/.test(document.querySelector('[name=duration]')?.value)") // a change does not shorten it
	b.fill("duration", "1m", "reason", "a short test")
	b.click("#plan")
	b.sees("This weakens or shortens another evacuation", `with the reason "power work"`)
	b.fill("region", "east")
	b.click("#plan")
	b.sees("Evacuate anyway")
	b.inspect(view{"evacuation-plan", "/evacuations?plan=evacuation", ".plan .notice.bad"}, 3)
	b.click("#start")
	b.until("document.querySelector('dialog').innerText.includes('Warning for')")
	b.click("dialog button")

	t.Log("it ends")
	b.visit("/", "See who still calls, or end it")
	b.click(".notice a[href='/evacuations']")
	b.click(".evacuation .danger")
	b.click("#confirm")
	b.sees("Nothing is evacuated")
	b.visit("/")
	b.has("[data-from=west][data-to=west]")

	t.Log("the advice for a kept connection names the page's button, and no flag")
	calling.Go(func() { callOnOneConnection(t.Context(), "http://"+west+":8080") })
	b.click("[data-region=west] .evacuate")
	evacuate("duration", "10m")
	b.sees(`To move kept connections, choose "Change or extend…"`)
}

// Each of three regions has one server of shop/cart and one of shop/db, which takes writes only in west.
func TestThePageShowsAPrimaryAndARegionsLoss(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	servers := map[string][]*fleet.Endpoint{}
	for _, region := range []string{"west", "east", "asia"} {
		both := f.Endpoints(2)
		servers[region] = both
		f.Serve(region, fleet.ServicesFile("shop/cart", both[0])+fleet.ServicesFile("shop/db", both[1])[len("services:\n"):])
	}
	servers["east"][1].Fail()
	servers["asia"][1].Fail()
	f.Grow(1, "west", "east", "asia")
	agent, lost := f.Replicas("west")[0], f.Replicas("asia")[0]
	url, _ := serve(f, "ui", "--allow-changes", "--socket", agent.Sock)
	b := newTab(t)
	b.open(url)
	b.visit("/services/shop/db", "1 of 3 endpoints")
	const policy = "apiVersion: federator.dev/v1alpha1\nkind: ResolutionPolicy\nmetadata: {name: db, namespace: shop}\n" +
		"spec: {service: db, singleWriter: true}"
	f.Pipe(policy, "apply", "-f", "-", "--socket", agent.Sock).OK(t)

	b.step("a standby is no outage", func() {
		b.visit("/services/shop/db", "The primary is west", "takes no writes")
		b.lacks("h1 .warn, h1 .bad, #endpoints .bad, #reasons")
		b.inspect(view{"primary", "/services/shop/db", "#primary"}, 3)
		b.visit("/services", "The primary is west")
		b.visit("/", "of 4")
		b.lacks(".cluster .warn, .cluster .bad")
		b.inspect(view{"overview-standbys", "/", ".evacuate"}, 3)
	})
	b.step("the chart of a drill has only its service", func() {
		agent.CLI("drill", "start", "--id", "cart", "--evacuate", "west", "--service", "shop/cart", "--ramp", "0s", "--hold", "10m").OK(b)
		b.visit("/drills/cart", "Running: hold")
		b.until("document.querySelector('.ribbon') && !document.querySelector('.ribbon[data-to=west]')")
	})
	agent.CLI("drill", "stop", "cart").OK(t)

	lose := func() {
		lost.Kill()
		for _, server := range servers["asia"] {
			server.Kill()
		}
	}
	restore := func() {
		for _, server := range servers["asia"] {
			must.OK(b, server.Revive())
		}
		lost.Start()
	}
	awaitReach := func(want string) {
		f.Until(patience, "asia to be "+want, func() error {
			if region, err := agent.RegionStatus("asia"); region.GetReach() != want {
				return fmt.Errorf("it is %q (%v)", region.GetReach(), err)
			}
			return nil
		})
	}
	b.step("the history has a loss that no page has watched", func() {
		b.do(chromedp.Navigate("about:blank"))
		lose()
		awaitReach("out")
		time.Sleep(3 * time.Second) // this is the length of the outage
		restore()
		awaitReach("reachable")
		b.visit("/problems")
		b.until(`/Cleared\s+Region is down · region asia/.test(document.querySelector('#history')?.innerText)`)
	})
	b.step("a lost region has advice at once, and returns", func() {
		b.visit("/problems", "History of problems")
		b.evaluate(`new MutationObserver(() => {
			const card = [...document.querySelectorAll('#problems .card')].find(c => c.querySelector('h2')?.innerText === 'Region is down');
			window.advice ??= card?.querySelector('.finding dd:last-child').innerText;
		}).observe(document.body, {subtree: true, childList: true, characterData: true}); ''`)
		lose()
		b.until("window.advice !== undefined")
		if b.evaluate("window.advice") == "" {
			b.Error("the problem appeared without advice")
		}
		b.visit("/", "asia is out")
		b.lacks(".ribbon[data-to=asia]")
		restore()
		b.sees("3 of 3 regions are reachable")
		b.has(".ribbon[data-to=asia]")
	})
}

func TestThePageShowsARolloutThatFinishes(t *testing.T) {
	t.Parallel()
	s := &fixture{Fleet: newFleet(t)}
	file := "services:\n"
	for _, name := range []string{"checkout", "checkout-v2"} {
		address := s.Address()
		s.listen(address)
		file += fmt.Sprintf("  - {name: shop/%s, ports: [{name: http, port: 8080, appProtocol: http}], endpoints: [{address: %s}]}\n",
			name, address)
	}
	s.Serve("solo", file)
	s.home = s.Init("solo")
	var calling sync.WaitGroup
	t.Cleanup(calling.Wait)
	frontend := s.Address() + ":15001"
	s.envoy("shop/frontend", "xds", "bootstrap", "--envoy", "--listen", frontend)
	calling.Go(func() { keepCalling(t.Context(), "http://"+frontend, "checkout.shop", 20*time.Millisecond) })
	url, _ := serve(s.Fleet, "ui", "--allow-changes", "--socket", s.home.Sock)
	b := newTab(t)
	b.open(url)
	b.visit("/services/shop/checkout", "Latency, p99")

	b.visit("/operations?plan=rollout")
	b.fill("service", "shop/checkout", "to", "checkout-v2", "steps", "50, 100", "interval", "10s", "minRequests", "20")
	b.click("#plan")
	b.click("#start")
	b.click("#confirm")
	b.until("location.pathname.startsWith('/rollouts/')")
	path := b.evaluate("location.pathname")
	b.step("the overview has the notes of status", func() {
		b.visit("/")
		b.until("document.querySelector('#notes').innerText.includes('The rollout of shop/checkout')")
	})
	b.visit(path, "Every region switched to checkout-v2")
	b.until(`/Previous version\s+shop\/checkout\s+New version\s+shop\/checkout-v2/.test(document.body.innerText)`)
	b.inspect(view{"rollout-finished", path, "h1 .good"}, 2)
}
