package catalog

import "encoding/json"

// tokenOptionsProtocol is the Raft protocol that came with requireExpiration and jwks.maxAge of edge policies, and with
// their long lists of addresses.
const tokenOptionsProtocol = 16

// maxEarlierNetworks is the longest list of addresses that earlier releases accept.
const maxEarlierNetworks = 256

// hasTokenOptions reports whether an edge policy has one of those. An older replica would fail its requests, and
// could not receive a spec above [MaxSpec].
func hasTokenOptions(spec []byte) bool {
	if len(spec) > MaxSpec {
		return true
	}
	var policy struct {
		ClientAddresses struct{ Allow, Deny []string }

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
	return max(len(policy.ClientAddresses.Allow), len(policy.ClientAddresses.Deny)) > maxEarlierNetworks
}
