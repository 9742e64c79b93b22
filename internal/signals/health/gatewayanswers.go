package health

import (
	"fmt"

	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/policy/traffic"
)

// checkOwnAnswers reports a gateway that fails requests which reach no service. Its other answers, such as 404 to a
// scanner, say nothing about how many may fail.
func checkOwnAnswers(to Destination, t Traffic) []feature.Problem {
	failed := t.recent().where(func(o Outcome) bool { return o.Cause.IsError() })
	if len(failed) == 0 || t.Errors < minFailures {
		return nil
	}
	leading := common(mostFrequent(failed, func(o Outcome) string { return string(o.Cause) }))
	return []feature.Problem{{
		Severity: feature.Warning,
		Code:     codeRequestsFailing,
		Subject:  "gateway " + to.Name.String(),
		Expected: "it answers no request with an error of its own",
		Found:    fmt.Sprintf("it has failed %d requests itself recently: %s", total(failed), leading.Cause.Meaning()),
		Action:   nextStep(to, leading) + "; see which rules fail: federator top " + to.Name.String() + " --by route,cause",
		Affects:  feature.Scope{Objects: []string{feature.GatewayName(traffic.Name(to.Name))}},
	}}
}
