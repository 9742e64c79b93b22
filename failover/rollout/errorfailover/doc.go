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
//
// There is one breaker for each zone, or for a region whose endpoints have no zone. Healthy clients
// call only their own region, so the rate to compare with usually comes from other regions'
// summaries. A version no longer counts once it has lost its weight or its requests have stopped.
// A new leader continues from the stored decision.
//
// Clients prefer their own zone, so a zone may get its first reported requests only when another
// zone's breaker opens. If those fail from the start, its breaker opens with the next report,
// without the usual wait. A region that fails as a whole is thus left about a second after its
// first zone. If all zones fail and no other region has load to compare with, the region gets one
// breaker, which begins with probing. A zone that no reporting client prefers gets no trial after
// the other zones have recovered, and its breaker closes one window after its pause.
package errorfailover
