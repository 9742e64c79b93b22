//go:build e2e && !race

package ui

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// servicesFile has n services with two endpoints each in the network 10.region.0.0/16.
func servicesFile(n, region int) string {
	var file strings.Builder
	file.WriteString("services:\n")
	for i := range n {
		address := fmt.Sprintf("10.%d.%d.", region, i/100)
		fmt.Fprintf(&file, "  - {name: team-%02d/app-%05d, ports: [{name: http, port: 80}], endpoints: [{address: %s%d}, {address: %s%d}]}\n", i/100, i, address, 1+i%100, address, 101+i%100)
	}
	return file.String()
}

func TestThePageOfOneAgent(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	f.Serve("solo", "services: []\n")
	agent := f.Init("solo")
	url, stop := serve(f, "ui", "--socket", agent.Sock)
	b := newTab(t)

	t.Log("an empty federation")
	b.open(url)
	b.sees("no services yet", "federator export SERVICE -n NAMESPACE", "One region", "Read-only")
	b.lacks(".demo")
	b.visit("/services", "No cluster exports a service yet")
	b.visit("/services/shop/cart", "No cluster exports this service")
	b.visit("/graph", "No client reports requests yet")
	b.visit("/rollouts/none", "does not know this rollout")
	b.visit("/identity", "CA of solo")
	b.visit("/problems")
	b.until("[...document.querySelectorAll('#problems code')].some(c => c.innerText === 'federator token create')")

	t.Log("a graph with a cycle, each kind of encryption, and a hostile caller")
	b.checkUnusualGraph()

	t.Log("services appear without a reload, in pages")
	b.visit("/services", "No cluster exports a service yet")
	f.Serve("solo", servicesFile(120, 1))
	b.sees("1 to 50 of 120")
	b.click(".pager button:last-child")
	b.sees("51 to 100 of 120", "app-00050")

	t.Log("the agent sorts all services, not only those of the page")
	b.click("th:first-child .sort")
	b.sees("1 to 50 of 120")
	b.click("th:first-child[aria-sort=ascending] .sort")
	b.until("document.querySelector('td a').innerText === 'team-01/app-00119'")

	t.Log("health that is missing")
	b.checkMissingHealthIsNeverGreen()

	t.Log("a read-only page plans a drill, but cannot start it")
	b.visit("/operations?plan=drill")
	b.click("#plan")
	b.sees("Failed: this drill is unsafe", "--allow-changes")
	b.click("[name=force]")
	b.sees("--force")
	b.has("#start:disabled")

	t.Log("an effect is in the card of its cause")
	b.checkEffects()

	t.Log("a lost agent is one banner, however many streams the view has")
	b.visit("/services/team-00/app-00000", "Endpoints")
	agent.Kill()
	b.sees("The agent does not answer. The data below is from", "Not live")
	b.has(".view[inert]")
	b.until("document.querySelectorAll('.notice').length === 1 && !/grpc: |rpc error|transport: |desc =/i.test(document.body.innerText)")
	agent.Start()
	b.lacks(".view[inert]")

	t.Log("a hidden tab closes its stream, and says so until it has new data")
	b.until("(Object.defineProperty(document, 'hidden', {value: true, configurable: true}), document.dispatchEvent(new Event('visibilitychange')))")
	b.has(".view[inert]")
	b.until("(delete document.hidden, document.dispatchEvent(new Event('visibilitychange')))")
	b.lacks(".view[inert]")
	b.checkResumingAwaitsEveryTopic()
	if logged := b.takeConsole(); len(logged) > 0 {
		t.Errorf("the console shows %q", logged)
	}

	t.Log("a view that cannot be drawn does not freeze the page")
	b.visit("/operations", "No drills yet")
	b.until("(import('/static/views/operations.js').then(view => view.default.render = () => null.field), true)")
	b.sees("This view cannot be shown")

	t.Log("a stopped command")
	stop()
	b.sees("The connection is lost")
	b.do(chromedp.Navigate("about:blank"))
	b.takeConsole() // the browser logs each connection that fails

	t.Log("a viewer's page over mTLS stays read-only despite the flag, and needs its own token")
	identity := filepath.Join(f.Dir, "viewer")
	agent.Ready()
	agent.CLI("operator", "create", "vera", "--role", "viewer", "--out", identity).OK(t)
	url, _ = serve(f, "ui", "--allow-changes", "--address", agent.Peer, "--identity", identity)
	withoutToken, _, _ := strings.Cut(url, "#")
	b.do(chromedp.Navigate(withoutToken))
	b.sees("This page needs its token")
	b.open(url)
	b.sees("Read-only")
	b.visit("/operations?plan=drill")
	b.click("#plan")
	b.sees("Your role can only view")
	b.until("(import('/static/connection.js').then(c => c.call('stop-drill', {})).catch(e => window.refusal = e.message), true)")
	b.until("/role/.test(window.refusal)")
	b.visit("/evacuations?plan=evacuation")
	b.fill("region", "solo")
	b.click("#plan")
	b.has("#start:disabled")
	b.until("(import('/static/connection.js').then(c => c.call('start-evacuation', {})).catch(e => window.refusal = e.message), true)")
	b.until("/role/.test(window.refusal)")
}

func TestThePageOfAReplicaWithoutALeaderShowsNothingAsGood(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	f.Serve("solo", servicesFile(1, 1))
	f.Grow(3, "solo")
	f.Voters("solo")
	replicas := f.Replicas("solo")
	url, _ := serve(f, "ui", "--socket", replicas[0].Sock)
	b := newTab(t)
	b.open(url)
	b.visit("/services")
	b.has("td .status.good")
	replicas[1].Kill()
	replicas[2].Kill()
	b.sees("This data may be incomplete or out of date")
	b.lacks(".good")
}

func TestAnUnsafeDrillStartsOnlyByForce(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	f.Serve("solo", servicesFile(1, 1))
	url, _ := serve(f, "ui", "--allow-changes", "--socket", f.Init("solo").Sock)
	b := newTab(t)
	b.open(url)
	b.sees("The federation is")
	b.visit("/operations?plan=drill")
	b.fill("ramp", "1s", "hold", "1s", "return", "1s")
	b.click("#plan")
	b.sees("Failed: this drill is unsafe")
	b.has("#start:disabled")
	b.click("[name=force]")
	b.click("#start")
	b.sees("the safety rules will not stop the drill")
	b.click("#confirm")
	b.until("document.querySelector('iframe')?.contentDocument?.body?.innerText.includes('solo')") // it has ended by itself
}

// checkResumingAwaitsEveryTopic uses a second connection, one of whose topics is never sent again.
func (b *tab) checkResumingAwaitsEveryTopic() {
	b.until(`(import('/static/connection.js').then(({Connection}) => {
		window.second = new Connection(() => {});
		second.watch({overview: {}});
		second.topics.slow = {data: {}};
		document.dispatchEvent(new Event('visibilitychange'));
	}), true)`)
	b.until("window.second?.updated && second.resuming")
	b.until("(delete second.topics.slow, !second.resuming)")
}

// checkEffects draws a cause with its effect, and an effect whose cause is not in the list.
func (b *tab) checkEffects() {
	b.until(`Promise.all([import('/static/views/problems.js'), import('/static/dom.js')]).then(([view, dom]) => {
		const problem = (subject, code, causedBy) => ({
			commands: [], problem: {severity: 'error', code, subject, causedBy, found: 'x', action: 'y', services: [], replicas: []},
		});
		const problems = [problem('db', 'down', ''), problem('cart', 'failing', 'db (down)'), problem('pay', 'failing', 'bank (down)')];
		const page = {connection: {session: {problemTitles: {down: 'It is down'}}}};
		const root = document.body.appendChild(Object.assign(document.createElement('div'), {id: 'cascade'}));
		dom.render(root, [view.problemCards(page, problems)]);
		return true;
	})`)
	b.until(`[...document.querySelectorAll('#cascade h2')].map(title => title.innerText).join() === 'It is down,failing'`)
	b.until(`document.querySelector('#cascade .card:first-child .effects').innerText.includes('Cart')`)
}

// checkUnusualGraph draws reports that the demo's clients do not send.
func (b *tab) checkUnusualGraph() {
	b.until(`Promise.all([import('/static/views/graph.js'), import('/static/dom.js')]).then(([graph, dom]) => {
		const id = name => 'spiffe://test/ns/n/sa/' + name;
		const encryption = {
			b: {encryptedPercent: 100},
			c: {encryptedPercent: 99, plaintextPercent: 1},
			a: {encryptedPercent: 80, unknownPercent: 20},
		};
		const rows = [[id('a'), 'b'], [id('b'), 'c'], [id('c'), 'a'], [id('c'), 'c'], [%q, 'a']].map(([caller, name]) => ({
			key: {caller, service: 'n/' + name},
			requestsPerSecond: 10, errorsPerSecond: name === 'b' ? 1 : 0, errorPercent: name === 'b' ? 10 : 0, encryption: encryption[name],
		}));
		const topics = {top: {data: {rows, gaps: [], dropped: []}}, health: {data: {services: {'n/b': {health: {level: 'degraded'}}}}}};
		const root = document.body.appendChild(Object.assign(document.createElement('div'), {id: 'drawn'}));
		dom.render(root, graph.default.render({topics, query: {}, overview: {status: {trustDomain: 'test', self: {}}}}).flat());
	})`, hostile)
	b.sees(hostile, "1% plaintext", "80% encrypted, the rest unknown")
	b.until("document.querySelectorAll('#drawn .edge').length === 4 && !drawn.innerHTML.includes('NaN')")
	b.has(`#drawn .edge.failing.encrypted[data-to="n/b"]`)
	b.has(`#drawn .edge.plaintext[data-to="n/c"]`)
	b.has(`#drawn .edge.unobserved[data-to="n/a"]`)
	b.has(`#drawn .node.edge-unknown[href="/services/n/c"]`)
	b.lacks("#injected, #drawn .good")
}

// checkMissingHealthIsNeverGreen removes all health from the page's streams.
func (b *tab) checkMissingHealthIsNeverGreen() {
	b.visit("/identity", "CA of solo")
	b.evaluate(`{
		const parse = JSON.parse;
		const maps = ['regionHealth', 'clusterHealth', 'servicesByLevel', 'problemsBySeverity'];
		JSON.parse = text => parse(text, (name, value) => {
			if (name === 'health' && typeof value === 'object') return undefined;
			return maps.includes(name) ? {} : value;
		});
		''
	}`)
	b.click("nav a[href='/']")
	b.sees("The health of the federation is unknown")
	b.lacks(".good")
	b.click("nav a[href='/services']")
	b.has("td .status.unknown")
	b.lacks(".good")
}
