//go:build e2e && !race

package ui

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/federator/federator/test/support/must"
)

var screenshots = flag.String("screenshots", "", "the `directory` to which TestEveryViewAtEverySize writes screenshots")

// TestEveryViewAtEverySize shows a broken federation with 3, 10 and 40 regions; see realRegions. It checks each view
// with axe and at the width of a phone. With -screenshots DIR it also writes screenshots.
func TestEveryViewAtEverySize(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.growTo(3)
	s.configure()
	url, _ := serve(s.Fleet, "ui", "--allow-changes", "--socket", s.home.Sock)
	b := newTab(t)
	b.open(url)

	s.run("drill", "start", "--evacuate", "asia-east", "--ramp", "1s", "--hold", "4s", "--return", "1s", "--objective", "1s",
		"--force", "--reason", "monthly drill")
	drill := b.linkTo("/drills/")
	b.visit(drill, "Unproven")
	s.startTraffic()
	s.run("rollout", "start", "shop/catalog", "--to", "catalog-v2", "--interval", "1h", "--reason", "release 2.4")
	rollout := b.linkTo("/rollouts/")
	s.kill(deadRegion)

	const dead = ".matrix tr.dead[data-region=" + deadRegion + "]"
	for _, size := range []struct {
		regions int
		flows   string
	}{{3, ".flows [data-region=" + deadRegion + "] .mark.bad"}, {10, dead}, {40, dead}} {
		t.Run(fmt.Sprint(size.regions), func(t *testing.T) {
			b.TB = t
			s.growTo(min(size.regions, realRegions))
			if size.regions > realRegions {
				b.open(s.serveWithCopies())
			}
			b.visit("/", fmt.Sprintf(" of %d regions are reachable", size.regions))
			views := []view{
				{"overview", "/", all(size.flows, "#urgent li", ".measured[data-from="+homeRegion+"]")},
				{"overview-resolved", "/?flows=resolved", "[data-from=" + homeRegion + "]:not(.measured)"},
				{"problems", "/problems", "#problems .edge-bad .command:not(.destructive) + .command.destructive"},
				{"services", "/services", "tbody tr:first-child .status.bad"},
				{"service", "/services/shop/checkout", all("#percentiles", "#saturation .meter", "#routes .signals")},
				{"service-mtls", "/services/pay/payments", all("#callers .encrypted", "#causes [data-cause=denied] + .soft")},
				{"service-tcp", "/services/stock/database", "#connections"},
				{"graph", "/graph", all(`.edge.encrypted[data-to="pay/payments"]`, `.edge.denied[data-from="shop/frontend"]`, "#history .track")},
				{"graph-range", "/graph?range=300s", all(".edge.refusing:not(.denied)", `.node.edge-bad[data-node="shop/edge-gateway"]`)},
				{"ingress", "/ingress", all(`[data-gateway="shop/edge"] .wrapping.signals`, "[data-cause=no-route]", "[data-cause=edge-denied]")},
				{"external", "/external", "tbody .status.unknown"},
				{"sidecars", "/sidecars", "#plaintext tbody"},
				{"maintenance", "/maintenance", ".facts"},
				{"what-if", "/what-if", ".loss .destinations"},
				{"operations", "/operations?plan=drill", "#plan"},
				{"drill", drill, "iframe"},
				{"rollout", rollout, ".steps"},
				{"identity", "/identity", ".tree"},
				{"audit", "/audit", "#automatic tbody"},
			}
			if size.flows == dead {
				views = append(views, view{"links", "/?matrix=links", dead})
			}
			for _, v := range views {
				b.inspect(v, size.regions)
			}
		})
	}
}

// view is a page, with a selector for the content that it must have.
type view struct{ name, path, content string }

// all returns a selector that matches if each of some others does.
func all(selectors ...string) string { return "body:has(" + strings.Join(selectors, "):has(") + ")" }

func (b *tab) linkTo(prefix string) string {
	selector := fmt.Sprintf("td a[href^=%q]", prefix)
	b.visit("/operations")
	b.has(selector)
	return b.evaluate(fmt.Sprintf("document.querySelector(%q).pathname", selector))
}

var brokenText = regexp.MustCompile(`NaN|undefined|\[object |cannot be shown|` + secret)

func (b *tab) inspect(v view, regions int) {
	b.Helper()
	b.Log(v.name)
	b.evaluate(fmt.Sprintf("history.pushState(null, '', %q); dispatchEvent(new Event('popstate')); ''", v.path))
	b.has(v.content)
	b.lacks(".loading, .outdated, .stale")
	if found := brokenText.FindString(b.text("body")); found != "" {
		b.Errorf("%s shows %q", v.path, found)
	}
	if regions == 3 || b.evaluate("String(Boolean(document.querySelector('.matrix')))") == "true" { // the others only get longer
		b.checkAccessibility()
	}
	b.fits()
	dir := *screenshots
	if dir == "" {
		return
	}
	must.OK(b, os.MkdirAll(dir, 0o755))
	for device, width := range map[string]int64{"desktop": 1440, "phone": 375} {
		b.do(chromedp.EmulateViewport(width, 900))
		for _, theme := range themes {
			b.setTheme(theme)
			b.until("innerWidth === %d && !document.querySelector('.outdated, .stale')", width)
			image, err := chromedp.Run(b.ctx, chromedp.FullScreenshot(100))
			must.OK(b, err)
			must.OK(b, os.WriteFile(filepath.Join(dir, fmt.Sprintf("%02d-%s-%s-%s.png", regions, v.name, device, theme)), image, 0o644))
		}
	}
	b.do(chromedp.EmulateViewport(1440, 900))
}
