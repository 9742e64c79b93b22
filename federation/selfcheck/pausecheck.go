package selfcheck

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var codeReplicaPaused = problem.Replicas.Declare("replica-paused", problem.Warning|problem.Info, "Replica gets too little CPU",
	problem.See("../operate/observe.md#find-a-problem-and-its-cause"), problem.Has(problem.Misleads))

const (
	// Repeated pauses are a warning once they add up to warnFrom. Fewer can make a region look unreachable from explainFrom.
	warnFrom, explainFrom = 20 * time.Second, 2 * time.Second
	// The problem ends so long after the last pause.
	warnFor, explainFor = 30 * time.Second, 15 * time.Second
)

// PausesKind is that of the object in which a replica stores its [Pauses] while that is a warning. Its name is REGION/REPLICA. Other
// replicas cannot ask a paused one when they need to, but they have its object. Earlier releases pass it on unread.
const PausesKind catalog.ObjectKind = "replicapauses"

// Pauses describes the recent pauses of a replica. The zero value has none.
type Pauses struct {
	// Since is when they began, and Last is when the latest ended.
	Since time.Time `json:"since"`
	Last  time.Time `json:"last"`
	// The others describe the Period up to Last, which is about a minute at most.
	Period  time.Duration `json:"period"`
	Count   int           `json:"count"`
	Total   time.Duration `json:"total"`
	Longest time.Duration `json:"longest"`
}

// severity returns "" if the pauses are not worth a finding.
func (s Pauses) severity(now time.Time) string {
	switch ago := now.Sub(s.Last).Abs(); {
	case s.Count > 1 && s.Total >= warnFrom && ago < warnFor:
		return feature.Warning
	case s.Total >= explainFrom && ago < explainFor:
		return feature.Info
	}
	return ""
}

// Examine implements [feature.Snapshot]. It also reports the summaries that other replicas have stored.
func (s Pauses) Examine(facts *feature.Facts) (out []feature.Problem) {
	out = s.problems("replica "+facts.Replica, facts.Region, facts.Now)
	for _, o := range facts.Living(PausesKind) {
		region, replica, _ := strings.Cut(o.Name, "/")
		var stored Pauses
		switch {
		case region != o.Version.Region || json.Unmarshal(o.Spec, &stored) != nil:
		case region != facts.Region:
			out = append(out, stored.problems("replica "+o.Name, region, facts.Now)...)
		case replica != facts.Replica:
			out = append(out, stored.problems("replica "+replica, region, facts.Now)...)
		}
	}
	return out
}

func (s Pauses) problems(subject, region string, now time.Time) []feature.Problem {
	severity := s.severity(now)
	if severity == "" {
		return nil
	}
	return []feature.Problem{{
		Severity: severity,
		Code:     codeReplicaPaused,
		Subject:  subject,
		Affects:  feature.OfRegion(region),
		Expected: "its process runs without pauses",
		Found: fmt.Sprintf("its process did not run for %s within %s (%s of up to %s), so it missed heartbeats and deadlines",
			brief.About(s.Total), brief.About(s.Period), brief.Count(s.Count, "pause"), brief.About(s.Longest)),
		Action: "give it more CPU: raise or remove its CPU limit, or move it to a less busy machine; " +
			"also look for swapping, and for a virtual machine that was frozen",
		Since: s.Since,
	}}
}
