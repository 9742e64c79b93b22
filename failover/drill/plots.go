package drill

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
)

// This file turns the samples of a [Report] into the charts of its HTML page. Each region's samples are consecutive buckets of
// length Step. A bucket counts DNS answers: Named by the region that they pointed to, and Scope those into the drill's scope.

// maxColours is how many regions beside the drilled one have a colour of their
// own; the others share one.
const maxColours = 7

func (r *Report) hasObjective() bool { return r.Kind == catalog.DrillEvacuate && r.Objective > 0 }

// palette assigns each region a CSS class, which is the same in all charts.
func palette(r *Report) (classes map[string]string, order []string) {
	names := map[string]bool{}
	for i := range r.Regions {
		region := &r.Regions[i]
		names[region.Region] = true
		if region.Samples == nil {
			continue
		}
		for _, b := range region.Samples.Buckets {
			for name := range b.Named {
				names[name] = true
			}
		}
	}
	classes = map[string]string{}
	next := 0
	for _, name := range slices.Sorted(maps.Keys(names)) {
		order = append(order, name)
		switch {
		case name == r.Region:
			classes[name] = "drilled"
		case next < maxColours:
			classes[name] = fmt.Sprintf("c%d", next)
			next++
		default:
			classes[name] = "rest"
		}
	}
	return classes, order
}

// span returns the time range of the charts: the drill and a margin on each side, as far as there are
// samples.
func (r *Report) span() axis {
	a := r.sampled()
	if r.Begun.IsZero() || !r.Ended.After(r.Begun) {
		return a
	}
	margin := max(r.Ended.Sub(r.Begun)/8, 2*time.Second)
	if from := r.Begun.Add(-margin); from.After(a.from) {
		a.from = from
	}
	if to := r.Ended.Add(margin); to.Before(a.to) {
		a.to = to
	}
	return a
}

// within returns the samples of the time that the charts show.
func (a axis) within(s *catalog.DrillSamples) *catalog.DrillSamples {
	if s == nil || s.Step <= 0 {
		return s
	}
	out, step := *s, time.Duration(s.Step)
	out.Buckets = nil
	for i, b := range s.Buckets {
		if from := s.Start.Add(time.Duration(i) * step); from.Before(a.from) || from.Add(step).After(a.to) {
			continue
		}
		if len(out.Buckets) == 0 {
			out.Start = s.Start.Add(time.Duration(i) * step)
		}
		out.Buckets = append(out.Buckets, b)
	}
	return &out
}

// sampled returns the time range for which there are samples.
func (r *Report) sampled() axis {
	a := axis{zero: r.Begun, from: r.Created, to: r.Made}
	if a.zero.IsZero() {
		a.zero = r.Created
	}
	if !r.Ended.IsZero() {
		a.to = r.Ended
	}
	// Allow for clock skew, but ignore times that are further away than the longest drill.
	near := func(t time.Time) bool { return t.Sub(a.zero).Abs() < 2*catalog.MaxDrill }
	for i := range r.Regions {
		s := r.Regions[i].Samples
		if s == nil || len(s.Buckets) == 0 || !near(s.Start) {
			continue
		}
		if s.Start.Before(a.from) {
			a.from = s.Start
		}
		if end := s.Start.Add(time.Duration(s.Step) * time.Duration(len(s.Buckets))); end.After(a.to) && near(end) {
			a.to = end
		}
	}
	for _, e := range r.Events {
		if e.At.After(a.to) && near(e.At) {
			a.to = e.At
		}
	}
	if !a.to.After(a.from) || !near(a.to) { // an axis needs a positive, plausible length
		a.to = a.from.Add(time.Second)
	}
	return a
}

func (r *Report) timelineChart(a axis) *chart {
	c := newChart("timeline", "When each region shifted",
		"One bar per region: when its traffic started to shift, had shifted, and returned", float64(max(1, len(r.Regions)))*rowHeight, a)
	for i := range r.Regions {
		region := &r.Regions[i]
		y := c.Top + float64(i)*rowHeight
		c.Rows = append(c.Rows, rowLabel{y + rowHeight/2 + 4, region.Region})
		for j, ack := range region.Acks { // an ack records when the region entered a phase
			to := a.to
			if j+1 < len(region.Acks) {
				to = region.Acks[j+1].At
			} else if ack.Phase == catalog.PhaseOver {
				continue // this ack only ends the previous bar
			} else if !r.Ended.IsZero() {
				to = r.Ended
			}
			x := a.x(ack.At)
			c.Bars = append(c.Bars, box{
				X: x, Y: y + 6, W: max(1, round(a.x(to)-x)), H: rowHeight - 12, Class: "phase-" + string(ack.Phase),
				Tooltip: fmt.Sprintf("%s: %s, %s", region.Region, ack.Phase, formatOffset(brief.About(ack.At.Sub(a.zero)))),
			})
		}
	}
	c.markTimes(r, a)
	return c
}

// answersChart draws a stacked chart of the regions that one region's answers pointed to.
func (r *Report) answersChart(region *RegionReport, a axis, classes map[string]string) *chart {
	c := newChart("answers-"+region.Region, "Lookups in "+region.Region,
		"Shares of the answers in "+region.Region+", by the region that they pointed to", plotHeight, a)
	xs, shares := r.shares(region.Samples, a)
	s := scale{c.Top, c.Bottom, 100}
	c.YTicks = s.ticks(func(v float64) string { return formatNumber(v) + " %" })
	names := slices.Sorted(maps.Keys(shares))
	slices.SortStableFunc(names, func(x, y string) int { // the drilled region is at the bottom of the stack
		return cmp.Compare(bit(y == r.Region), bit(x == r.Region))
	})
	below := make([]float64, len(xs))
	for _, name := range names {
		above := make([]float64, len(xs))
		for i := range xs {
			above[i] = below[i] + shares[name][i]
		}
		c.addArea(classes[name], name, xs, lists.Map(below, s.y), lists.Map(above, s.y))
		below = above
	}
	c.addTooltips(region.Samples, a, func(from, to int) (string, bool) { return describeBuckets(region.Samples, from, to, names) })
	c.markTimes(r, a)
	return c
}

// shares returns the middle of each bucket, and each region's percentage of its answers.
func (r *Report) shares(s *catalog.DrillSamples, a axis) (xs []float64, shares map[string][]float64) {
	shares = map[string][]float64{}
	for i := range s.Buckets {
		xs = append(xs, a.x(middle(s, i)))
		all := uint64(0)
		for _, n := range s.Buckets[i].Named {
			all += n
		}
		for name, n := range s.Buckets[i].Named {
			if shares[name] == nil {
				shares[name] = make([]float64, len(s.Buckets))
			}
			if all > 0 {
				shares[name][i] = 100 * float64(n) / float64(all)
			}
		}
	}
	return xs, shares
}

func middle(s *catalog.DrillSamples, i int) time.Time {
	return s.Start.Add(time.Duration(s.Step)*time.Duration(i) + time.Duration(s.Step)/2)
}

const maxTooltipsPerChart = 80

// addTooltips adds transparent boxes with tooltips, and marks the buckets with failed lookups.
func (c *chart) addTooltips(s *catalog.DrillSamples, a axis, tooltip func(from, to int) (string, bool)) {
	n := len(s.Buckets)
	bucketsPerBox := max(1, (n+maxTooltipsPerChart-1)/maxTooltipsPerChart)
	for from := 0; from < n; from += bucketsPerBox {
		to := min(n, from+bucketsPerBox)
		start := s.Start.Add(time.Duration(s.Step) * time.Duration(from))
		x := a.x(start)
		w := round(a.x(start.Add(time.Duration(s.Step)*time.Duration(to-from))) - x)
		text, failed := tooltip(from, to)
		text = formatOffset(brief.About(start.Sub(a.zero))) + ": " + text
		c.Hits = append(c.Hits, box{X: x, Y: c.Top, W: w, H: c.Bottom - c.Top, Class: "hit", Tooltip: text})
		if failed {
			c.Bars = append(c.Bars, box{X: x, Y: c.Top, W: max(2, w), H: 6, Class: "failure", Tooltip: text})
		}
	}
}

func describeBuckets(s *catalog.DrillSamples, from, to int, names []string) (tooltip string, anyFailed bool) {
	var lookups, failed uint64
	named := map[string]uint64{}
	for _, b := range s.Buckets[from:to] {
		lookups, failed = lookups+b.Lookups, failed+b.Failed
		for name, n := range b.Named {
			named[name] += n
		}
	}
	parts := []string{brief.Count(int(lookups), "lookup"), fmt.Sprintf("%d failed", failed)}
	for _, name := range names {
		parts = append(parts, fmt.Sprintf("%s %d", name, named[name]))
	}
	return strings.Join(parts, ", "), failed > 0
}

// drawSeries draws one line for each series and region.
func (r *Report) drawSeries(c *chart, a axis, classes map[string]string, label func(float64) string, values ...series) *chart {
	most := 0.0
	for i := range r.Regions {
		if s := r.Regions[i].Samples; s != nil {
			for j := range s.Buckets {
				for _, v := range values {
					most = max(most, v.of(&s.Buckets[j], time.Duration(s.Step)))
				}
			}
		}
	}
	scale := scaleTo(most, c.Top, c.Bottom)
	c.YTicks = scale.ticks(label)
	c.shadeHold(r, a)
	for _, v := range values {
		for i := range r.Regions {
			region := &r.Regions[i]
			if region.Samples == nil {
				continue
			}
			var xs, ys []float64
			for j := range region.Samples.Buckets {
				xs = append(xs, a.x(middle(region.Samples, j)))
				ys = append(ys, scale.y(v.of(&region.Samples.Buckets[j], time.Duration(region.Samples.Step))))
			}
			c.addLine(classes[region.Region]+v.class, region.Region+v.name, xs, ys)
		}
	}
	c.markTimes(r, a)
	return c
}

type series struct {
	class, name string // appended to the region's CSS class and name
	of          func(*catalog.SampleBucket, time.Duration) float64
}

// namedChart draws the answers that pointed to the drill's scope.
func (r *Report) namedChart(a axis, classes map[string]string) *chart {
	c := newChart("named", "Answers that pointed to "+r.Scope,
		"Answers per second that pointed to the drill's scope, by the region that served the lookup", plotHeight, a)
	return r.drawSeries(c, a, classes, formatNumber, series{of: func(b *catalog.SampleBucket, step time.Duration) float64 {
		return float64(b.Scope) / step.Seconds()
	}})
}

func (r *Report) latenciesChart(a axis, classes map[string]string) *chart {
	c := newChart("latency", "Time to answer, inside the replica",
		"The 50th and 99th percentile of the time to answer, by the region that served the lookup", plotHeight, a)
	micros := func(d catalog.Duration) float64 { return float64(d) / float64(time.Microsecond) }
	return r.drawSeries(c, a, classes, formatMicros,
		series{name: " p99", of: func(b *catalog.SampleBucket, _ time.Duration) float64 { return micros(b.P99) }},
		series{class: " dashed", name: " p50", of: func(b *catalog.SampleBucket, _ time.Duration) float64 { return micros(b.P50) }})
}
