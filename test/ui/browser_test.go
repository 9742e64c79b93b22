// The race detector does not see into a browser, and would compile all of its protocol again.
//go:build e2e && !race

package ui

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// patience limits every wait. It is generous, because the machine may be busy.
const patience = 4 * time.Minute

func TestMain(m *testing.M) { fleet.Main(m) }

func newFleet(t testing.TB) *fleet.Fleet { return fleet.New(t, fleet.Program(t)) }

// serve runs "federator ui" or "federator dev", and returns the URL on its first line.
func serve(f *fleet.Fleet, args ...string) (url string, stop func()) {
	f.Helper()
	path := filepath.Join(f.TempDir(), "output")
	cmd := f.Command(args...)
	cmd.Env = append(cmd.Env, "FEDERATOR_ENVOY="+envoy.Program(f))
	process, err := child.Launch(f.Start, path, cmd)
	if err != nil {
		f.Fatal(err)
	}
	stop = func() { process.End(syscall.SIGTERM, time.Minute) }
	f.Cleanup(stop)
	firstLine := regexp.MustCompile(`^.*(http://127\.0\.0\.1:\d+/#token=\w+)\n`)
	await.Until(f, patience, "the URL", func() error {
		output, _ := os.ReadFile(path)
		match := firstLine.FindSubmatch(output)
		if match == nil {
			return fmt.Errorf("federator %s printed no URL first: %s", args[0], output)
		}
		url = string(match[1])
		return nil
	})
	return url, stop
}

// tab is a browser with one tab. The test fails if anything is logged to its console.
type tab struct {
	testing.TB
	ctx     context.Context
	origin  string
	mu      sync.Mutex
	console []string
}

func newTab(t testing.TB) *tab {
	var path string
	for _, name := range []string{"google-chrome", "chromium-browser", "chromium"} {
		if found, err := exec.LookPath(name); err == nil {
			path = found
		}
	}
	if path == "" {
		t.Fatal("expected Chromium in PATH, found none: install the package chromium")
	}
	flags := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.NoSandbox, chromedp.DisableGPU,
		chromedp.Flag("disable-component-update", true), chromedp.WSURLReadTimeout(patience))
	ctx, stop := chromedp.NewExecAllocator(context.Background(), flags...)
	t.Cleanup(stop)
	ctx, cancel := chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	b := &tab{TB: t, ctx: ctx}
	b.do(chromedp.EmulateViewport(1440, 900))
	_, err := chromedp.Call(ctx, log.Enable, cdp.Empty{})
	must.OK(b, err)
	must.OK(b, chromedp.Listen(ctx, b.record))
	t.Cleanup(func() {
		if logged := b.takeConsole(); len(logged) > 0 {
			t.Errorf("the console shows:\n%s", strings.Join(logged, "\n"))
		}
	})
	return b
}

func (b *tab) record(event any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch e := event.(type) {
	case *runtime.EventConsoleAPICalled:
		b.console = append(b.console, "console."+string(e.Type))
	case *runtime.EventExceptionThrown:
		details, _ := json.Marshal(e.ExceptionDetails)
		b.console = append(b.console, string(details))
	case *log.EventEntryAdded:
		b.console = append(b.console, e.Entry.Text)
	}
}

func (b *tab) takeConsole() (logged []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	logged, b.console = b.console, nil
	return logged
}

func (b *tab) do(actions ...chromedp.Action[chromedp.Void]) {
	b.Helper()
	must.OK(b, chromedp.Do(b.ctx, actions...))
}

// step runs a subtest in the tab.
func (b *tab) step(name string, run func()) (passed bool) {
	parent := b.TB.(*testing.T)
	defer func() { b.TB = parent }()
	return parent.Run(name, func(t *testing.T) {
		b.TB = t
		run()
	})
}

// open loads the URL that a command printed. The tab leaves the page before the test stops that command, because the
// browser logs a stream that breaks.
func (b *tab) open(url string) {
	b.Helper()
	b.origin, _, _ = strings.Cut(url, "/#")
	b.do(chromedp.Navigate(url))
	t := b.TB
	t.Cleanup(func() {
		if err := chromedp.Do(b.ctx, chromedp.Navigate("about:blank")); err != nil {
			t.Errorf("leave the page: %v", err)
		}
	})
}

// visit loads a view by its own URL, and waits for some of its text.
func (b *tab) visit(path string, texts ...string) {
	b.Helper()
	b.do(chromedp.Navigate(b.origin + path))
	b.sees(texts...)
}

func (b *tab) text(selector string) string {
	text, _ := chromedp.Run(b.ctx, chromedp.Evaluate[string](fmt.Sprintf("document.querySelector(%q).innerText", selector)))
	return text
}

// evaluate returns the value of a JavaScript expression, which must be a string.
func (b *tab) evaluate(expression string) string {
	b.Helper()
	value, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](expression))
	must.OK(b, err)
	return value
}

// until waits until a JavaScript expression is true.
func (b *tab) until(format string, args ...any) {
	b.Helper()
	expression := fmt.Sprintf(format, args...)
	err := await.Poll(b.ctx, patience, func() error {
		holds, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool]("Boolean("+expression+")"))
		if !holds {
			return fmt.Errorf("still false: %s (%v)", expression, err)
		}
		return nil
	})
	if err != nil {
		b.Fatalf("%v; the page says:\n%s", err, b.text("body"))
	}
}

func (b *tab) sees(texts ...string) {
	b.Helper()
	for _, text := range texts {
		b.until("document.body.innerText.includes(%q)", text)
	}
}

func (b *tab) has(selector string) {
	b.Helper()
	b.until("document.querySelector(%q)", selector)
}

func (b *tab) lacks(selector string) {
	b.Helper()
	b.until("!document.querySelector(%q)", selector)
}

// click waits until a user could click the element. It does not use the mouse, because a live page
// may move the element between looking and clicking.
func (b *tab) click(selector string) {
	b.Helper()
	b.until(`(e => e && !e.disabled && !e.closest('[inert]') && e.dispatchEvent(new MouseEvent('click', {bubbles: true, cancelable: true})) + 1)(document.querySelector(%q))`, selector)
}

// fill sets form fields, given as names and values.
func (b *tab) fill(fields ...string) {
	b.Helper()
	for i := 0; i < len(fields); i += 2 {
		b.until(`(e => e && (e.value = %[2]q, e.value === %[2]q) && e.dispatchEvent(new Event(e.localName === 'select' ? 'change' : 'input')))(document.querySelector('[name=%[1]s]'))`, fields[i], fields[i+1])
	}
}

// fits checks that the view needs no horizontal scrolling on a phone.
func (b *tab) fits() {
	b.Helper()
	b.do(chromedp.EmulateViewport(375, 800))
	b.until("innerWidth === 375 && document.documentElement.scrollWidth <= 375")
	b.until("[...document.querySelectorAll('.table')].every(table => table.scrollWidth <= table.clientWidth)")
	b.do(chromedp.EmulateViewport(1440, 900))
}
