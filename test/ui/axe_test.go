//go:build e2e && !race

package ui

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/chromedp/chromedp"

	"github.com/federator/federator/test/support/installed"
	"github.com/federator/federator/test/support/must"
)

var themes = []string{"light", "dark"}

// setTheme chooses a theme as the page's button does, and waits until a report has followed.
func (b *tab) setTheme(theme string) {
	b.Helper()
	b.until(`document.documentElement.dataset.theme === %q || (document.querySelector('#theme').click(), false)`, theme)
	b.until(`(f => !f || f.contentDocument?.documentElement?.dataset.theme === %q)(document.querySelector('iframe'))`, theme)
}

// checkAccessibility runs axe on the open view in both themes.
func (b *tab) checkAccessibility() {
	b.Helper()
	for _, theme := range themes {
		b.setTheme(theme)
		b.runAxe(theme)
	}
}

// checkAccessibilityOfReport leaves the page, because no script can run in the frame of a report.
func (b *tab) checkAccessibilityOfReport() {
	b.Helper()
	b.has("iframe")
	response, err := http.Get(b.evaluate("document.querySelector('iframe').src"))
	must.OK(b, err)
	defer response.Body.Close()
	report, err := io.ReadAll(response.Body)
	must.OK(b, err)
	path := filepath.Join(b.TempDir(), "report.html")
	must.OK(b, os.WriteFile(path, report, 0o600))
	b.do(chromedp.Navigate("file://" + path))
	b.has("#verdict")
	for _, theme := range themes {
		b.until("document.documentElement.dataset.theme = %q", theme)
		b.runAxe(theme)
	}
}

// runAxe fails the test for each serious or critical violation.
func (b *tab) runAxe(theme string) {
	b.Helper()
	if violations := b.axeViolations(); violations != "" {
		b.Errorf("axe, at %s in the %s theme:\n%s", b.evaluate("location.pathname + location.search"), theme, violations)
	}
}

func (b *tab) axeViolations() string {
	b.Helper()
	if b.evaluate("typeof axe") == "undefined" {
		source, err := os.ReadFile(installed.Axe())
		if err != nil {
			b.Fatalf(`axe-core is not installed; run "make tools": %v`, err)
		}
		b.evaluate(string(source) + "\n;''")
	}
	b.evaluate(`window.violations = null;
		axe.run({iframes: false, preload: false, resultTypes: ['violations']}).then(results => {
			const serious = results.violations.filter(v => ['serious', 'critical'].includes(v.impact));
			window.violations = serious.flatMap(v => v.nodes.slice(0, 3).map(n => [v.id, n.html, n.failureSummary].join(': ')));
		}).catch(error => window.violations = [String(error)]);
		''`)
	b.until("window.violations")
	return strings.TrimSpace(b.evaluate(`violations.join('\n')`))
}
