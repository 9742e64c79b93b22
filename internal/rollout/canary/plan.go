package canary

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
