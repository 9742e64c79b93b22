package catalog

import "encoding/json"

// machineProtocol is the Raft protocol that came with machines that register themselves.
const machineProtocol = 14

// hasMachineScope reports whether a machine token has fields that an older replica would drop when it redeems the token.
func hasMachineScope(spec []byte) bool {
	var token struct{ Scope, Group json.RawMessage }
	return json.Unmarshal(spec, &token) == nil && (token.Scope != nil || token.Group != nil)
}
