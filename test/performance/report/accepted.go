package main

// acceptedCost is a row that is worse than in a release because of a decision. test/performance/README.md gives the reason.
type acceptedCost struct {
	commit, what string
}

// acceptedCosts has the highest ratio that each such row may have. Add one only after a measurement without the supposed
// cause, and delete those of a release when the next one is compared with.
var acceptedCosts = map[acceptedCost]float64{
	{"878fb5a2", "Until DNS answers, with 200,000 endpoints, after SIGTERM"}: 1.6,
	{"878fb5a2", "Until DNS answers, with 200,000 endpoints, after SIGKILL"}: 1.6,
	{"878fb5a2", "Its peak, including the first load"}:                       1.8,
}

// isAccepted reports whether a worse row stays within what was decided for it.
func (c comparison) isAccepted(commit string) bool {
	limit, listed := acceptedCosts[acceptedCost{commit, c.what}]
	return listed && c.ratio() <= limit
}
