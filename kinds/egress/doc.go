// Package egress is the folder of calls that leave the federation.
//
//	EgressPolicy ─> egress ─> localcatalog, machinecatalog ─┐
//	ExternalService ─> external (resolves its host names) ──┴─> mesh/sidecarxds ─> the sidecar, which enforces both
//	EgressGateway ─> gateway ─> grants (who may reach what) ─> egressxds ─> the gateway, which enforces them again
//
// This package decides which addresses outside the cluster the programs of a namespace may call. It has the spec of an
// EgressPolicy, its validation, and the combination of a namespace's policies.
package egress
