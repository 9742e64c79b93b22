package workloads

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/source/setmerge"
)

var codeMachineToken = problem.Services.Declare("machine-token", problem.Warning|problem.Info, "Token does not admit new machines",
	problem.See("../failover/machines.md#autoscaling-groups"))

const (
	// refusalsFor is how long a refusal is reported, unless a token is created to replace the refused one.
	refusalsFor = 10 * time.Minute
	// A group token is reported in the last quarter of its lifetime, but at most warnBefore its end.
	warnBefore = 7 * 24 * time.Hour
)

// TokenRefusal is the last refusal of new machines with one token.
type TokenRefusal struct {
	From, Reason string
	Count        int
	At           time.Time
}

// TokenRefusals has the recent refusals by the ID of the token. Anyone can present an unknown token, so those share the ID "".
type TokenRefusals map[string]TokenRefusal

// refusalLog keeps the [TokenRefusals] of one replica. The zero value is ready.
type refusalLog struct {
	mu     sync.Mutex
	recent TokenRefusals
}

// noteRefusal ignores a machine that was admitted before, because only an operator's revocation refuses that.
func (w *Workloads) noteRefusal(attempt enroll.MachineAttempt, record machinetoken.Record, err error) {
	if !errors.Is(err, enroll.ErrMachineToken) || errors.Is(err, errMachineRevoked) || attempt.Ticket != "" {
		return
	}
	id := attempt.TokenID
	if w.Members.Catalog.Object(token.MachineKey(id)) == nil || record.Workload != "" && !attempt.Secret.Matches(record.SecretHash) {
		id = ""
	}
	l := &w.refusals
	l.mu.Lock()
	defer l.mu.Unlock()
	now := w.Certs.Clock.Now()
	maps.DeleteFunc(l.recent, func(_ string, r TokenRefusal) bool { return now.Sub(r.At) >= refusalsFor })
	if l.recent == nil {
		l.recent = TokenRefusals{}
	}
	reason := strings.TrimPrefix(err.Error(), enroll.ErrMachineToken.Error()+": ")
	l.recent[id] = TokenRefusal{From: attempt.Origin, Reason: brief.Clip(reason, 300, "..."), Count: l.recent[id].Count + 1, At: now}
}

// Snapshot returns the state for check.
func (w *Workloads) Snapshot() feature.Snapshot {
	w.refusals.mu.Lock()
	defer w.refusals.mu.Unlock()
	return maps.Clone(w.refusals.recent)
}

// storedRecord is a token that has not been revoked.
type storedRecord struct {
	machinetoken.Record
	region  string
	written time.Time
}

func tokensOf(facts *feature.Facts) map[string]storedRecord {
	tokens := map[string]storedRecord{}
	for _, o := range facts.Living(token.MachineKey("").Kind) {
		t := storedRecord{region: o.Version.Region, written: time.Unix(0, o.Version.HLC)}
		if json.Unmarshal(o.Spec, &t.Record) == nil {
			tokens[o.Name] = t
		}
	}
	return tokens
}

// Examine implements [feature.Snapshot].
func (refusals TokenRefusals) Examine(facts *feature.Facts) []feature.Problem {
	tokens := tokensOf(facts)
	hasSuccessor := func(workload string, succeeds func(storedRecord) bool) bool {
		for _, t := range tokens {
			if t.region == facts.Region && (workload == "" || t.Workload == workload) && succeeds(t) {
				return true
			}
		}
		return false
	}
	problems := map[string]feature.Problem{}
	for id, machines := range machinesByToken(facts, tokens) {
		t := tokens[id]
		outlasts := func(other storedRecord) bool { return other.Group != nil && other.Expires.After(t.Expires) }
		if t.Expires.Sub(facts.Now) < min(warnBefore, t.Expires.Sub(t.written)/4) && !hasSuccessor(t.Workload, outlasts) {
			problems[id] = expiring(id, t, machines, facts.Now)
		}
	}
	for id, r := range refusals {
		// A revoked token no longer has a workload, and a single-use token of any workload would hide it too easily.
		isNewer := func(other storedRecord) bool {
			return other.written.After(r.At) && (tokens[id].Workload != "" || other.Group != nil)
		}
		if facts.Now.Sub(r.At) < refusalsFor && !hasSuccessor(tokens[id].Workload, isNewer) {
			problems[id] = refusing(id, tokens[id], r, facts.Region)
		}
	}
	return slices.Collect(maps.Values(problems))
}

// machinesByToken counts the registered endpoints of the region's group tokens.
func machinesByToken(facts *feature.Facts, tokens map[string]storedRecord) map[string]int {
	counts := map[string]int{}
	if len(tokens) == 0 {
		return counts
	}
	count := func(b *catalog.Backend) {
		for i := 0; b.Region == facts.Region && i < len(b.Set.Endpoints); i++ {
			if id := setmerge.TokenOf(b.Set.Endpoints[i].Origin); tokens[id].Group != nil {
				counts[id]++
			}
		}
	}
	for _, s := range facts.Services {
		for i := range s.Backends {
			count(&s.Backends[i])
		}
	}
	return counts
}

func tokenProblem(id string, t storedRecord) feature.Problem {
	p := feature.Problem{
		Code:     codeMachineToken,
		Subject:  "token " + id,
		Expected: "it admits new machines",
		Action: "create another token with federator svid token create " + cmp.Or(t.Workload, "NAMESPACE/ACCOUNT") +
			", and put it where new machines get theirs; to see this one's scope, run: federator svid token list",
	}
	if t.Workload != "" {
		p.Subject += " of " + t.Workload
	}
	if t.Description != "" {
		p.Subject += fmt.Sprintf(" (%.60q)", t.Description)
	}
	return p
}

func expiring(id string, t storedRecord, endpoints int, now time.Time) feature.Problem {
	p := tokenProblem(id, t)
	tense := "expires"
	if !now.Before(t.Expires) { // the group may be complete; a refusal makes it a warning again
		p.Severity = feature.Info
		tense = "expired"
	}
	p.Found = fmt.Sprintf("it %s at %s; its machines keep their %s, but new ones are refused from then on",
		tense, t.Expires.UTC().Format(time.RFC3339), brief.Count(endpoints, "endpoint"))
	return p
}

func refusing(id string, t storedRecord, r TokenRefusal, region string) feature.Problem {
	p := tokenProblem(id, t)
	reason := r.Reason
	switch {
	case id == "":
		p.Severity = feature.Info
		p.Subject = "unknown tokens"
	case t.Workload == "":
		reason = "it was revoked"
	case t.region != region:
		reason = "it is valid only in region " + t.region
	}
	p.Found = fmt.Sprintf("new machines were refused %s, last from %s: %s", brief.Count(r.Count, "time"), r.From, reason)
	return p
}
