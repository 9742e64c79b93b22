package canary

import (
	"math"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
)

// Status is a rollout with the figures that reports derive from it.
type Status struct {
	*View
	// EndedAt is zero while the rollout is open.
	EndedAt time.Time `json:"ended,omitzero"`
	// Percents has the new version's current share for the clients of each region.
	Percents map[string]int32 `json:"percents"`
	Cost     Cost             `json:"cost"`
	// Warnings are about the effect of the command that returned the status.
	Warnings []string `json:"warnings,omitempty"`
}

// Cost counts the reported requests that the new version answered during the steps.
type Cost struct {
	Requests uint64 `json:"requests"`
	Errors   uint64 `json:"errors"`
	// ExtraErrors are those beyond what the stable version's error rate would have caused.
	ExtraErrors uint64 `json:"extraErrors"`
}

// Status derives the figures of a rollout.
func (v *View) Status() Status {
	s := Status{View: v, EndedAt: v.Ended(), Percents: map[string]int32{}}
	var expected float64
	for _, b := range v.Ballots {
		s.Percents[b.Region] = v.Percent(b.Region)
		for _, step := range b.Steps {
			e := step.Evidence
			s.Cost.Requests += e.Canary.Requests
			s.Cost.Errors += e.Canary.Errors
			expected += float64(e.Canary.Requests) * float64(e.Stable.Errors) / float64(max(1, e.Stable.Requests))
		}
	}
	s.Cost.ExtraErrors = uint64(max(0, math.Round(float64(s.Cost.Errors)-expected)))
	return s
}

// Summary is one line of a list of rollouts.
type Summary struct {
	ID      string       `json:"id"`
	Service traffic.Name `json:"service"`
	From    traffic.Name `json:"from"`
	To      traffic.Name `json:"to"`
	State   State        `json:"state"`
	// Active is true if this rollout chose the backend that answers for the service now.
	Active   bool             `json:"active"`
	Percents map[string]int32 `json:"percents"`
	Created  time.Time        `json:"created"`
	Actor    string           `json:"actor"`
	// Reason says why the rollout ended without finishing.
	Reason string `json:"reason,omitempty"`
}

// Summaries returns a line for each retained rollout.
func (h History) Summaries() (all []Summary) {
	for _, v := range h.Rollouts {
		s := Summary{
			ID: v.ID, Service: v.Service, From: v.From, To: v.To(), State: v.State, Active: v.ID == h.Active.Rollout,
			Percents: v.Status().Percents, Created: v.Created, Actor: v.Actor,
		}
		if v.Abort != nil {
			s.Reason = v.Abort.Reason
		}
		all = append(all, s)
	}
	return all
}

// Plan says what a request for a rollout would do.
type Plan struct {
	Rollout Rollout `json:"rollout"`
	// Unneeded says why nothing would start: the new version is active already, or the request
	// repeats an earlier one. Existing is that rollout, or the one that was just started.
	Unneeded string `json:"unneeded,omitempty"`
	Existing *View  `json:"existing,omitempty"`
	// Problems keep the rollout from starting. Warnings may make it wait.
	Problems []string     `json:"problems,omitempty"`
	Warnings []string     `json:"warnings,omitempty"`
	Regions  []RegionPlan `json:"regions,omitempty"`
}

// RegionPlan describes a region whose clients would go through the steps.
type RegionPlan struct {
	Region string `json:"region"`
	// Known is false if the region's load reports are not available.
	Known bool `json:"known"`
	// PerSecond is the rate at which the region's clients report requests to the service.
	PerSecond  float64 `json:"perSecond"`
	HasLatency bool    `json:"hasLatency"`
	// Healthy of the new version's Endpoints for these clients are healthy.
	Healthy   int `json:"healthy"`
	Endpoints int `json:"endpoints"`
}
