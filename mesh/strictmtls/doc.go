// Package strictmtls answers "federator mtls". Before it lets ports of a service require mTLS, it finds out which calls
// would then fail.
//
//	Policies.Require ──> serverport (routes and shared servers) ──> Surveyor (plaintext callers) ──> the region's Raft log
//
// The [Surveyor] asks every replica of the federation for the callers that still use plaintext, and for the pods without
// a sidecar.
package strictmtls
