package drill

import (
	"cmp"
	_ "embed"
	"html/template"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/failover/reportpage"
	"github.com/federator/federator/internal/brief"
)

//go:embed page.html
var page string

// pageView is the data that page.html renders: a report, with its texts and charts prepared.
type pageView struct {
	*Report
	Title, Headline   string
	By, Times         string
	Result, ShapeText string
	Calls             string
	CallLists         []callList
	Tiles             []tile
	Legend            []legend
	Timeline          *chart
	Answers           []*chart // one for each region with samples
	Others            []*chart // the charts that cover all regions
	Rows              []regionRow
	Log               []eventRow
}

// tile is a headline figure.
type tile struct{ Value, Label, Note, Class string }

type legend struct{ Name, Class, Note string }

type regionRow struct {
	*RegionReport
	Shift, P50, P99, Because, VoteReason string
}

type eventRow struct{ Time, Offset, Region, What string }

// HTML writes the report as a self-contained page, without scripts, fonts or other files. Text that
// operators entered is escaped.
func (r *Report) HTML(w io.Writer) error {
	t, err := template.New("report").Parse(page + reportpage.Style)
	if err != nil {
		return err
	}
	return t.Execute(w, r.view())
}

func (r *Report) view() *pageView {
	r = r.sanitized()
	timeAxis := r.span()
	for i := range r.Regions {
		r.Regions[i].Samples = timeAxis.within(r.Regions[i].Samples)
	}
	classes, order := palette(r)
	action := r.describeAction()
	v := &pageView{
		Report: r, Title: strings.ToUpper(action[:1]) + action[1:], Headline: strings.Join(r.Why, "; "),
		By: r.describeActor(), Times: r.describeTimes(),
		Result: r.outcome(), ShapeText: describeShape(r.Shape), Tiles: r.tiles(), Timeline: r.timelineChart(timeAxis),
		Calls: r.describeCalls(), CallLists: r.callLists(),
	}
	for _, name := range order {
		l := legend{Name: name, Class: classes[name]}
		if l.Class == "drilled" {
			l.Note = "drilled"
		}
		v.Legend = append(v.Legend, l)
	}
	for i := range r.Regions {
		region := &r.Regions[i]
		v.Rows = append(v.Rows, regionRow{RegionReport: region, Shift: cmp.Or(r.shiftedAfter(region), "–"),
			P50: formatLatency(region.P50), P99: formatLatency(region.P99), Because: strings.Join(region.Why, "; "), VoteReason: region.Reason})
		if region.Samples != nil && len(region.Samples.Buckets) > 0 {
			v.Answers = append(v.Answers, r.answersChart(region, timeAxis, classes))
		}
	}
	if len(v.Answers) > 0 {
		v.Others = []*chart{r.namedChart(timeAxis, classes), r.latenciesChart(timeAxis, classes)}
	}
	if r.Totals.Requests.Total > 0 {
		v.Others = append(v.Others, r.requestsChart(timeAxis, classes))
	}
	for _, e := range r.Events {
		v.Log = append(v.Log, eventRow{e.At.UTC().Format("15:04:05.000"), formatOffset(brief.About(e.At.Sub(timeAxis.zero))), e.Region, e.What})
	}
	return v
}

// sanitized returns a copy of the report without control characters.
func (r *Report) sanitized() *Report {
	out := *r
	out.Reason, out.Actor = stripControls(r.Reason), stripControls(r.Actor)
	out.Detail, out.Scope = stripControls(r.Detail), stripControls(r.Scope)
	out.Why = stripAllControls(r.Why)
	out.Regions, out.Events = slices.Clone(r.Regions), slices.Clone(r.Events)
	for i := range out.Regions {
		region := &out.Regions[i]
		region.Reason, region.Why = stripControls(region.Reason), stripAllControls(region.Why)
	}
	for i := range out.Events {
		out.Events[i].What = stripControls(out.Events[i].What)
	}
	return &out
}

func stripAllControls(texts []string) []string {
	var out []string
	for _, s := range texts {
		out = append(out, stripControls(s))
	}
	return out
}

// ObjectiveWords says what the objective asks for.
func (r *Report) ObjectiveWords() string {
	return time.Duration(r.Objective).String() + " after the ramp, no answer points to " + r.Scope
}

func (r *Report) tiles() []tile {
	classOf := func(n uint64) string {
		switch {
		case r.Totals.Lookups == 0:
			return ""
		case n == 0:
			return "good"
		}
		return "bad"
	}
	out := []tile{{Value: formatNumber(float64(r.Totals.Failed)), Label: "failed lookups",
		Note: "of " + formatNumber(float64(r.Totals.Lookups)), Class: classOf(r.Totals.Failed)}}
	if r.hasObjective() {
		out = append(out, tile{Value: formatNumber(float64(r.Totals.Late)), Label: "late answers",
			Note: "pointed to " + r.Scope + " after the objective", Class: classOf(r.Totals.Late)})
	}
	if r.Totals.Requests.Total > 0 {
		out = append(out, r.requestTile())
	}
	slowest, where := time.Duration(0), ""
	for i := range r.Regions {
		if p := time.Duration(r.Regions[i].P99); p > slowest {
			slowest, where = p, r.Regions[i].Region
		}
	}
	if slowest > 0 {
		out = append(out, tile{Value: formatDuration(slowest), Label: "slowest p99", Note: "in " + where})
	}
	granted := 0
	for i := range r.Regions {
		if r.Regions[i].Vote == "granted" {
			granted++
		}
	}
	out = append(out, tile{Value: formatNumber(float64(granted)) + "/" + formatNumber(float64(len(r.Regions))), Label: "regions granted it",
		Note: "coordinated by " + r.Coordinator})
	if !r.Begun.IsZero() && !r.Ended.IsZero() {
		out = append(out, tile{Value: brief.About(r.Ended.Sub(r.Begun)).String(), Label: "from start to end",
			Note: r.Begun.UTC().Format("2 Jan 2006, 15:04 UTC")})
	}
	return out
}

// formatDuration formats a duration with about three significant digits.
func formatDuration(d time.Duration) string {
	for _, unit := range []time.Duration{time.Second, time.Millisecond, time.Microsecond} {
		if d >= unit {
			return d.Round(unit / 100).String()
		}
	}
	return d.String()
}
