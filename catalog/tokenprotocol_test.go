package catalog

import "testing"

// ProtocolFor returns the protocol version that all replicas need before an object can be written. The JWT options requireExpiration
// and jwks.maxAge came with version 16. Without them, an edge policy requires only the version of its kind. An empty provider comes
// first, to show that the later providers are examined too.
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
