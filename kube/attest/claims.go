package attest

import "github.com/federator/federator/kube/podtoken"

// Claims are the unverified claims of a token. A pod uses them to decide whether its own token
// is safe to send.
type Claims = podtoken.Claims

// Read parses a token's claims without verifying them. Errors never contain the token.
func Read(token string) (Claims, error) { return podtoken.Read(token) }
