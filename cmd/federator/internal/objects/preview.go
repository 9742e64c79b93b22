package objects

import (
	"fmt"
	"strings"

	"github.com/federator/federator/internal/api/kindspb"
)

// previewReport is the JSON form of a [kindspb.Preview]: the recent calls that a change of policies would refuse.
type previewReport struct {
	Calls      []refusedCall `json:"calls"`
	MoreCalls  bool          `json:"moreCalls,omitempty"`
	Problems   []string      `json:"problems,omitempty"`
	Unknown    []string      `json:"unknown,omitempty"`
	NeedsForce bool          `json:"needsForce"`
}

type refusedCall struct {
	Caller    string  `json:"caller"`
	Region    string  `json:"region"`
	Service   string  `json:"service"`
	Cluster   string  `json:"cluster,omitempty"`
	PerSecond float64 `json:"perSecond"`
	Unit      string  `json:"unit"`
	Reason    string  `json:"reason"`
	Condition string  `json:"condition,omitempty"`
}

func reportOfPreview(p *kindspb.Preview) previewReport {
	r := previewReport{[]refusedCall{}, p.GetMoreCalls(), p.GetProblems(), p.GetUnknown(), p.GetNeedsForce()}
	for _, c := range p.GetCalls() {
		r.Calls = append(r.Calls, refusedCall{
			Caller: c.GetCaller(), Region: c.GetRegion(), Service: c.GetService(), Cluster: c.GetCluster(),
			PerSecond: c.GetPerSecond(), Unit: c.GetUnit(), Reason: c.GetReason(), Condition: c.GetCondition(),
		})
	}
	return r
}

func writePreview(text *strings.Builder, p *kindspb.Preview) {
	var certain, possible []string
	for _, c := range p.GetCalls() {
		if c.GetCondition() == "" { // the refusal is unconditional
			certain = append(certain, c.Describe())
		} else {
			possible = append(possible, c.Describe())
		}
	}
	section := func(heading string, lines []string) {
		if len(lines) > 0 {
			fmt.Fprintf(text, "\n%s:\n  %s\n", heading, strings.Join(lines, "\n  "))
		}
	}
	if len(p.GetCalls()) == 0 {
		text.WriteString("\nNone of the calls that were reported in the last 5 minutes would be refused.\n")
	}
	section("These calls of the last 5 minutes would be refused", certain)
	section("These calls may be refused", possible)
	if p.GetMoreCalls() {
		text.WriteString("\nMore calls are affected than are listed.\n")
	}
	section("Problems", p.GetProblems())
	section("Not known", p.GetUnknown())
	if p.GetNeedsForce() {
		text.WriteString("\nThe change requires --force.\n")
	}
}
