package bundle

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

// The paths of OpenID Connect's documents, below the issuer.
const DiscoveryPath, KeysPath = "/.well-known/openid-configuration", "/keys"

// ErrNoIssuer says why there are no such documents.
var ErrNoIssuer = errors.New("no issuer is set; set one in the authority region with federator ca set --issuer URL")

// ValidateIssuer applies OpenID Connect Discovery, section 3.
func ValidateIssuer(issuer string) error {
	if err := ValidateURL(issuer); err != nil {
		return err
	}
	// Some clouds compare it letter by letter, and others drop the slash first.
	if strings.ContainsAny(issuer, "?#") || strings.HasSuffix(issuer, "/") {
		return fmt.Errorf("expected a URL without a query, a fragment or a trailing slash, found %q", issuer)
	}
	return nil
}

// Discovery tells a relying party where the keys of an issuer are.
func Discovery(issuer string) ([]byte, error) {
	if issuer == "" {
		return nil, ErrNoIssuer
	}
	return json.Marshal(map[string]any{
		"issuer": issuer, "jwks_uri": issuer + KeysPath,
		// Required, although nobody logs in here.
		"authorization_endpoint":   "urn:federator:workloads",
		"response_types_supported": []string{"id_token"}, "subject_types_supported": []string{"public"},
		"id_token_signing_alg_values_supported": []jose.SignatureAlgorithm{jose.RS256},
	})
}

// OpenIDKeys has the JWT keys of the own bundle. Relying parties skip a key whose use is not sig.
func (b Bundle) OpenIDKeys() ([]byte, error) {
	return json.Marshal(jose.JSONWebKeySet{Keys: b.jwks("sig", string(jose.RS256))})
}
