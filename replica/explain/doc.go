// Package explain answers "federator resolve" and "federator explain". It follows one request as its client and its
// servers would, and changes nothing.
//
//	a locality (resolve.go) ──────────────────────────────────┐
//	a request (request.go) ───────────────┐                   v
//	a call of a pod or machine (call.go) ─┼─> its rule ──> locality ──> its endpoints ──> serverport ──> verdicts
//	a URL at a Gateway (url.go) ──────────┘               (backends.go)                   (access.go)
//
// It makes no decision of its own. Package traffic matches the rules, locality chooses the endpoints, and serverport
// says what each server does with the call. Clients and servers are configured from the same results.
package explain
