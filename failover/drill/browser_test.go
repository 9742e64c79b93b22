// The race detector cannot check the browser, and would recompile the large DevTools protocol package.
//go:build e2e && !race

package drill

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/federator/federator/test/support/must"
)

// browser starts a headless Chromium. Only go test's timeout limits it, because the gate gives this package just the CPU that is left.
func browser(t *testing.T) context.Context {
	t.Helper()
	path := ""
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if found, err := exec.LookPath(name); err == nil {
			path = found
			break
		}
	}
	if path == "" {
		t.Fatal("expected Chromium in PATH, found none: install the package chromium")
	}
	flags := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.NoSandbox, chromedp.DisableGPU,
		chromedp.UserDataDir(t.TempDir()), chromedp.Flag("disable-component-update", true), chromedp.WSURLReadTimeout(time.Hour))
	ctx, stop := chromedp.NewExecAllocator(t.Context(), flags...)
	t.Cleanup(stop)
	ctx, cancel := chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	must.OK(t, chromedp.Do(ctx)) // the first call starts the browser, which runs until ctx ends
	return ctx
}

// browserEvents collects the events that the browser reports for a page.
type browserEvents struct {
	mu       sync.Mutex
	errors   []string
	requests []string
}

func (o *browserEvents) listen(ctx context.Context) error {
	return chromedp.Listen(ctx, func(event any) {
		o.mu.Lock()
		defer o.mu.Unlock()
		switch e := event.(type) {
		case *runtime.EventConsoleAPICalled:
			o.errors = append(o.errors, "console: "+string(e.Type))
		case *runtime.EventExceptionThrown:
			o.errors = append(o.errors, e.ExceptionDetails.Text)
		case *log.EventEntryAdded:
			o.errors = append(o.errors, e.Entry.Text)
		case *network.EventRequestWillBeSent:
			if !strings.HasPrefix(e.Request.URL, "data:") {
				o.requests = append(o.requests, e.Request.URL)
			}
		}
	})
}

// renderedPage describes the rendered page.
type renderedPage struct {
	Title       string
	Verdict     string
	Headings    []string
	Charts      map[string]plot
	Overflow    []string
	Clipped     []string
	Background  string
	MinContrast float64
	Scripts     int
	Alerts      int
}

type plot struct {
	Width, Height float64
	Series        []int
	Bars          int
	Label         string
}

// inspectScript is a script that lists the page's elements, their sizes and any overflow.
const inspectScript = `(() => {
  const rgb = s => s.match(/[\d.]+/g).slice(0, 3).map(Number);
  const luminance = s => {
    const [r, g, b] = rgb(s).map(v => (v /= 255) <= .03928 ? v / 12.92 : ((v + .055) / 1.055) ** 2.4);
    return .2126 * r + .7152 * g + .0722 * b;
  };
  const background = el => {
    for (; el; el = el.parentElement) {
      const c = getComputedStyle(el).backgroundColor;
      if (c !== 'rgba(0, 0, 0, 0)') return c;
    }
    return 'rgb(255, 255, 255)';
  };
  let contrast = 21;
  for (const el of document.querySelectorAll('h1, h2, h3, p, li, dt, dd, td, th, small, span, b, svg text')) {
    if (!el.textContent.trim()) continue;
    const style = getComputedStyle(el);
    const a = luminance(el instanceof SVGElement ? style.fill : style.color), b = luminance(background(el));
    contrast = Math.min(contrast, (Math.max(a, b) + .05) / (Math.min(a, b) + .05));
  }
  const charts = {};
  for (const svg of document.querySelectorAll('svg')) {
    const box = svg.getBoundingClientRect();
    charts[svg.id] = {Width: box.width, Height: box.height, Label: svg.getAttribute('aria-label'),
      Bars: svg.querySelectorAll('rect[class^=phase], rect.failure').length,
      Series: [...svg.querySelectorAll('polyline, polygon')]
        .map(l => l.points.numberOfItems === Number(l.dataset.points) && l.getBoundingClientRect().width > 0 ? l.points.numberOfItems : -1)};
  }
  const clipped = [];
  for (const svg of document.querySelectorAll('svg')) {
    const out = svg.getBoundingClientRect();
    for (const el of svg.querySelectorAll('text')) {
      const box = el.getBoundingClientRect();
      if (box.left < out.left - 1 || box.right > out.right + 1 || box.top < out.top - 1 || box.bottom > out.bottom + 1)
        clipped.push(svg.id + ': ' + el.textContent);
    }
  }
  const overflow = [...document.querySelectorAll('body, main, section, .tiles li, dd, .verdict')]
    .filter(el => el.scrollWidth > el.clientWidth + 1).map(el => el.tagName + ' ' + el.className);
  return {Title: document.title, Verdict: document.querySelector('#verdict strong').textContent,
    Headings: [...document.querySelectorAll('h1, h2')].map(h => h.textContent),
    Charts: charts, Overflow: overflow, Clipped: clipped, Background: getComputedStyle(document.body).backgroundColor,
    MinContrast: contrast, Scripts: document.scripts.length};
})()`

// Chromium renders a passed and a failed report, in both colour schemes and on a narrow screen. The page must load nothing else,
// draw all charts, and keep its text unclipped and readable. The failed drill has no samples of eu-central.
func TestReportHTMLInBrowser(t *testing.T) {
	ctx := browser(t)
	for _, tt := range []struct {
		name               string
		story              Story
		verdict            Verdict
		charts             []string
		scheme, background string
		width              int64
	}{
		{
			name:       "passed",
			story:      passedDrill(),
			verdict:    Passed,
			charts:     []string{"answers-asia-east", "answers-eu-central", "answers-us-west"},
			scheme:     "light",
			background: "rgb(246, 246, 243)",
			width:      1280,
		},
		{
			name:       "passed",
			story:      passedDrill(),
			verdict:    Passed,
			charts:     []string{"answers-asia-east", "answers-eu-central", "answers-us-west"},
			scheme:     "dark",
			background: "rgb(17, 19, 23)",
			width:      1280,
		},
		{
			name:       "failed",
			story:      failedDrill(),
			verdict:    Failed,
			charts:     []string{"answers-asia-east", "answers-us-west"},
			scheme:     "light",
			background: "rgb(246, 246, 243)",
			width:      1280,
		},
		{
			name:       "failed",
			story:      failedDrill(),
			verdict:    Failed,
			charts:     []string{"answers-asia-east", "answers-us-west"},
			scheme:     "dark",
			background: "rgb(17, 19, 23)",
			width:      420,
		},
	} {
		t.Run(fmt.Sprint(tt.name, " ", tt.scheme, " ", tt.width), func(t *testing.T) {
			tab, cancel := chromedp.NewContext(ctx)
			defer cancel()
			url, requestedPaths := serve(t, MakeReport(tt.story))
			var events browserEvents
			must.OK(t, events.listen(tab))
			must.OK(t, prepare(tab, tt.scheme))
			must.OK(t, chromedp.Do(tab, chromedp.EmulateViewport(tt.width, 900), chromedp.Navigate(url)))
			got, err := chromedp.Run(tab, chromedp.Evaluate[renderedPage](inspectScript))
			must.OK(t, err)
			shot, err := chromedp.Run(tab, chromedp.FullScreenshot(100))
			must.OK(t, err)
			events.mu.Lock()
			defer events.mu.Unlock()
			// The one request appears twice: as the path that the server saw, and as the URL that the browser reported.
			requests := append(requestedPaths(), events.requests...)
			if len(events.errors) > 0 || len(requests) != 2 || strings.Join(requests, " ") != "/ "+url {
				t.Errorf("got the errors %q and the requests %q, want no error and only the request for the page", events.errors, requests)
			}
			got.check(t, MakeReport(tt.story), tt.verdict, tt.charts)
			if got.Background != tt.background {
				t.Errorf("expected the background %s in %s, found %s", tt.background, tt.scheme, got.Background)
			}
			saveScreenshot(t, fmt.Sprintf("drill-report-%s-%s-%d.png", tt.name, tt.scheme, tt.width), shot)
		})
	}
}

// prepare enables a tab's events and sets its preferred colour scheme.
func prepare(tab context.Context, scheme string) error {
	if _, err := chromedp.Call(tab, network.Enable, network.EnableParams{}); err != nil {
		return err
	}
	if _, err := chromedp.Call(tab, log.Enable, cdp.Empty{}); err != nil {
		return err
	}
	_, err := chromedp.Call(tab, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
	})
	return err
}

// serve serves the report, and returns its URL and a function that lists the requested paths. The page has an inline icon, so the
// browser requests no favicon.
func serve(t *testing.T, r Report) (url string, requestedPaths func() []string) {
	t.Helper()
	var page bytes.Buffer
	if err := r.HTML(&page); err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	var paths []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		paths = append(paths, r.URL.Path)
		_, _ = w.Write(page.Bytes())
	}))
	t.Cleanup(server.Close)
	return server.URL + "/", func() []string {
		mu.Lock()
		defer mu.Unlock()
		return append([]string(nil), paths...)
	}
}

// check compares what the browser saw with the report.
func (s *renderedPage) check(t *testing.T, r Report, verdict Verdict, answers []string) {
	t.Helper()
	if s.Verdict != string(verdict) || s.Title != "Evacuation of us-west: "+string(verdict) {
		t.Errorf("expected the verdict %s, found %q under the title %q", verdict, s.Verdict, s.Title)
	}
	want := []string{
		"Evacuation of us-west",
		"Drill settings",
		"When each region shifted",
		"Where the answers pointed",
		"Answers that pointed to us-west",
		"Time to answer, inside the replica",
		"Region by region",
		"What happened",
	}
	if !slices.Equal(s.Headings, want) {
		t.Errorf("expected the headings %q, found %q", want, s.Headings)
	}
	series := map[string]int{"timeline": 0, "named": len(answers), "latency": 2 * len(answers)}
	for _, id := range answers {
		series[id] = 3 // one area for each region
	}
	if len(s.Charts) != len(series) {
		t.Errorf("expected %d charts, found %d", len(series), len(s.Charts))
	}
	for id, n := range series {
		c := s.Charts[id]
		if c.Width < 300 || c.Height < 40 || c.Label == "" || len(c.Series) != n {
			t.Errorf("chart %s: expected a size, a label and %d series, found %+v", id, n, c)
		}
		points := buckets(r)
		if slices.Contains(answers, id) {
			points *= 2 // an area has an upper and a lower edge
		}
		for _, found := range c.Series {
			if found != points {
				t.Errorf("chart %s: expected %d points in each series, found %v", id, points, c.Series)
			}
		}
	}
	bars := 0
	for _, g := range r.Regions {
		bars += len(g.Acks) - 1
	}
	if s.Charts["timeline"].Bars != bars {
		t.Errorf("expected %d bars in the timeline, found %d", bars, s.Charts["timeline"].Bars)
	}
	if len(s.Overflow) > 0 || len(s.Clipped) > 0 {
		t.Errorf("does not fit: %q, %q", s.Overflow, s.Clipped)
	}
	if s.MinContrast < 4.5 {
		t.Errorf("expected all text to stand out by 4.5 or more (WCAG AA), found %.2f", s.MinContrast)
	}
	if s.Scripts > 0 {
		t.Errorf("found %d scripts", s.Scripts)
	}
}

// buckets counts the seconds that a chart shows: the drill, and an eighth of it before and
// after.
func buckets(r Report) (n int) {
	margin := r.Ended.Sub(r.Begun) / 8
	for i, s := 0, r.Regions[0].Samples; i < len(s.Buckets); i++ {
		from := s.Start.Add(time.Duration(i) * time.Second)
		if !from.Before(r.Begun.Add(-margin)) && !from.Add(time.Second).After(r.Ended.Add(margin)) {
			n++
		}
	}
	return n
}

var screenshots = flag.String("screenshots", "", "the `directory` to which the tests write screenshots")

// saveScreenshot saves a screenshot for manual inspection.
func saveScreenshot(t *testing.T, name string, png []byte) {
	t.Helper()
	dir := *screenshots
	if dir == "" {
		dir = t.TempDir()
	}
	if err := os.WriteFile(filepath.Join(dir, name), png, 0o600); err != nil {
		t.Fatal(err)
	}
	if len(png) < 10_000 {
		t.Errorf("the picture has %d bytes only", len(png))
	}
}
