package health

import (
	"fmt"

	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/problem"
)

var codeRequestsRejected = problem.Declare("requests-rejected", problem.Warning|problem.Info, "Service rejects nearly all requests",
	"A service answers nearly all its requests with a 4xx status. It is a warning if it declares identities and is called in "+
		"plaintext, because a server that expects TLS answers so.")

// minRejected is how many recent requests must have got a 4xx status from the server.
const minRejected = 20

// MayRejectAll reports whether the servers may have answered nearly all recent requests with a 4xx status.
func (t Traffic) MayRejectAll() bool { return t.Rejected >= minRejected && 4*t.Rejected >= t.Requests }

// checkRejected reports a service that serves nearly nobody, although it has no errors. Some 4xx are routine.
func checkRejected(to Destination, t Traffic) []feature.Problem {
	recent := t.recent()
	if recent.Rejected < minRejected || !isTotal(recent.Rejected, recent.Requests) {
		return nil
	}
	p := problemOf(to, codeRequestsRejected)
	p.Severity = feature.Info
	p.Expected = "it serves some of its requests"
	p.Found = fmt.Sprintf("it has answered %d of %d recent requests with a 4xx status", recent.Rejected, recent.Requests)
	p.Action = "unless its callers expect that, see the paths and statuses: federator tap " + to.Name.String() + " --failed"
	if t.Expected.Servers.declareIdentities() && isTotal(recent.RejectedInPlaintext, recent.Rejected) {
		p.Severity = feature.Warning
		p.Found += "; it declares identities but does not require mTLS, so it is called in plaintext, which a server that expects TLS rejects"
		p.Action = "if its servers expect TLS, run federator mtls require " + to.Name.String() + "; otherwise see the statuses: " +
			"federator tap " + to.Name.String() + " --failed"
	}
	return []feature.Problem{p}
}
