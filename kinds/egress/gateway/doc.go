// Package gateway has the kind EgressGateway: Envoys through which the calls to some external services leave the federation.
//
// The Envoys are the endpoints of an ordinary federated service, so health, locality, evacuations and drills apply to them.
// The object adds what only an admin may decide: who uses them, in which regions, and which private networks they reach.
package gateway
