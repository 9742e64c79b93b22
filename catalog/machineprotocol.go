package catalog

import "encoding/json"

// machineProtocol is the version of federator's Raft log format that added machines which register their own services.
const machineProtocol = 14

// hasMachineScope reports whether a machine's join token has a scope or a group. Such a token requires machineProtocol,
// because an older replica would drop those fields when it redeems the token.
func hasMachineScope(spec []byte) bool {
	var token struct{ Scope, Group json.RawMessage }
	return json.Unmarshal(spec, &token) == nil && (token.Scope != nil || token.Group != nil)
}
