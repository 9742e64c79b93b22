package provenance

import (
	"strings"

	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/brief"
)

const (
	// revokeAction is the action of the audit entry for a revocation.
	revokeAction = "revoke-tainted"
	// reviewFor is how long after a taint "federator check" asks for a review.
	reviewFor = 7 * brief.Day
	// maxNamed limits the credentials that the plan of a taint names.
	maxNamed = 50
)

// Findings lists what an operator must review after a CA was tainted (declared stolen), or an operator was deleted.
type Findings struct {
	// Replicas joined with a token that a tainted credential created, and are still members.
	Replicas []TaintedReplica
	// Changes counts the entries of this region's audit trail that tainted credentials made.
	Changes int
	// Suspended credentials stem from a deleted operator.
	Suspended []Suspension
}

// TaintedReplica names a replica of [Findings].
type TaintedReplica struct{ Region, Name string }

// Findings returns what "federator check" reports.
func (t *Tracker) Findings() (f Findings) {
	f.Suspended = t.index().suspended()
	plan := t.Plan()
	for _, c := range t.tainted(plan) {
		if region, name := c.replica(); name != "" { // other kinds of credentials have no replica name
			f.Replicas = append(f.Replicas, TaintedReplica{region, name})
		}
	}
	if !t.recentlyTainted(plan) {
		return f
	}
	var entries []state.AuditEntry
	t.Region.Read(func(s *state.State) { entries = s.Audit(0) }) // all entries
	for _, e := range entries {
		if _, chain := Untag(e.From); chain.Tainted(plan) && !isBookkeeping(&e) {
			f.Changes++
		}
	}
	return f
}

func (t *Tracker) recentlyTainted(plan *rotation.Plan) bool {
	n := len(plan.Thefts)
	return n > 0 && t.Now().Sub(plan.Thefts[n-1].At) <= reviewFor
}

// NeedsReview reports whether an audit entry was made with a tainted credential, or records the revocation of one.
func (t *Tracker) NeedsReview(e *state.AuditEntry) bool {
	_, chain := Untag(e.From) // From ends with the chain of the entry's author
	taintedChange := chain.Tainted(t.Plan()) && !isBookkeeping(e)
	revocation := e.Action == string(state.TypeAudit) && strings.HasPrefix(e.Detail, revokeAction+":")
	return taintedChange || revocation
}

// isBookkeeping reports whether an entry is the write of a provenance object, which accompanies each new credential.
func isBookkeeping(e *state.AuditEntry) bool {
	provenancePrefix := Credential("").key().String()
	return e.Action == string(state.TypePutObject) && strings.HasPrefix(e.Target, provenancePrefix)
}

// Describe tells the operator which credentials a plan revokes, before the plan takes effect.
func (t *Tracker) Describe(plan *rotation.Plan) []string {
	var names []string
	for _, c := range t.tainted(plan) {
		if kind, _ := c.split(); kind != typeToken { // all open join tokens are revoked anyway
			names = append(names, string(c))
		}
	}
	const review = "Review the other changes made with the stolen CA in each region: federator audit --tainted"
	if len(names) == 0 {
		return []string{review}
	}
	return []string{
		"These credentials were created with an operator certificate of the stolen CA, directly or indirectly, and are revoked: " + brief.List(names, maxNamed) + ".",
		"The list omits unused join tokens, which are all revoked. To keep some of the listed credentials, limit the period with --since, or first run: federator ca keep CREDENTIAL...",
		review,
	}
}
