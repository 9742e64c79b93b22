package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/internal/host/cpuwait"
)

// The deadlines that the scenario enforces.
const (
	healthChangeWithin = 2 * time.Second
	regionOut          = 5 * time.Second
	regionBack         = 10 * time.Second
	staleWithin        = 10 * time.Second
	evacuateWithin     = 2 * time.Second
	policyWithin       = 5 * time.Second
	// quiet is how long an address must be absent to count as gone. It exceeds the DNS timeout.
	quiet = 1500 * time.Millisecond
)

// measurement is one result of the scenario.
type measurement struct {
	what   string
	since  time.Time
	took   time.Duration
	bound  time.Duration // 0 means that only err counts
	note   string
	err    error
	waited time.Duration // CPU starvation that excuses a missed deadline
}

func (f *measurement) ok() bool { return f.err == nil && (f.bound == 0 || f.took < f.bound) }

// Story runs the failure scenario on a started Lab, and measures how the DNS answers change.
type Story struct {
	*Lab
	watch        *Watch
	waits        cpuwait.Waits
	measurements []measurement
	drills       int // number of drills started
}

// ErrStory means that a step of the scenario failed.
var ErrStory = errors.New("the scenario failed")

// RunStory runs the scenario and prints its results. It returns a wrapped [ErrStory] if a step fails.
func RunStory(ctx context.Context, l *Lab) error {
	l.mu.Lock()
	l.verbose = true // the scenario shows its commands
	l.mu.Unlock()
	record := cpuwait.Keep(l.runningProcesses)
	defer record.End()
	s := &Story{Lab: l, watch: newWatch(l, 50*time.Millisecond, name("checkout", l), name("catalog", l)), waits: record.Longest}
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { s.watch.run(ctx) })
	watching.Go(func() { l.keepCalling(ctx) })
	err := s.runSteps(ctx)
	cancel()
	watching.Wait()
	s.summarize()
	return err
}

func name(service string, l *Lab) string { return service + ".shop.svc." + l.Zone + "." }

// runSteps runs the steps of the scenario until one fails.
func (s *Story) runSteps(ctx context.Context) error {
	for _, c := range []struct {
		title string
		run   func(context.Context) error
	}{
		{"look up from every region", s.lookUp},
		{"share shop/catalog between us-west and eu-central", s.share},
		{"an endpoint of shop/checkout in us-west fails, and recovers", s.failEndpoint},
		{"us-west dies: its replicas and its endpoints", s.killRegion},
		{"us-west loses its replicas only", s.killControlPlane},
		{"eu-central loses its leader, then a follower", s.killReplicas},
		{"us-west is evacuated", s.evacuate},
		{"at its peak, stock/inventory cannot lose eu-central, so that drill is refused", s.refuseDrill},
		{"a drill rehearses the loss of us-west", s.runDrillStep},
	} {
		s.progress("== %s", c.title)
		if err := s.runStep(ctx, c.run, s.awaitRecovery); err != nil {
			return fmt.Errorf("%w: %s: %w", ErrStory, c.title, err)
		}
	}
	return ctx.Err()
}

func (s *Story) record(f measurement) {
	f.judge(s.waits)
	s.measurements = append(s.measurements, f)
	s.progress("   %s", f.describe())
}

// describe returns the result with its deadline, and marks one that has not passed.
func (f *measurement) describe() string {
	text := f.what + ": " + f.found()
	if f.bound > 0 {
		text += fmt.Sprintf(" (limit %v)", f.bound)
	}
	switch {
	case f.waited > 0:
		return fmt.Sprintf("%s; not judged: a process waited %v for a CPU", text, f.waited.Round(time.Millisecond))
	case !f.ok():
		return "FAILED: " + text
	}
	return text
}

func (f *measurement) found() string {
	switch {
	case f.err != nil:
		return f.err.Error()
	case f.bound == 0:
		return f.note
	case f.note == "":
		return f.took.Round(time.Millisecond).String()
	}
	return fmt.Sprintf("%v, %s", f.took.Round(time.Millisecond), f.note)
}

func (f *measurement) expected() string {
	if f.bound == 0 {
		return "no error"
	}
	return "under " + f.bound.String()
}

// failures returns an error for every failed measurement that CPU starvation does not excuse.
func failures(measurements []measurement) error {
	var errs []error
	for i := range measurements {
		if f := &measurements[i]; !f.ok() && f.waited == 0 {
			errs = append(errs, fmt.Errorf("%s: expected %s, found %s", f.what, f.expected(), f.found()))
		}
	}
	return errors.Join(errs...)
}

// summarize counts the results, and repeats those that have not passed.
func (s *Story) summarize() {
	others := slices.DeleteFunc(slices.Clone(s.measurements), func(m measurement) bool { return m.ok() })
	s.Say("\n%d of %d checks passed, with %d DNS lookups in %v.",
		len(s.measurements)-len(others), len(s.measurements), len(s.watch.lookups), time.Since(s.began).Round(time.Second))
	for _, m := range others {
		s.Say("  %s", m.describe())
	}
}

// catalogPolicy lets two regions share shop/catalog, so that its answers in other
// regions show whether us-west serves.
const catalogPolicy = `apiVersion: federator.dev/v1alpha1
kind: ResolutionPolicy
metadata: {namespace: shop, name: catalog}
spec:
  service: catalog
  weights:
    - {place: us-west, weight: 1}
    - {place: eu-central, weight: 1}
`

func (s *Story) share(ctx context.Context) error {
	path := filepath.Join(s.dir, "catalog-policy.yaml")
	if err := os.WriteFile(path, []byte(catalogPolicy), 0o600); err != nil {
		return err
	}
	start := time.Now()
	if _, err := s.Federator(ctx, "apply", "-f", path, "--socket", s.in("asia-east")[1].Socket); err != nil {
		return err
	}
	// Every replica of the other regions now shows us-west among its answers.
	return s.measureReturn(ctx, "a policy applied in asia-east takes effect everywhere", start, policyWithin, "catalog", s.outside("us-west"))
}
