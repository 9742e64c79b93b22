package catalog

import "encoding/json"

// fixedOrderProtocol is the Raft protocol that came with [Policy.FixedOrder].
const fixedOrderProtocol = 16

// hasFixedOrder reports whether an older replica would send the clients of a policy to a standby region.
func hasFixedOrder(spec []byte) bool {
	var policy struct{ FixedOrder bool }
	return json.Unmarshal(spec, &policy) == nil && policy.FixedOrder
}
