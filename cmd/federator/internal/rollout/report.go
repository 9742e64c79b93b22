package rollout

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"
	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/failover/reportpage"
)

func (a *app) reportCmd() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use: "report [ROLLOUT]", Short: "Print the evidence of each step and region, by default of the newest rollout", Args: usage.Args(cobra.MaximumNArgs(1)),
		Example:     "  federator rollout report shop/checkout -o html --file report.html",
		Annotations: map[string]string{usage.Formats: "text json yaml html"},
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := a.get(cmd.Context(), usage.OptionalArg(args))
			if err != nil {
				return err
			}
			var report bytes.Buffer
			if err := writeReport(&report, s, a.Format); err != nil {
				return err
			}
			if file == "" || file == "-" {
				_, err = output.SafeWriter(a.Out).Write(report.Bytes())
				return err
			}
			if err := os.WriteFile(file, report.Bytes(), 0o600); err != nil {
				return fmt.Errorf("cannot write the report: %w; choose another path with --file", err)
			}
			a.Progress(fmt.Sprintf("the report of rollout %s (%s) is in %s", s.ID, s.State, file))
			return nil
		},
	}
	cmd.Flags().StringVar(&file, "file", "", "write the report to this file instead of standard output")
	return cmd
}

// stepRow holds what one region measured during one step, for the new version and for the stable one.
type stepRow struct {
	canary.Step
	Region, Began, Errors, StableErrors, Latency, StableLatency, Result string
}

func stepRows(s canary.Status) (rows []stepRow) {
	for _, b := range s.Ballots { // each region records its progress in a ballot
		for _, step := range b.Steps {
			e := step.Evidence // the measurements; Canary is the new version
			row := stepRow{
				Step: step, Region: b.Region, Began: sinceStart(s, step.Started), Result: cmp.Or(string(step.Verdict), "open"),
				Errors: errorRate(e.Canary), StableErrors: errorRate(e.Stable), Latency: latency(e.Canary), StableLatency: latency(e.Stable),
			}
			if e.FromBaseline { // the stable version got too few requests in this step, so its earlier figures were used
				row.StableErrors += " (earlier)"
			}
			if step.Verdict == "" && s.State.Ended() {
				row.Result = "undecided"
			}
			rows = append(rows, row)
		}
	}
	slices.SortStableFunc(rows, func(a, b stepRow) int {
		return cmp.Compare(s.Position(a.Region, a.Number), s.Position(b.Region, b.Number))
	})
	return rows
}

// notes returns the {label, text} lines that the report prints below the settings and the state ([facts]).
func notes(s canary.Status, rows []stepRow) [][2]string {
	all := [][2]string{{"cost", fmt.Sprintf("%s answered %d requests; %d failed, %d more than at the stable version's error rate",
		s.To(), s.Cost.Requests, s.Cost.Errors, s.Cost.ExtraErrors)}}
	if !slices.ContainsFunc(rows, func(r stepRow) bool { return r.Evidence.Canary.Latency+r.Evidence.Canary.P99 > 0 }) {
		all = append(all, [2]string{"latency", "not measured; it needs callers behind Envoy, ORCA in the servers, or --latency-query"})
	}
	return all
}

func writeReport(w io.Writer, s canary.Status, format string) error {
	rows := stepRows(s)
	switch format {
	case output.JSON, output.YAML:
		data, err := output.Encode(s, format)
		if err == nil {
			_, err = w.Write(data)
		}
		return err
	case "html":
		return writeHTML(w, s, rows)
	}
	p := output.NewPrinter(w)
	for _, fact := range append(facts(s), notes(s, rows)...) {
		p.Line("%s\t%s", fact[0], fact[1])
	}
	p.Gap()
	p.Row("STEP", "SHARE", "REGION", "BEGAN", "REQUESTS", "ERRORS", "STABLE", "LATENCY", "STABLE", "HEALTHY", "VERDICT")
	for _, r := range rows {
		p.Row(r.Number, fmt.Sprint(r.Percent, " %"), r.Region, r.Began, r.Evidence.Canary.Requests, r.Errors, r.StableErrors, r.Latency, r.StableLatency,
			fmt.Sprintf("%d/%d", r.Evidence.Healthy, r.Evidence.Endpoints), r.Result)
	}
	return p.End()
}

// writeHTML writes the report as a self-contained page.
func writeHTML(w io.Writer, s canary.Status, rows []stepRow) error {
	cell := reportpage.Cell
	var steps, events g.Group
	for _, r := range rows {
		meter := h.Meter(h.Max("100"), h.Value(fmt.Sprint(r.Percent)), h.Aria("hidden", "true"))
		steps = append(steps, h.Tr(
			cell("", r.Number), reportpage.RowHeader(r.Region), h.Td(h.Class("time"), meter, g.Textf(" %v %%", r.Percent)),
			cell("n", r.Began), cell("n", r.Evidence.Canary.Requests), cell("n", r.Errors), cell("n", r.StableErrors),
			cell("n", r.Latency), cell("n", r.StableLatency), cell("n", fmt.Sprintf("%d/%d", r.Evidence.Healthy, r.Evidence.Endpoints)),
			reportpage.Pill(classOf(string(r.Result)), string(r.Result)),
		))
	}
	if len(steps) == 0 {
		steps = g.Group{h.Tr(h.Td(h.ColSpan("11"), g.Text("No region has begun a step.")))}
	}
	for _, e := range progress(s) {
		events = append(events, h.Tr(cell("time n", sinceStart(s, e.at)), reportpage.RowHeader(e.region), cell("what", e.text)))
	}
	stepColumns := []string{
		"Step", "Region", "Share", "#Began", "#Requests", "#Errors", "#Stable errors", "#Latency", "#Stable latency", "#Healthy", "Verdict",
	}
	return reportpage.Page{
		Kind:         "rollout",
		Title:        "Rollout of " + describe(&s.Rollout),
		Verdict:      string(s.State),
		VerdictClass: classOf(string(s.State)),
		Why:          []string{outcome(s)},
		Tiles:        costTiles(s),
		Sections: []g.Node{
			reportpage.Table("steps", "Evidence by step and region",
				"What each region’s xDS clients reported. Error rates weigh all callers equally.", stepColumns, steps),
			reportpage.Facts("Rollout settings", append(facts(s), notes(s, rows)...)),
			reportpage.Table("events", "What happened", "", []string{"#After start", "Region", "What"}, events),
		},
		Footer: "Each time comes from the clock of the region that recorded it.",
	}.Write(w)
}

// classOf returns the CSS class of a state or a verdict.
func classOf(stateOrVerdict string) string {
	classes := map[string]string{"finished": "passed", "passed": "passed", "failed": "failed", "rolled-back": "failed", "refused": "failed"}
	return cmp.Or(classes[stateOrVerdict], "open")
}

func costTiles(s canary.Status) []reportpage.Tile {
	extra := reportpage.Tile{Value: fmt.Sprint(s.Cost.ExtraErrors), Label: "extra errors", Note: "beyond the stable version’s error rate"}
	if classOf(string(s.State)) == "failed" {
		extra.Class = "bad"
	}
	return []reportpage.Tile{
		{Value: fmt.Sprint(s.Cost.Requests), Label: "requests", Note: "went to the new version during the steps"},
		{Value: fmt.Sprint(s.Cost.Errors), Label: "errors", Note: "among those requests"},
		extra,
	}
}
