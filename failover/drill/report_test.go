package drill

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
)

var update = flag.Bool("update", false, "rewrite the golden files")

const hostile = "<script>alert(1)</script>\"'&\x1b[31m\u202e\npower {{.}} work"

// passedDrill returns a successful drill of us-west with data from three regions. It ramps for 10 s, holds for 30 s and returns for
// 10 s. The samples extend 20 s beyond each end.
func passedDrill() Story {
	begun := noon.Add(time.Second)
	at := func(s float64) time.Time { return begun.Add(time.Duration(s * float64(time.Second))) }
	d := catalog.Drill{
		ID: "us-west-20261125-1200-k3f9", Kind: catalog.DrillEvacuate, Scope: catalog.Scope{Region: "us-west"}, Reason: "quarterly practice",
		Shape:     catalog.Shape{Ramp: seconds(10), Hold: seconds(30), Return: seconds(10)},
		Objective: seconds(5), Actor: "spiffe://acme.example/operator/ada", Region: "eu-central",
		Created: noon, State: catalog.DrillEnded, Begun: begun, Ended: at(50), Outcome: catalog.OutcomeSucceeded,
	}
	s := Story{
		Drill:   catalog.DrillView{Drill: d, Elapsed: d.Shape.Length(), Phase: catalog.PhaseOver},
		Regions: []string{"asia-east", "eu-central", "us-west"},
		Now:     at(120),
	}
	for i, region := range s.Regions {
		late := 0.12 + 0.1*float64(i)
		s.Drill.Ballots = append(s.Drill.Ballots, catalog.Ballot{
			Drill: d.ID, Region: region, Granted: true, Released: true, Scope: d.Scope, Elapsed: catalog.Duration(d.Shape.Length()),
			Acks: []catalog.PhaseAck{
				{Phase: catalog.PhaseRamp, At: at(late)},
				{Phase: catalog.PhaseHold, At: at(10 + late)},
				{Phase: catalog.PhaseReturn, At: at(40 + late)},
				{Phase: catalog.PhaseOver, At: at(50 + late)},
			},
		})
		s.Samples = append(s.Samples, regionSamples(d, region, i))
	}
	return s
}

func seconds(n int) catalog.Duration { return catalog.Duration(time.Duration(n) * time.Second) }

// regionSamples returns a region's samples, in which the share of us-west follows the shape of the drill.
func regionSamples(d catalog.Drill, region string, i int) catalog.DrillSamples {
	out := catalog.DrillSamples{Drill: d.ID, Region: region, Start: d.Begun.Add(-20 * time.Second), Step: seconds(1)}
	for s := -20; s < 70; s++ {
		share := float64(d.Shape.Share(time.Duration(s)*time.Second)) / 1e6
		if s < 0 {
			share = 0
		}
		lookups := uint64(90 + 10*i + (s*7+i*5)%9)
		west := uint64(float64(lookups) * (1 - share) * []float64{0.6, 0.15, 0.92}[i])
		b := catalog.SampleBucket{Lookups: lookups,
			Scope: west, Named: map[string]uint64{"us-west": west, "eu-central": lookups - west - lookups/20, "asia-east": lookups / 20},
			P50: catalog.Duration((60 + 5*i + (s*3)%7) * int(time.Microsecond)),
			P99: catalog.Duration((240 + 30*i + (s*37+i*11)%90) * int(time.Microsecond))}
		out.Buckets = append(out.Buckets, b)
	}
	return out
}

// failedDrill returns the same drill with failures: asia-east kept answering with us-west, lookups failed in us-west, and a real
// failure ended the drill. Its operator has entered malicious text.
func failedDrill() Story {
	s := passedDrill()
	d := &s.Drill
	d.Reason, d.Forced = hostile, true
	d.Ended = d.Begun.Add(31 * time.Second)
	d.Outcome = catalog.OutcomeAborted
	d.Detail = "service shop/checkout: it would leave 1 region serving, the policy asks for 2"
	d.End = &catalog.DrillEnd{Outcome: d.Outcome, Reason: d.Detail, At: d.Ended}
	for i := range d.Ballots {
		d.Ballots[i].Acks = append(d.Ballots[i].Acks[:2], catalog.PhaseAck{
			Phase: catalog.PhaseOver,
			At:    d.Ended.Add(80 * time.Millisecond),
		})
	}
	d.Ballots[0].End = d.End
	for i := 20; i < 60; i++ {
		b := &s.Samples[0].Buckets[i]
		b.Scope, b.Named["us-west"] = b.Lookups/4, b.Lookups/4
	}
	for i := 45; i < 51; i++ {
		s.Samples[2].Buckets[i].Failed = 3
	}
	s.Drill.Ballots[1].Granted, s.Drill.Ballots[1].Reason = false, hostile
	s.Samples = slices.Delete(s.Samples, 1, 2)
	return s
}

func golden(t *testing.T, name string, got []byte) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(path, got, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), string(got)); diff != "" {
		t.Errorf("%s: -want +got:\n%s", name, diff)
	}
}

func TestReportIsWrittenAsTextAndJSON(t *testing.T) {
	for name, s := range map[string]Story{"passed": passedDrill(), "failed": failedDrill()} {
		r := MakeReport(s)
		var text bytes.Buffer
		if err := r.Text(&text); err != nil {
			t.Fatal(err)
		}
		golden(t, name+".txt", text.Bytes())
		for i := range r.Regions { // keep the golden file small
			r.Regions[i].Samples = nil
		}
		b, err := json.MarshalIndent(r, "", "  ")
		if err != nil {
			t.Fatal(err)
		}
		golden(t, name+".json", append(b, '\n'))
	}
}

func TestReportJSONRoundTrip(t *testing.T) {
	r := MakeReport(failedDrill())
	b, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	var again Report
	if err := json.Unmarshal(b, &again); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(r, again); diff != "" {
		t.Errorf("-made +read:\n%s", diff)
	}
}

// The reason of the failed drill has a terminal escape, a right-to-left override, and a newline before "power". None may reach
// the terminal.
func TestReportTextHasNoControlCharacters(t *testing.T) {
	r := MakeReport(failedDrill())
	var text bytes.Buffer
	if err := r.Text(&text); err != nil {
		t.Fatal(err)
	}
	if strings.ContainsAny(text.String(), "\x1b\u202e") || strings.Contains(text.String(), "\npower") {
		t.Errorf("a reason got through as it is:\n%q", text.String())
	}
}

// Bucket i covers the second that begins i-20 s after the drill's start. So the ramp ends at bucket 30, the objective's deadline is
// at bucket 35, and traffic returns from bucket 60. The samples are those of asia-east, eu-central and us-west, in that order.
// A bucket's Scope counts the answers that pointed to us-west. Each case changes a drill that has passed.
func TestReportVerdict(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*Story)
		want   Verdict
		why    string // not checked if empty
	}{
		{
			name:   "a successful drill",
			change: func(*Story) {},
			want:   Passed,
			why:    "no lookup failed, and no answer pointed to us-west later than 5s after the ramp, in 3 regions",
		},
		{name: "answers within the objective", change: func(s *Story) { s.Samples[0].Buckets[34].Scope = 9 }, want: Passed},
		{
			// Bucket 35 now begins just before the deadline, so its answers may have come in time.
			name: "an answer in the second of the deadline",
			change: func(s *Story) {
				s.Samples[0].Start = s.Samples[0].Start.Add(-time.Millisecond)
				s.Samples[0].Buckets[35].Scope = 9
			},
			want: Passed,
		},
		{
			// Bucket 36 ends 7 s after the ramp.
			name:   "an answer after the deadline",
			change: func(s *Story) { s.Samples[0].Buckets[36].Scope = 1 },
			want:   Failed,
			why:    "asia-east: 1 answer still pointed to us-west after the objective of 5s; the last one came 7s after the ramp",
		},
		{name: "answers while traffic returns", change: func(s *Story) { s.Samples[0].Buckets[61].Scope = 9 }, want: Passed},
		{
			name: "an answer after the deadline, without an objective",
			change: func(s *Story) {
				s.Drill.Objective = 0
				s.Samples[0].Buckets[36].Scope = 1
			},
			want: Passed,
			why:  "no lookup failed, in 3 regions",
		},
		{
			name:   "a failed lookup",
			change: func(s *Story) { s.Samples[1].Buckets[25].Failed = 2 },
			want:   Failed,
			why:    "eu-central: 2 lookups failed",
		},
		{name: "a failed lookup before the drill", change: func(s *Story) { s.Samples[1].Buckets[3].Failed = 2 }, want: Passed},
		{
			name:   "a region without samples",
			change: func(s *Story) { s.Samples = s.Samples[:2] },
			want:   Unproven,
			why:    "us-west: the region has not reported its answers",
		},
		{
			name:   "a region without lookups",
			change: func(s *Story) { clear(s.Samples[1].Buckets) },
			want:   Unproven,
			why:    "eu-central: there were no lookups during the drill",
		},
		{
			name:   "an abort",
			change: func(s *Story) { s.Drill.Outcome, s.Drill.Detail = catalog.OutcomeAborted, "alarm errors: 7" },
			want:   Failed,
			why:    "it was aborted: alarm errors: 7",
		},
		{
			name: "a stop before the objective",
			change: func(s *Story) {
				s.Drill.Outcome, s.Drill.Ended = catalog.OutcomeStopped, s.Drill.Begun.Add(12*time.Second)
			},
			want: Unproven,
			why:  "an operator stopped the drill; asia-east: the drill ended before the objective could be measured",
		},
		{
			name: "a stop after the objective",
			change: func(s *Story) {
				s.Drill.Outcome, s.Drill.Ended = catalog.OutcomeStopped, s.Drill.Begun.Add(25*time.Second)
			},
			want: Passed,
		},
		{
			name: "a drill that goes on",
			change: func(s *Story) {
				s.Drill.State = catalog.DrillRunning
				s.Drill.Phase = catalog.PhaseHold
				s.Drill.Outcome = ""
				s.Drill.Ended = time.Time{}
			},
			want: Open,
			why:  "the drill has not ended yet",
		},
		{
			// No end was recorded, but the phase shows that the drill has run its course.
			name: "a drill whose coordinator is gone",
			change: func(s *Story) {
				s.Drill.State = catalog.DrillRunning
				s.Drill.Outcome = ""
				s.Drill.Ended = time.Time{}
			},
			want: Passed,
		},
		{
			name: "a drill that was refused",
			change: func(s *Story) {
				s.Drill.Begun = time.Time{}
				s.Drill.Outcome = catalog.OutcomeRefused
				s.Drill.Detail = "us-west: gate till is closed"
			},
			want: Unproven,
			why:  "it did not run: us-west: gate till is closed",
		},
		{
			// Only an evacuation has an objective.
			name: "an isolation",
			change: func(s *Story) {
				s.Drill.Kind = catalog.DrillIsolate
				s.Samples[0].Buckets[36].Scope = 1
			},
			want: Passed,
			why:  "no lookup failed, in 3 regions",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := passedDrill()
			tt.change(&s)
			r := MakeReport(s)
			if r.Verdict != tt.want || tt.why != "" && strings.Join(r.Why, "; ") != tt.why {
				t.Errorf("got %s %q, want %s %q", r.Verdict, r.Why, tt.want, tt.why)
			}
		})
	}
}

// Missing or implausible data must not make a report fail, divide by zero, or grow very large.
func TestReportWithSparseData(t *testing.T) {
	for name, s := range map[string]Story{
		"nothing": {},
		"pending": {
			Drill: catalog.DrillView{Drill: catalog.Drill{ID: "d", Created: noon, State: catalog.DrillPending}},
			Now:   noon,
		},
		"samples of no length": {Drill: passedDrill().Drill, Samples: []catalog.DrillSamples{{Region: "us-west"}}, Now: noon},
		"samples from elsewhere": {
			Drill:   passedDrill().Drill,
			Samples: []catalog.DrillSamples{{Region: "mars", Step: 1, Buckets: make([]catalog.SampleBucket, 3)}},
			Now:     noon,
		},
	} {
		r := MakeReport(s)
		var out bytes.Buffer
		if err := r.Text(&out); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if err := r.HTML(&out); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if out.Len() > 100_000 {
			t.Errorf("%s: got %d bytes, want at most 100,000", name, out.Len())
		}
		if strings.Contains(out.String(), "NaN") || strings.Contains(out.String(), "Inf") {
			t.Errorf("%s: the report contains NaN or Inf", name)
		}
	}
}

// The time axis covers the drill and a small margin, even if the samples cover much more.
func TestChartsOfAShortDrillShowTheDrill(t *testing.T) {
	s := passedDrill() // the drill covers 50 s of the 90 s with samples
	r := MakeReport(s)
	a := r.span()
	drill, shown := r.Ended.Sub(r.Begun), a.to.Sub(a.from)
	// The margin is an eighth of the drill on each side, which makes 5/4 in all.
	if shown < drill || shown > drill*4/3 {
		t.Errorf("expected charts of a drill of %s, and a little around it, found %s", drill, shown)
	}
	page, timeAxis := r.forPage()
	classes, _ := palette(page)
	for _, c := range page.answersCharts(timeAxis, classes) {
		if len(c.Shares) != 3 {
			t.Errorf("%s: expected the shares of three regions, found %d", c.ID, len(c.Shares))
		}
		// The three stacked areas add up to 100 %: the lowest touches the bottom of the chart, and the highest its top.
		// The "x,y" points of an area start on its upper edge, and end on its lower edge.
		ground, top := strings.Fields(c.Shares[0].Points), strings.Fields(c.Shares[2].Points)
		if !strings.HasSuffix(ground[len(ground)-1], fmt.Sprintf(",%g", c.Bottom)) || !strings.HasSuffix(top[0], fmt.Sprintf(",%g", c.Top)) {
			t.Errorf("%s: expected shares that fill it, found %s to %s of %g to %g", c.ID, ground[len(ground)-1], top[0], c.Bottom, c.Top)
		}
	}
}

// Ten regions each report the maximum number of sample buckets, with answers that point to all ten. The page stays within 1 MiB.
func TestReportHTMLSizeIsLimited(t *testing.T) {
	s := passedDrill()
	s.Regions, s.Samples = nil, nil
	for i := range 10 {
		g := catalog.DrillSamples{Region: fmt.Sprintf("region-%d", i), Start: s.Drill.Begun, Step: seconds(1)}
		for range catalog.MaxSampleBuckets {
			named := map[string]uint64{} // the number of answers that point to each region
			for j := range 10 {
				named[fmt.Sprintf("region-%d", j)] = uint64(j)
			}
			g.Buckets = append(g.Buckets, catalog.SampleBucket{Lookups: 45, Named: named})
		}
		s.Samples = append(s.Samples, g)
	}
	r := MakeReport(s)
	var out bytes.Buffer
	if err := r.HTML(&out); err != nil || out.Len() > 1<<20 {
		t.Errorf("got the error %v and %d bytes, want a page of at most 1 MiB", err, out.Len())
	}
}

func TestFormatNumberChoosesAUnit(t *testing.T) {
	for v, want := range map[float64]string{
		0: "0", 0.25: "0.25", 999: "999", 999.5: "1k", 1234: "1.23k", 999_499: "999k", 999_500: "1M", 1e6: "1M", 25e8: "2.5G",
	} {
		if got := formatNumber(v); got != want {
			t.Errorf("%v: expected %s, found %s", v, want, got)
		}
	}
}
