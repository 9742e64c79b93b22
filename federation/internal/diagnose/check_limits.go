package diagnose

// Problems limit-near, limit-reached (warning): The federation has more than 90 % of a [supported limit](performance.md#limits), or has
// reached it. At the limit, existing data keeps working and further growth is refused.

// checkLimits reports the resources that are near or at their supported limit.
func (v *View) checkLimits() []problem {
	var out []problem
	for _, use := range v.Usage.Uses() {
		if !use.Near() {
			continue
		}
		p := problem{severity: warning, code: "limit-near", subject: use.Resource + " of the " + use.Scope,
			expected: "at most " + use.Limit.String(), found: use.Amount() + "; more will be refused at the limit", action: "see what is in use: federator status; " + use.Remedy}
		if use.Reached() {
			p.code, p.found = "limit-reached", use.Amount()+"; existing ones keep working, and more are refused"
		}
		out = append(out, p)
	}
	return out
}
