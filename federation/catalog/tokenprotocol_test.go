package catalog

import "testing"

// The options requireExpiration and jwks.maxAge came with protocol 16. They must be found in any provider, here the second.
func TestProtocolForJWTOptions(t *testing.T) {
	for provider, want := range map[string]int{
		`{"issuer": "a", "jwks": {"url": "https://a"}}`: ObjectKind("edgepolicy").Protocol(),
		`{"requireExpiration": true}`:                   16,
		`{"jwks": {"maxAge": "10s"}}`:                   16,
	} {
		if found := ObjectKind("edgepolicy").ProtocolFor([]byte(`{"jwt": {"providers": [{}, ` + provider + `]}}`)); found != want {
			t.Errorf("%s: expected protocol %d, found %d", provider, want, found)
		}
	}
}
