// Package evacuation moves traffic away from a region, a zone, a cluster or a service on request.
//
//	federator evacuate ──> Service ──> Raft ─┐
//	Evacuation in Kubernetes ─> objectsync ──┴─> catalog (times it) ──> locality (applies it)
//
// Each is stored as a [catalog.ScopedEvacuation]. The response names the unreachable regions, which cannot follow it yet.
package evacuation
