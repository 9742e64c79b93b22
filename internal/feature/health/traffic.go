package health

import (
	"fmt"

	"github.com/federator/federator/internal/feature"
)

// Problems requests-failing, connections-failing (warning): Clients report that [more than 1 % of the requests, or of the TCP
// connections](observe.md#health), to a service or an external service fail.

// A destination fails if more than one in failureOneIn of its requests or connections fail. The minimums keep
// a single failure of a service with little traffic from being reported.
const (
	failureOneIn = 100
	minAttempts  = 10
	minFailures  = 3
)

func fails(failures, attempts uint64) bool {
	return attempts >= minAttempts && failures >= minFailures && failures > attempts/failureOneIn
}

// requestsFail ignores the errors of proxyless clients unless most of their requests fail, as rollouts do by default.
func requestsFail(t Traffic) bool {
	mostlyFail := t.ProxylessErrors > t.ProxylessRequests/2 && fails(t.ProxylessErrors, t.ProxylessRequests)
	return mostlyFail || fails(t.Errors-min(t.Errors, t.ProxylessErrors), t.Requests-min(t.Requests, t.ProxylessRequests))
}

// CheckTraffic reports the destinations whose requests or connections fail. These are never errors, because any
// workload can lie in its reports.
func CheckTraffic(reported map[Destination]Traffic) (out []feature.Problem) {
	for to, t := range reported {
		if requestsFail(t) {
			out = append(out, failing(to, "requests", t.Errors, t.Requests))
		}
		if fails(t.Failures, t.Connections) {
			p := failing(to, "TCP connections", t.Failures, t.Connections)
			p.Code = "connections-failing"
			out = append(out, p)
		}
	}
	return out
}

func failing(to Destination, what string, failures, attempts uint64) feature.Problem {
	p := feature.Problem{Severity: feature.Warning, Code: "requests-failing", Subject: "service " + to.Name.String(),
		Expected: "at most 1% of its " + what + " fail",
		Found: fmt.Sprintf("%.1f%% of its %s failed recently (%d of %d), as clients report",
			100*float64(failures)/float64(attempts), what, failures, attempts),
		Action: "ignore this if a drill or a policy injects the failures; otherwise see which callers and regions have them: " +
			"federator top " +
			to.Name.String() + " --window 1m",
		Affects: feature.OfService(to.Name)}
	if to.External {
		p.Subject = "external " + p.Subject
		p.Affects = feature.Scope{Objects: []string{feature.ExternalName(to.Name)}}
	}
	return p
}
