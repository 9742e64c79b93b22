// Package evacuation moves traffic away from a region, a zone, a cluster or a service on request.
//
//	federator evacuate ──> Service ──> Raft ─┐
//	Evacuation in Kubernetes ─> objectsync ──┴─> catalog (times it) ──> locality (applies it)
//
// The evacuation of all traffic from a whole region at once is a [catalog.Evacuation]. Any other is a
// [catalog.ScopedEvacuation]. The response names the unreachable regions, which cannot follow it yet.
package evacuation
