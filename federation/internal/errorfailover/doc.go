// Package errorfailover decides when the clients of a region stop using a locality that fails their
// requests. It is a circuit breaker for whole localities, fed by load reports.
//
// [State.Step] is the decision, as a pure state machine. A [Runner] calls it on the region's
// leader, and stores the breakers that are not closed in an object that expires. Package locality
// applies that object for DNS, xDS and kube-proxy alike.
//
//	closed    -> open       the error rate stands out from that of another locality
//	closed    -> probing    the error rate is high, and nothing is known about other localities
//	probing   -> open       the trial share succeeds in the next locality
//	open      -> half-open  the pause has ended
//	half-open -> open       the trial share still fails, and the pause doubles
//	any       -> closed     the locality has recovered, or the errors are the same everywhere
package errorfailover
