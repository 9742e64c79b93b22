package diagnose

import (
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/problem"
)

var (
	codeLimitNear = problem.Declare("limit-near", problem.Warning, "Supported limit is nearly reached",
		"The federation has more than 90 % of a [supported limit](performance.md#limits).")
	codeLimitReached = problem.Declare("limit-reached", problem.Warning, "Supported limit is reached",
		"The federation has reached a [supported limit](performance.md#limits). Existing data keeps working, and further growth is "+
			"refused.")
)

// checkLimits reports each supported limit, such as the number of services, that is reached or nearly reached.
func (v *View) checkLimits() []feature.Problem {
	var out []feature.Problem
	for _, use := range v.Usage.Uses() {
		if !use.Near() {
			continue
		}
		p := feature.Problem{Severity: warning, Code: codeLimitNear, Subject: use.Resource + " of the " + use.Scope,
			Expected: "at most " + use.Limit.String(),
			Found:    use.Amount() + "; more will be refused at the limit", Action: "see what is in use: federator status; " + use.Remedy}
		if use.Reached() {
			p.Code, p.Found = codeLimitReached, use.Amount()+"; existing ones keep working, and more are refused"
		}
		out = append(out, p)
	}
	return out
}
