package catalog

import "encoding/json"

// hasMachineScope reports whether a machine's join token has a scope or a group. Such a token requires raftprotocol.Machines,
// because an older replica would drop those fields when it redeems the token.
func hasMachineScope(spec []byte) bool {
	var token struct{ Scope, Group json.RawMessage }
	return json.Unmarshal(spec, &token) == nil && (token.Scope != nil || token.Group != nil)
}
