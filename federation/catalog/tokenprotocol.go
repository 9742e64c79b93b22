package catalog

import "encoding/json"

// tokenOptionsProtocol is the Raft protocol that came with requireExpiration and jwks.maxAge of edge policies.
const tokenOptionsProtocol = 16

// hasTokenOptions reports whether an edge policy has one of those fields. An older replica would fail its requests.
func hasTokenOptions(spec []byte) bool {
	var policy struct {
		JWT struct {
			Providers []struct {
				RequireExpiration json.RawMessage
				JWKS              struct{ MaxAge json.RawMessage }
			}
		}
	}
	if json.Unmarshal(spec, &policy) != nil {
		return false
	}
	for _, p := range policy.JWT.Providers {
		if p.RequireExpiration != nil || p.JWKS.MaxAge != nil {
			return true
		}
	}
	return false
}
