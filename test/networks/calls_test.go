//go:build e2e

package networks

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"
)

// call is the result of one unary call, as a client prints it.
type call struct {
	Flow    string
	Number  int
	Started time.Time
	// Region and Pod answered the call. Caller is the SPIFFE ID that the pod saw.
	Region, Pod, Caller string
	Error               string
}

func (c *call) String() string {
	if c.Error != "" {
		return fmt.Sprintf("call %d at %s failed: %s", c.Number, c.Started.Format("15:04:05.000"), c.Error)
	}
	return fmt.Sprintf("call %d at %s reached %s in %s", c.Number, c.Started.Format("15:04:05.000"), c.Pod, c.Region)
}

// flow records the calls of one client to one service.
type flow struct {
	region, name string
	// usual lists the regions that answer while nothing is broken.
	usual []string

	mu    sync.Mutex
	calls []*call // by number; nil while in flight
}

func (f *flow) String() string { return f.region + " " + f.name }

// record reads the output of a client until it ends.
func record(output io.Reader, flows []*flow) {
	for lines := bufio.NewScanner(output); lines.Scan(); {
		c := new(call)
		if json.Unmarshal(lines.Bytes(), c) != nil {
			continue // the client was killed in the middle of a line
		}
		f := flows[slices.IndexFunc(flows, func(f *flow) bool { return f.name == c.Flow })]
		f.mu.Lock()
		f.calls = append(f.calls, make([]*call, max(0, c.Number+1-len(f.calls)))...)
		f.calls[c.Number] = c
		f.mu.Unlock()
	}
}

// since returns the calls that started after a time, with nil for those still in flight.
func (f *flow) since(t time.Time) []*call {
	f.mu.Lock()
	defer f.mu.Unlock()
	first := len(f.calls)
	for first > 0 && (f.calls[first-1] == nil || f.calls[first-1].Started.After(t)) {
		first--
	}
	return slices.Clone(f.calls[first:])
}

// streakLength is the number of consecutive calls that shows where a flow goes. A region that gets a
// fifth of the calls is missing from such a streak less than once in ten million times.
const streakLength = 80

// streak returns the latest run of consecutive calls that all match, and the calls before it. It
// fails if the run is too short, or if a later call does not match.
func streak(calls []*call, matches func(*call) bool) (before, run []*call, err error) {
	end := len(calls)
	for i := len(calls) - 1; i >= -1; i-- {
		if i >= 0 && calls[i] != nil && calls[i].Error == "" && matches(calls[i]) {
			continue
		}
		if end-i-1 >= streakLength {
			return calls[:i+1], calls[i+1 : end], nil
		}
		if i >= 0 && calls[i] != nil {
			return nil, nil, fmt.Errorf("%d calls ago, %v", len(calls)-i, calls[i])
		}
		end = i
	}
	return nil, nil, fmt.Errorf("too few of %d calls have been answered", len(calls))
}

type percentages map[string]float64

func (p percentages) String() string {
	var parts []string
	for _, key := range slices.Sorted(maps.Keys(p)) {
		parts = append(parts, fmt.Sprintf("%s %.0f %%", key, p[key]))
	}
	return strings.Join(parts, ", ")
}

// shares returns the percentage of the calls for each value of a key.
func shares(calls []*call, key func(*call) string) percentages {
	percent := percentages{}
	for _, c := range calls {
		percent[key(c)] += 100 / float64(len(calls))
	}
	return percent
}

func byRegion(c *call) string { return c.Region }
func byPod(c *call) string    { return c.Region + "/" + c.Pod }

// reaches waits until the calls of a flow succeed and reach exactly these regions. It logs how long
// after the event that began, and how many calls failed or still hung by then.
func (w *site) reaches(event time.Time, f *flow, regions ...string) {
	w.Helper()
	var before, run []*call
	w.Await(fmt.Sprint(f, " to reach ", regions), func() (err error) {
		if before, run, err = streak(f.since(event), func(c *call) bool { return slices.Contains(regions, c.Region) }); err != nil {
			return err
		}
		if found := shares(run, byRegion); len(found) != len(regions) {
			return fmt.Errorf("the calls reach %v", found)
		}
		return nil
	})
	// The change is complete when the last of the regions gets its first call.
	var complete time.Time
	for seen := map[string]bool{}; len(seen) < len(regions); run = run[1:] {
		seen[run[0].Region], complete = true, run[0].Started
	}
	lost := len(slices.DeleteFunc(before, func(c *call) bool { return c != nil && c.Error == "" }))
	w.Logf("%-26v reaches %-17s after %4.1f s; %d calls lost", f, fmt.Sprint(regions), complete.Sub(event).Seconds(), lost)
}

// recovers waits until every flow reaches its usual regions.
func (w *site) recovers(event time.Time) {
	w.Helper()
	for _, f := range w.flows {
		w.reaches(event, f, f.usual...)
	}
}

// divides waits until the latest 400 calls of a flow have these percentages, within 10 points. That is
// four standard deviations or more.
func (w *site) divides(event time.Time, f *flow, key func(*call) string, want percentages) {
	w.Helper()
	const sample, margin = 400, 10
	var found percentages
	w.Await(fmt.Sprintf("%v to be divided as %v", f, want), func() error {
		_, run, err := streak(f.since(event), func(c *call) bool { return want[key(c)] > 0 })
		if err != nil {
			return err
		}
		found = shares(run[max(0, len(run)-sample):], key)
		if len(run) < sample || !maps.EqualFunc(found, want, func(a, b float64) bool { return math.Abs(a-b) <= margin }) {
			return fmt.Errorf("found %v after %d calls", found, len(run))
		}
		return nil
	})
	w.Logf("%v is divided as %v", f, found)
}

// finished waits for the calls of a flow that started between a time and now, and returns them.
func (w *site) finished(began time.Time, f *flow) (calls []*call) {
	w.Helper()
	now := time.Now()
	w.Await(fmt.Sprint("the calls of ", f, " to end"), func() error {
		calls = f.since(began)
		end := slices.IndexFunc(calls, func(c *call) bool { return c == nil || c.Started.After(now) })
		if end < 0 || calls[end] == nil {
			return fmt.Errorf("%d of %d have ended", end, len(calls))
		}
		calls = calls[:end]
		return nil
	})
	return calls
}

// disruptions returns the calls since a time that failed or left their usual regions.
func (w *site) disruptions(began time.Time, flows ...*flow) (found []string) {
	w.Helper()
	total := 0
	for _, f := range flows {
		calls := w.finished(began, f)
		total += len(calls)
		if len(calls) == 0 {
			w.Fatalf("%v made no calls", f)
		}
		for _, c := range calls {
			if !slices.Contains(f.usual, c.Region) {
				found = append(found, fmt.Sprint(f, ": ", c))
			}
		}
	}
	w.Logf("%d of %d calls failed or left their usual regions", len(found), total)
	return found
}

// undisturbed fails the test if a call since a time has failed or left its usual regions.
func (w *site) undisturbed(began time.Time, flows ...*flow) {
	w.Helper()
	found := w.disruptions(began, flows...)
	for _, line := range found[:min(len(found), 20)] {
		w.Error(line)
	}
}
