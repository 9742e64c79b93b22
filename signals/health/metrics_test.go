package health

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
)

// scraped returns the series that are not zero, each as its name and the values of its labels.
func scraped(t *testing.T, m *Monitor) (series []string) {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(m.Collector())
	began := time.Now()
	families, err := registry.Gather()
	if err != nil || time.Since(began) > 0 {
		t.Fatalf("the scrape took %s: %v", time.Since(began), err)
	}
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			line := strings.TrimPrefix(family.GetName(), "federator_")
			for _, label := range metric.GetLabel() {
				line = strings.TrimSpace(line + " " + label.GetValue())
			}
			if metric.GetGauge().GetValue() != 0 {
				series = append(series, line)
			}
		}
	}
	return series
}

// checks stands for those of a replica.
type checks struct {
	runs     atomic.Int32
	took     atomic.Int64
	problems atomic.Pointer[[]*pb.Problem]
}

func (c *checks) find(problems ...*pb.Problem) { c.problems.Store(&problems) }

func monitorWithChecks(t *testing.T) (*Monitor, *checks) {
	cat := newCatalog(t, catalog.Reachable)
	export(t, cat, "east", cart, up)
	m, c := NewMonitor(cat, slog.New(slog.DiscardHandler)), &checks{}
	c.find()
	go func() {
		_ = m.Run(t.Context(), func(context.Context) *Examination {
			e := examination(*c.problems.Load()...)
			c.runs.Add(1)
			select {
			case <-time.After(time.Duration(c.took.Load())):
			case <-t.Context().Done():
			}
			return e
		})
	}()
	return m, c
}

func TestProblemsAreExportedWhileNobodyAsks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, c := monitorWithChecks(t)
		expect := func(want ...string) {
			t.Helper()
			if found := scraped(t, m); !slices.Equal(found, want) {
				t.Errorf("expected %q, found %q", want, found)
			}
		}
		time.Sleep(time.Hour)
		expect("health healthy", "health_current", "health_services healthy")
		c.find(
			&pb.Problem{Severity: "warning", Code: "requests-failing", Services: []string{"shop/cart"}},
			&pb.Problem{Severity: "error", Code: "ingress-no-envoy", Objects: []string{"gateway/shop/edge"}},
			&pb.Problem{Severity: "error", Code: "disk"},
		)
		time.Sleep(maxScrapedPause)
		expect("health unhealthy", "health_current", "health_object unhealthy gateway/shop/edge", "health_service degraded shop/cart",
			"health_services degraded", "problems disk none error", "problems ingress-no-envoy users gateway/shop/edge error",
			"problems requests-failing users shop/cart warning")
		c.took.Store(int64(time.Hour))
		time.Sleep(MaxAge + maxScrapedPause)
		expect("health unknown", "health_services unknown")
	})
}

func TestExpensiveChecksRunRarelyUnlessTheyAreScraped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, c := monitorWithChecks(t)
		c.took.Store(int64(200 * time.Millisecond))
		time.Sleep(time.Hour)
		if runs := c.runs.Load(); runs < 15 || runs > 20 {
			t.Errorf("expected the checks to take a thousandth of an hour, found %d runs", runs)
		}
		scraped(t, m)
		for range 20 {
			time.Sleep(time.Minute)
			if found := scraped(t, m); !slices.Contains(found, "health_current") {
				t.Fatalf("a scrape found only %q", found)
			}
		}
	})
}

func TestTheSeriesOfHealthAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, c := monitorWithChecks(t)
		var problems []*pb.Problem
		for i := range 2 * maxNamedSeries {
			name := fmt.Sprint("shop/s", i)
			problems = append(problems, &pb.Problem{Severity: "warning", Code: "a", Subject: name,
				Services: []string{name}, Objects: []string{name}})
		}
		c.find(append(problems, &pb.Problem{Severity: "error", Code: "no-healthy-endpoint", Services: []string{"shop/z"}})...)
		time.Sleep(time.Minute)
		found := scraped(t, m)
		for _, want := range []string{"health_service unhealthy shop/z",
			"problems no-healthy-endpoint users shop/z error", "problems a none warning"} {
			if !slices.Contains(found, want) {
				t.Errorf("%q is missing", want)
			}
		}
		if len(found) > 3*maxNamedSeries+10 || len(m.History()) != maxOpen {
			t.Errorf("found %d series and %d episodes", len(found), len(m.History()))
		}
	})
}

func TestTheHistoryHasWhatHappenedWhileNobodyAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, c := monitorWithChecks(t)
		start := time.Now()
		disk := func(severity string) *pb.Problem { return &pb.Problem{Severity: severity, Code: "disk"} }
		for _, found := range [][]*pb.Problem{
			{disk("warning"), {Severity: "info", Code: "policy-unused"}},
			{disk("error"), {Severity: "error", Code: "disk", Subject: "3" + moreSuffix}},
			{{Severity: "error", Code: "disk", Found: ", recovering"}},
			{disk("warning")},
			nil,
			{disk("warning")},
		} {
			c.find(found...)
			time.Sleep(time.Minute)
		}
		var lines []string
		for _, e := range m.History() {
			lines = append(lines, fmt.Sprint(e.Problem.GetSeverity(), e.Problem.GetFound(), " ", int(e.Opened.Sub(start).Minutes()),
				max(0, int(e.Cleared.Sub(start).Minutes()))))
		}
		if want := []string{"warning 5 0", "error 0 4"}; !slices.Equal(lines, want) {
			t.Errorf("expected %q, found %q", want, lines)
		}
		for i := range 2 * maxCleared {
			m.Record(examination(&pb.Problem{Severity: "error", Subject: fmt.Sprint(i)}))
		}
		if n := len(m.History()); n != maxCleared+1 {
			t.Errorf("found %d episodes", n)
		}
	})
}

func TestProblemsThatHurtUsersComeFirst(t *testing.T) {
	want := []*pb.Problem{
		{Severity: "error", Code: "route-without-backend"},
		{Severity: "warning", Code: "requests-failing"},
		{Severity: "error", Code: "disk"},
		{Severity: "warning", Code: "route-without-backend"},
		{Severity: "info", Code: "policy-unused"},
	}
	found := slices.Clone(want)
	slices.Reverse(found)
	if slices.SortFunc(found, CompareProblems); !slices.Equal(found, want) {
		t.Errorf("found %v", found)
	}
}
