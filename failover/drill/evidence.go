package drill

import (
	"encoding/json"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/failover/ledger"
)

// EvidenceKind is that of the objects whose spec is an [Evidence], named by [catalog.BallotName].
const EvidenceKind catalog.ObjectKind = "drill-calls"

// Evidence is what one region has found out about the calls during a drill.
type Evidence struct {
	// Complete is false until the region has judged the last calls.
	Complete bool `json:"complete"`
	// Calls and Services count what was judged.
	Calls    uint64 `json:"calls"`
	Services int    `json:"services"`
	// TestRequests counts those of the calls that the region has sent itself, and Succeeded those that succeeded in the hold.
	TestRequests uint64 `json:"testRequests,omitempty"`
	Succeeded    uint64 `json:"succeeded,omitempty"`
	// Baseline is the length of the time before the drill with which the calls were compared.
	Baseline catalog.Duration `json:"baseline"`
	// Partial is true if a part of the drill was not judged, because the region's leader changed.
	Partial bool `json:"partial,omitempty"`
	// Worse has the strongest finding first. Unlisted counts what it leaves out.
	Worse    []calljudge.Finding `json:"worse,omitempty"`
	Unlisted int                 `json:"unlisted,omitempty"`
	// ToldToLeave has the services whose DNS provider was told to leave, and had time to follow.
	ToldToLeave []string `json:"toldToLeave,omitempty"`
	// Ledger is empty in any region but that of the scope. It is nil if a release before 0.9 has written the evidence.
	Ledger *ledger.Result `json:"ledger,omitempty"`
	earlierEvidence
	// Final is set by the coordinating region, once all evidence has arrived or is overdue. It never changes.
	Final *Judgement `json:"final,omitempty"`
}

// Judgement is the verdict of a drill, with its reasons.
type Judgement struct {
	Verdict Verdict  `json:"verdict"`
	Why     []string `json:"why"`
}

// EvidenceKey returns the key of a region's evidence.
func EvidenceKey(drill, region string) catalog.ObjectKey {
	return catalog.ObjectKey{Kind: EvidenceKind, Name: catalog.BallotName(drill, region)}
}

// StoredEvidence returns a region's evidence for a drill, or nil. It ignores what another region has written in its name.
func StoredEvidence(c *catalog.Catalog, drill, region string) *Evidence {
	var e Evidence
	o := c.Object(EvidenceKey(drill, region))
	if o == nil || o.Deleted || o.Version.Region != region || json.Unmarshal(o.Spec, &e) != nil {
		return nil
	}
	if e.Ledger != nil {
		e.earlierEvidence = earlierEvidence{}
	}
	return &e
}

// Encode returns the evidence as the spec of an object. It shortens the lists until they fit.
func (e Evidence) Encode() []byte {
	const maxWorse, maxEntries = 20, 200
	e.Unlisted += max(0, len(e.Worse)-maxWorse)
	e.Worse = e.Worse[:min(len(e.Worse), maxWorse)]
	spec, _ := json.Marshal(e) // its numbers are finite
	if e.Ledger == nil {
		return spec
	}
	// A replica of 0.8 cannot read the ledger, and would report during an upgrade that the drill has passed.
	e.Unmoved = []string{"its evidence can be read only by a replica of release 0.9 or later"}
	for keep := maxEntries; ; keep /= 2 {
		e.Ledger = e.Ledger.Shortened(keep)
		if spec, _ = json.Marshal(e); len(spec) <= catalog.MaxSpec || keep == 1 {
			return spec
		}
	}
}
