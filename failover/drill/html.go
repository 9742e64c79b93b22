package drill

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/federator/federator/failover/reportpage"
	"github.com/federator/federator/internal/brief"
)

// HTML writes the report as a self-contained page, without scripts, fonts or other files. Text that
// operators entered is escaped.
func (r *Report) HTML(w io.Writer) error {
	r, timeAxis := r.forPage()
	action := r.describeAction()
	return reportpage.Page{
		Kind:         "drill",
		Title:        strings.ToUpper(action[:1]) + action[1:],
		Verdict:      r.Verdict.Text(),
		VerdictClass: string(r.Verdict),
		Why:          r.Why,
		Tiles:        r.tiles(),
		Sections:     []g.Node{r.callTables(), r.settings(), r.chartSections(timeAxis), r.regionTable(), r.eventTable(timeAxis)},
		Footer: "Created " + r.Made.UTC().Format("2006-01-02 15:04:05 UTC") +
			". Each time comes from the clock of the region that recorded it.",
	}.Write(w)
}

// forPage returns the time axis of the charts, and a copy of the report without control characters and samples beyond that axis.
func (r *Report) forPage() (*Report, axis) {
	r = r.sanitized()
	r.Verdict = r.Standing()
	timeAxis := r.span()
	for i := range r.Regions {
		region := &r.Regions[i]
		region.Samples = timeAxis.within(region.Samples)
		if region.Samples == nil && region.Verdict == Unproven && !r.Final {
			region.Verdict = Judging
		}
	}
	return r, timeAxis
}

// answersCharts returns a chart for each region with samples.
func (r *Report) answersCharts(timeAxis axis, classes map[string]string) (charts []*chart) {
	for i := range r.Regions {
		if region := &r.Regions[i]; region.Samples != nil && len(region.Samples.Buckets) > 0 {
			charts = append(charts, r.answersChart(region, timeAxis, classes))
		}
	}
	return charts
}

func (r *Report) callTables() (tables g.Group) {
	for i, list := range r.callLists() {
		rows := g.Map(list.Rows, func(row callRow) g.Node {
			return h.Tr(reportpage.RowHeader(row.Region), reportpage.Cell("what", row.What))
		})
		tables = append(tables, reportpage.Table(fmt.Sprint("calls-", i), list.Title, "", []string{"Seen by", "Calls"}, rows))
	}
	return tables
}

func (r *Report) settings() g.Node {
	objective := ""
	if r.Objective != 0 {
		objective = r.ObjectiveWords()
	}
	calls := r.describeCalls()
	if !r.Final {
		calls = "not all regions have judged them yet"
	}
	return reportpage.Facts("Drill settings", [][2]string{
		{"Drill", r.ID}, {"Shape", describeShape(r.Shape)}, {"Objective", objective}, {"Ran", r.describeTimes()},
		{"Outcome", r.outcome()}, {"Calls", calls}, {"Started by", r.describeActor()}, {"Reason", r.Reason},
	})
}

// chartSections returns the timeline, a chart for each region with samples, and the charts that cover all regions.
func (r *Report) chartSections(timeAxis axis) g.Group {
	classes, order := palette(r)
	key := func(class, name string, more ...g.Node) g.Node {
		return h.Li(h.I(h.Class("key "+class)), g.Text(name), g.Group(more))
	}
	var areaKeys, lineKeys, answers g.Group
	for _, name := range order {
		note := g.If(classes[name] == "drilled", g.Group{g.Text(" "), h.Small(g.Text("drilled"))})
		areaKeys = append(areaKeys, key("area "+classes[name], name, note))
		lineKeys = append(lineKeys, key(classes[name], name))
	}
	for _, c := range r.answersCharts(timeAxis, classes) {
		answers = append(answers, h.H3(g.Text(c.Title)), c.svg())
	}
	var overall g.Group
	addOverall := func(c *chart, explanation string) {
		overall = append(overall, reportpage.Section(c.ID, c.Title, c.Label+". "+explanation, h.Ul(h.Class("legend"), lineKeys), c.svg()))
	}
	switch {
	case len(answers) > 0:
		addOverall(r.namedChart(timeAxis, classes), "In the shaded time after the objective there should be none.")
		addOverall(r.latenciesChart(timeAxis, classes), "Solid is the 99th, dotted the 50th percentile.")
	case !r.Final:
		answers = g.Group{h.P(g.Text("No region has reported its answers yet; regions report them after the drill."))}
	default:
		answers = g.Group{h.P(g.Text("No region has reported its answers."))}
	}
	if r.Totals.Requests.Total > 0 {
		addOverall(r.requestsChart(timeAxis, classes), "Solid is all requests, dotted those that went to the drill’s scope.")
	}
	timeline := r.timelineChart(timeAxis)
	phaseKeys := g.Group{key("area phase-ramp", "shifting"), key("area phase-hold", "shifted"), key("area phase-return", "returning")}
	return g.Group{
		reportpage.Section("timeline", timeline.Title, "When each phase took effect in each region, by that region’s clock.",
			h.Ul(h.Class("legend"), phaseKeys), timeline.svg()),
		reportpage.Section("answers", "Where the answers pointed", "One chart for each region that served lookups. "+
			"It shows each region’s share of the endpoints in the answers. A red mark at the top is a failed lookup.",
			h.Ul(h.Class("legend"), areaKeys), answers),
		overall,
	}
}

func (r *Report) regionTable() g.Node {
	cell := reportpage.Cell
	rows := g.Map(r.Regions, func(region RegionReport) g.Node {
		why := strings.Join(region.Why, "; ")
		if region.Reason != "" {
			why = region.Reason + ". " + why
		}
		counted := func(n uint64) g.Node {
			if region.Samples == nil {
				return cell("n", "–")
			}
			return cell("n", n)
		}
		return h.Tr(
			reportpage.RowHeader(region.Region), cell("", region.Vote), cell("n", cmp.Or(r.shiftedAfter(&region), "–")),
			counted(region.Tally.Lookups), counted(region.Tally.Failed), counted(region.Tally.Late),
			cell("n", formatLatency(region.P50)), cell("n", formatLatency(region.P99)),
			reportpage.Pill(string(region.Verdict), region.Verdict.Text()), cell("why", why),
		)
	})
	columns := []string{"Region", "Vote", "#Shifted after", "#Lookups", "#Failed", "#Late", "#p50", "#p99", "Verdict", "Why"}
	return reportpage.Table("regions", "Region by region", "", columns, rows)
}

func (r *Report) eventTable(timeAxis axis) g.Node {
	var rows g.Group
	for _, e := range r.Events {
		rows = append(rows, h.Tr(
			reportpage.Cell("time", e.At.UTC().Format("15:04:05.000")),
			reportpage.Cell("time n", formatOffset(brief.About(e.At.Sub(timeAxis.zero)))),
			reportpage.RowHeader(e.Region), reportpage.Cell("what", e.What),
		))
	}
	return reportpage.Table("events", "What happened", "", []string{"Time (UTC)", "#After start", "Region", "What"}, rows)
}

// sanitized returns a copy of the report without control characters.
func (r *Report) sanitized() *Report {
	out := *r
	out.Reason, out.Actor = stripControls(r.Reason), stripControls(r.Actor)
	out.Detail, out.Scope = stripControls(r.Detail), stripControls(r.Scope)
	out.Why = printable(r.Why)
	out.Regions, out.Events = slices.Clone(r.Regions), slices.Clone(r.Events)
	for i := range out.Regions {
		region := &out.Regions[i]
		region.Reason = stripControls(region.Reason)
		region.Why = printable(region.Why)
	}
	for i := range out.Events {
		out.Events[i].What = stripControls(out.Events[i].What)
	}
	return &out
}

// ObjectiveWords says what the objective asks for.
func (r *Report) ObjectiveWords() string {
	return time.Duration(r.Objective).String() + " after the ramp, no answer points to " + r.Scope
}

func (r *Report) tiles() []reportpage.Tile {
	classOf := func(n uint64) string {
		switch {
		case r.Totals.Lookups == 0:
			return ""
		case n == 0:
			return "good"
		}
		return "bad"
	}
	out := []reportpage.Tile{{Value: formatNumber(float64(r.Totals.Failed)), Label: "failed lookups",
		Note: "of " + formatNumber(float64(r.Totals.Lookups)), Class: classOf(r.Totals.Failed)}}
	if r.hasObjective() {
		out = append(out, reportpage.Tile{Value: formatNumber(float64(r.Totals.Late)), Label: "late answers",
			Note: "pointed to " + r.Scope + " after the objective", Class: classOf(r.Totals.Late)})
	}
	if r.Totals.Requests.Total > 0 {
		out = append(out, r.requestTile())
	}
	if !r.Final { // the sums lack the regions that have not reported yet
		out = nil
	}
	slowest, where := time.Duration(0), ""
	for i := range r.Regions {
		if p := time.Duration(r.Regions[i].P99); p > slowest {
			slowest, where = p, r.Regions[i].Region
		}
	}
	if slowest > 0 {
		out = append(out, reportpage.Tile{Value: formatDuration(slowest), Label: "slowest p99", Note: "in " + where})
	}
	granted := 0
	for i := range r.Regions {
		if r.Regions[i].Vote == "granted" {
			granted++
		}
	}
	out = append(out, reportpage.Tile{Value: formatNumber(float64(granted)) + "/" + formatNumber(float64(len(r.Regions))), Label: "regions granted it",
		Note: "coordinated by " + r.Coordinator})
	if !r.Begun.IsZero() && !r.Ended.IsZero() {
		out = append(out, reportpage.Tile{Value: brief.About(r.Ended.Sub(r.Begun)).String(), Label: "from start to end",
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
