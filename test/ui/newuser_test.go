//go:build e2e && !race

package ui

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/federator/federator/test/support/fleet"
)

// Three regions share the traffic of shop/cart as 1 to 1 to 4, which is 17 %, 17 % and 67 % if each share is rounded by itself.
func TestTheJobsOfANewUser(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	for _, region := range []string{"asia", "east", "west"} {
		f.Serve(region, fleet.ServicesFile("shop/cart", f.Endpoints(1)...))
	}
	f.Grow(1, "west", "east", "asia")
	agent := f.Replicas("west")[0]
	url, stop := serve(f, "ui", "--allow-changes", "--socket", agent.Sock)
	b := newTab(t)
	b.open(url)
	for _, job := range []struct {
		name string
		run  func()
	}{
		{"a service without a policy or lookups says so", func() {
			b.visit("/services/shop/cart", "3 of 3 endpoints healthy", "No route or policy applies", "No lookups")
		}},
		{"shares add up", func() { b.checkSharesAddUp(f, agent) }},
		{"no band crosses a label on a phone", b.checkFlowsOnAPhone},
		{"a form forgives spaces, and names a wrong duration", b.checkFormInput},
		{"a reload keeps a form", b.checkReload},
		{"a mistyped service is not called unsafe", b.checkMistypedService},
		{"a large number is refused in its field", b.checkLargeNumbers},
		{"priorities count as in resolve", func() {
			b.visit("/services/shop/cart")
			b.until("document.querySelector('.rank').innerText === '0'")
		}},
		{"Back returns to the values and the position", b.checkBack},
		{"Back closes a dialog", b.checkBackClosesADialog},
		{"a report shows its verdicts on a phone", func() { b.checkReportOnAPhone(agent) }},
		{"a report's charts say that they scroll", b.checkChartsOnAPhone},
		{"a report that fails to load says so", b.checkFailedReport},
		{"without a connection, no view claims anything", func() { b.checkViewsWithoutAConnection(agent.Kill, stop) }},
	} {
		b.step(job.name, func() {
			b.evaluate("sessionStorage.clear(); ''")
			b.do(chromedp.EmulateViewport(1440, 900))
			job.run()
		})
	}
}

func (b *tab) checkSharesAddUp(f *fleet.Fleet, agent *fleet.Replica) {
	const policy = "apiVersion: federator.dev/v1alpha1\nkind: ResolutionPolicy\nmetadata: {name: cart, namespace: shop}\n" +
		"spec: {weights: [{place: asia, weight: 1}, {place: east, weight: 1}, {place: west, weight: 4}]}"
	f.Pipe(policy, "apply", "-f", "-", "--socket", agent.Sock).OK(b)
	expect := func(total int, selector string) {
		b.Helper()
		b.until("[...document.querySelectorAll(%q)].some(e => /6[67]%%/.test(e.textContent))", selector)
		shown := b.evaluate("[...document.querySelectorAll(" + strconv.Quote(selector) + ")].map(e => e.textContent).join(' ')")
		for _, share := range regexp.MustCompile(`(\d+)%`).FindAllStringSubmatch(shown, -1) {
			n, _ := strconv.Atoi(share[1])
			total -= n
		}
		if total != 0 {
			b.Errorf("%s shows %s", selector, shown)
		}
	}
	b.visit("/services/shop/cart")
	expect(100, "#resolution .locality strong")
	expect(300, ".flows text.share")
	expect(100, ".flows [data-region] > g:last-child .detail")
	b.visit("/operations?plan=drill")
	b.fill("region", "asia")
	b.click("#plan")
	expect(100, ".plan td:nth-child(2)")
}

func (b *tab) checkFlowsOnAPhone() {
	b.do(chromedp.EmulateViewport(375, 800))
	b.visit("/services/shop/cart")
	b.has("[data-from=west][data-to=asia]")
	crossed := b.evaluate(`[...document.querySelectorAll('.flows [data-region] text')].filter(label => {
		const {x, y, width, height} = label.getBBox();
		const points = [0, 0.25, 0.5, 0.75, 1].map(part => new DOMPoint(x + part * width, y + height / 2));
		return [...document.querySelectorAll('.ribbon')].some(band => points.some(point => band.isPointInFill(point)));
	}).map(label => label.textContent).join()`)
	if crossed != "" {
		b.Errorf("bands cross the labels %s", crossed)
	}
	b.inspect(view{"flows", "/services/shop/cart", "[data-from=west][data-to=asia]"}, 3)
}

// typeInto uses the keyboard, so that the browser sends the events of a real user.
func (b *tab) typeInto(field, keys string) {
	b.Helper()
	b.until("(e => e && (e.focus(), e.select(), document.activeElement === e))(document.querySelector('[name=%s]'))", field)
	b.do(chromedp.KeyEvent(keys))
}

func (b *tab) checkFormInput() {
	b.visit("/operations?plan=drill")
	b.typeInto("service", "shop/cart ")
	b.typeInto("hold", "1m \r")
	b.sees("--service shop/cart --ramp 2m --hold 1m --return")

	b.fill("kind", "fault")
	for _, field := range []string{"delay", "hold"} {
		b.typeInto(field, "1.2.3s\r")
		b.until("document.activeElement.matches('[name=%s]:invalid[title^=\"A duration\"]') && !document.querySelector('.notice.bad')", field)
		b.typeInto(field, "1.5s")
	}
}

func (b *tab) checkReload() {
	b.visit("/operations?plan=drill")
	b.fill("region", "asia", "service", "shop/cart")
	b.visit("/operations?plan=drill")
	b.until("document.querySelector('[name=region]').value === 'asia' && document.querySelector('[name=service]').value === 'shop/cart'")
}

func (b *tab) checkMistypedService() {
	b.visit("/operations?plan=drill")
	b.fill("service", "shop/crat")
	b.click("#plan")
	b.sees("there is no such service")
	b.until("!/unsafe|Start anyway/.test(document.body.innerText)")
}

func (b *tab) checkLargeNumbers() {
	for _, c := range []struct{ form, field, value string }{
		{"rollout", "minRequests", "99999999999"},
		{"rollout", "steps", "99999999999"},
		{"drill", "hold", "999999h999999h999999h"},
		{"drill", "abort", "99999999999"},
	} {
		b.visit("/operations?plan=" + c.form)
		if c.form == "drill" {
			b.fill("kind", "fault")
		}
		b.fill(c.field, c.value)
		b.has("[name=" + c.field + "]:invalid")
	}
}

func (b *tab) checkChartsOnAPhone() {
	b.do(chromedp.EmulateViewport(375, 800))
	b.visit("/drills/short")
	b.until(`(plot => plot.scrollWidth <= plot.clientWidth || getComputedStyle(plot, '::before').content.includes('Scroll'))(
		document.querySelector('iframe').contentDocument.querySelector('.plot'))`)
}

func (b *tab) checkFailedReport() {
	b.visit("/drills/short")
	b.until("document.querySelector('iframe').contentDocument.getElementById('verdict') && !document.querySelector('h1 .busy')")
	b.evaluate("document.querySelector('iframe').src = '/reports/short'; ''") // without its key
	b.sees("The report could not be loaded")
	b.click("#retry")
	b.until("document.querySelector('iframe').contentDocument.getElementById('verdict')")
	b.takeConsole() // the browser logs the request that failed
}

func (b *tab) checkBack() {
	b.visit("/operations?plan=drill")
	b.typeInto("reason", "monthly drill")
	b.click("nav a[href='/identity']")
	b.sees("Root CA")
	b.evaluate("history.back(); ''")
	b.until("document.querySelector('[name=reason]')?.value === 'monthly drill'")

	b.visit("/services/shop/cart", "Why they are sent there")
	b.until("(scrollTo(0, 300), scrollY === 300)")
	b.click("nav a[href='/maintenance']")
	b.until("document.querySelector('.empty .command') && scrollY === 0")
	b.evaluate("history.back(); ''")
	b.until("document.querySelector('#resolution') && scrollY === 300")
}

func (b *tab) checkBackClosesADialog() {
	b.visit("/identity", "Root CA")
	b.click("nav a[href='/operations']")
	b.click("#new-drill")
	b.click("#plan")
	b.click("#start")
	b.has("dialog[open]")
	b.evaluate("history.go(-2); ''")
	b.sees("Root CA")
	b.lacks("dialog")
}

func (b *tab) checkReportOnAPhone(agent *fleet.Replica) {
	agent.CLI("drill", "start", "--id", "short", "--evacuate", "east", "--ramp", "0s", "--hold", "2s", "--return", "0s", "--objective", "1s").OK(b)
	b.do(chromedp.EmulateViewport(375, 800))
	b.visit("/drills/short")
	b.until(`(report => report?.querySelector('.pill') && [...report.querySelectorAll('td')].every(cell =>
		cell.getBoundingClientRect().right <= report.documentElement.clientWidth))(document.querySelector('iframe')?.contentDocument)`)
	b.inspect(view{"report", "/drills/short", "iframe"}, 3)
}

// checkViewsWithoutAConnection opens other views after each of the losses.
func (b *tab) checkViewsWithoutAConnection(losses ...func()) {
	b.visit("/identity", "Root CA")
	for _, lose := range losses {
		lose()
		b.sees("Not live")
		b.until("getComputedStyle(document.querySelector('.outdated')).opacity === '1'") // old data must stay readable
		for _, path := range []string{"/", "/services", "/graph", "/what-if"} {
			b.click("nav a[href='" + path + "']")
			b.until("location.pathname === %q && document.querySelector('.view').textContent.includes('This view has no data')", path)
			b.until("!/Loading|no client reports|The data below/i.test(document.body.textContent)")
		}
	}
	b.do(chromedp.Navigate("about:blank"))
	b.takeConsole() // the browser logs each connection that fails
}
