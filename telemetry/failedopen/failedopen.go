// Package failedopen tells check which external processors fail while their policy lets the requests pass. No request fails
// then, so the golden signals show nothing.
package failedopen

import (
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var codeProcessorSkipped = problem.Traffic.Declare("processor-skipped", problem.Warning, "Requests skip their external processor",
	problem.See("../ingress/edge-policies.md#extend-the-gateway"))

// Table has the processors that gateways have reported to one replica. The zero value is empty, and safe for concurrent use.
type Table struct{ feature.Recent[string] }

// Note records that requests have skipped the processor of an existing policy.
func (t *Table) Note(processor string, now time.Time) { t.Recent.Note(processor, now, time.Minute) }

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
