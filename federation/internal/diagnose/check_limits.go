package diagnose

import "github.com/federator/federator/internal/feature"

// Problems limit-near, limit-reached (warning): The federation has more than 90 % of a [supported limit](performance.md#limits), or has
// reached it. At the limit, existing data keeps working and further growth is refused.

// checkLimits reports the resources that are near or at their supported limit.
func (v *View) checkLimits() []feature.Problem {
	var out []feature.Problem
	for _, use := range v.Usage.Uses() {
		if !use.Near() {
			continue
		}
		p := feature.Problem{Severity: warning, Code: "limit-near", Subject: use.Resource + " of the " + use.Scope,
			Expected: "at most " + use.Limit.String(), Found: use.Amount() + "; more will be refused at the limit", Action: "see what is in use: federator status; " + use.Remedy}
		if use.Reached() {
			p.Code, p.Found = "limit-reached", use.Amount()+"; existing ones keep working, and more are refused"
		}
		out = append(out, p)
	}
	return out
}
