// Package evacuation moves traffic away from a region, a zone, a cluster or a service on request.
//
//	federator evacuate ──> Service ──> Raft ─┐
//	Evacuation in Kubernetes ─> objectsync ──┴─> catalog (times it) ──> locality (applies it)
//
// The evacuation of all traffic from a whole region at once is a [catalog.Evacuation], which every release follows. Any
// other is a [catalog.ScopedEvacuation], which release 0.5 and older ignore. Their replicas do not prevent one, because
// an evacuation must work in an emergency. Instead, the response and check name the regions that cannot follow it.
package evacuation
