package edgepolicy

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/pemfile"
)

const (
	maxInlineBytes    = 32 << 10
	maxAuthorityBytes = 16 << 10
	maxURLBytes       = 1024

	defaultKeySetAge  = time.Minute
	shortestKeySetAge = 3 * time.Second
	longestKeySetAge  = 24 * time.Hour
)

// The last label of the host starts with a letter, which rules out every way to write an IP address.
var jwksURL = regexp.MustCompile(`^https://((?:[-a-z0-9]{1,63}\.)*[a-z][-a-z0-9]{0,62})(?::([1-9][0-9]{0,4}))?` +
	`(?:/(?:[-A-Za-z0-9._~!$&'()*+,;=:@/?]|%[0-9A-Fa-f]{2})*)?$`)

// Server returns the host and the port of the URL.
//
// The author of a route chooses the URL, and the gateway calls it from inside the network. It must therefore be https.
// The request is then sent only to a server with a certificate for that name, which rules out plaintext ports such as
// a cloud's metadata service and Envoy's admin interface. Replicas never call it.
func (j JWKS) Server() (host string, port uint16, err error) {
	if len(j.URL) > maxURLBytes {
		return "", 0, fmt.Errorf("expected at most %d characters, found %d", maxURLBytes, len(j.URL))
	}
	if parts := jwksURL.FindStringSubmatch(j.URL); parts != nil && traffic.IsSubdomain(parts[1]) {
		if number, err := strconv.ParseUint(cmp.Or(parts[2], "443"), 10, 16); err == nil {
			return parts[1], uint16(number), nil
		}
	}
	return "", 0, errors.New("expected an https URL with a host name in lower case, such as https://login.example.com/jwks.json; " +
		"for a server without TLS, copy its keys to inline")
}

// ID identifies a key set with a URL. Policies that trust different authorities do not share it.
func (j JWKS) ID() string {
	sum := sha256.Sum256([]byte(j.URL + " " + j.CACertificates))
	return fmt.Sprintf("%x", sum[:16])
}

// Age returns MaxAge, or its default.
func (j JWKS) Age() time.Duration {
	if j.MaxAge == nil {
		return defaultKeySetAge
	}
	return time.Duration(*j.MaxAge)
}

// Authorities returns the CA certificates in plain PEM, or "" if there are none.
func (j JWKS) Authorities() (string, error) {
	return pemfile.Plain(j.CACertificates, maxAuthorityBytes)
}

// PublicKeys returns the inline key set with only the fields that Envoy needs. Envoy rejects the configuration of
// all tenants for one key set that it cannot read, so it never gets the text as it was written.
func (j JWKS) PublicKeys() (string, error) {
	if len(j.Inline) > maxInlineBytes {
		return "", fmt.Errorf("expected at most %d bytes, found %d", maxInlineBytes, len(j.Inline))
	}
	var written struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if json.Unmarshal([]byte(j.Inline), &written) != nil {
		return "", errors.New(`expected JSON of the form {"keys": [...]}`)
	}
	var set jose.JSONWebKeySet
	for i, data := range written.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(data) != nil {
			return "", fmt.Errorf("key %d is not a valid JSON Web Key of the type RSA, EC or OKP", i+1)
		}
		if !key.IsPublic() {
			return "", fmt.Errorf("key %d is private or symmetric, and a policy is not secret; list only public keys", i+1)
		}
		if key.Use == "enc" {
			continue
		}
		if err := checkSigningKey(key); err != nil {
			return "", fmt.Errorf("key %d: %w", i+1, err)
		}
		set.Keys = append(set.Keys, jose.JSONWebKey{Key: key.Key, KeyID: key.KeyID, Algorithm: key.Algorithm})
	}
	if len(set.Keys) == 0 {
		return "", errors.New("expected at least one key for signatures")
	}
	data, err := json.Marshal(set)
	return string(data), err
}

func checkSigningKey(key jose.JSONWebKey) error {
	var algorithms []string
	switch k := key.Key.(type) {
	case *rsa.PublicKey:
		if k.E != 65537 || k.N.Bit(0) == 0 || k.N.BitLen() < 2048 || k.N.BitLen() > 8192 {
			return errors.New("expected an RSA key of 2048 to 8192 bits with the exponent 65537")
		}
		algorithms = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"}
	case *ecdsa.PublicKey:
		algorithms = []string{"ES" + strconv.Itoa(min(k.Params().BitSize, 512))}
	case ed25519.PublicKey:
		algorithms = []string{"EdDSA"}
	default:
		return errors.New("expected the type RSA, EC or OKP")
	}
	if key.Algorithm != "" && !slices.Contains(algorithms, key.Algorithm) {
		return fmt.Errorf("expected the algorithm %s, found %.20q", strings.Join(algorithms, ", "), key.Algorithm)
	}
	if key.KeyID != "" && !printable.MatchString(key.KeyID) {
		return errors.New("expected a kid of at most 256 printable ASCII characters")
	}
	return nil
}
