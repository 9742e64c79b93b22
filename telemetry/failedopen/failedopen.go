// Package failedopen tells check which external processors fail while their policy lets the requests pass. No request fails
// then, so the golden signals show nothing.
package failedopen

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var codeProcessorSkipped = problem.Traffic.Declare("processor-skipped", problem.Warning, "Requests skip their external processor",
	problem.See("../ingress/edge-policies.md#extend-the-gateway"))

const listedFor = time.Minute

// Table has the processors that gateways have reported to one replica. The zero value is empty, and safe for concurrent use.
type Table struct {
	mu           sync.Mutex
	lastReported map[string]time.Time
}

// Note records that requests have skipped the processor of an existing policy.
func (t *Table) Note(processor string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.lastReported == nil {
		t.lastReported = map[string]time.Time{}
	}
	t.dropExpired(now)
	t.lastReported[processor] = now
}

func (t *Table) dropExpired(now time.Time) {
	maps.DeleteFunc(t.lastReported, func(_ string, at time.Time) bool { return now.Sub(at) > listedFor })
}

// Current returns the processors that were reported lately, in order.
func (t *Table) Current(now time.Time) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.dropExpired(now)
	return slices.Sorted(maps.Keys(t.lastReported))
}

// Examine implements [feature.Snapshot].
func (t *Table) Examine(facts *feature.Facts) (problems []feature.Problem) {
	for _, processor := range t.Current(facts.Now) {
		problems = append(problems, feature.Problem{
			Code:     codeProcessorSkipped,
			Subject:  processor,
			Expected: "the processor sees every request",
			Found:    "it is unreachable, fails or is too slow, and failOpen lets the requests pass without it",
			Action:   "check that the processor runs and lets the gateway call it, and read its log; to refuse such requests, remove failOpen",
			Affects:  feature.OfRegion(facts.Region),
		})
	}
	return problems
}
