// Package podtoken reads the projected service account token of a pod, and names its audiences.
// Package attest verifies such tokens.
package podtoken

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
)

// MaxToken is the maximum size of a token in bytes. Kubernetes tokens have about 1,200.
const MaxToken = 16 << 10

// UserPrefix starts the user name of a service account.
const UserPrefix = "system:serviceaccount:"

// Audience returns the token audience for the replicas of a trust domain.
func Audience(trustDomain string) string { return "federator." + trustDomain }

// GatewayAudience is the token audience of federator's own gateways.
const GatewayAudience = catalog.GatewayAccount

// Claims are the unverified claims of a token. A pod uses them to decide whether its own token
// is safe to send.
type Claims struct {
	Audiences []string
	Expires   time.Time
	// Namespace, ServiceAccount and Pod are empty unless the token is a service
	// account's, and bound to a pod.
	Namespace, ServiceAccount string
	Pod, PodUID               string
}

// wireClaims is the second part of a token (JWT, RFC 7519), as Kubernetes writes it.
type wireClaims struct {
	Audience   audiences `json:"aud"`
	Expires    float64   `json:"exp"`
	Subject    string    `json:"sub"`
	Kubernetes struct {
		Namespace string `json:"namespace"`
		Pod       struct {
			Name string `json:"name"`
			UID  string `json:"uid"`
		} `json:"pod"`
	} `json:"kubernetes.io"`
}

// audiences is a JSON string or list of strings.
type audiences []string

// UnmarshalJSON implements [json.Unmarshaler].
func (a *audiences) UnmarshalJSON(b []byte) error {
	var single string
	if json.Unmarshal(b, &single) == nil {
		*a = audiences{single}
		return nil
	}
	var many []string
	err := json.Unmarshal(b, &many)
	*a = many
	return err
}

// maxTime is the end of the year 9999 in seconds since 1970.
const maxTime = 253402300799

// Read parses a token's claims without verifying them. Errors never contain the token.
func Read(token string) (Claims, error) {
	if len(token) > MaxToken {
		return Claims{}, fmt.Errorf("the token has %d bytes: expected at most %d", len(token), MaxToken)
	}
	parts := strings.Split(token, ".")
	if len(parts) != 3 || parts[0] == "" || parts[2] == "" {
		return Claims{}, errors.New("token: expected a service account token, which has three parts separated by dots")
	}
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil {
		return Claims{}, errors.New("token: its second part is not base64url; it may be truncated")
	}
	var w wireClaims
	if err := json.Unmarshal(payload, &w); err != nil {
		return Claims{}, errors.New("token: its second part does not contain the claims of a service account token") // the cause may quote it
	}
	if w.Expires < 0 || w.Expires > maxTime {
		return Claims{}, errors.New("token: its expiry time is out of range")
	}
	c := Claims{Audiences: w.Audience, Pod: w.Kubernetes.Pod.Name, PodUID: w.Kubernetes.Pod.UID, Expires: time.Unix(int64(w.Expires), 0)}
	if rest, ok := strings.CutPrefix(w.Subject, UserPrefix); ok {
		c.Namespace, c.ServiceAccount, _ = strings.Cut(rest, ":")
	}
	return c, nil
}

// Check reports every reason not to send the token to a replica: it would be rejected, or it
// would also be valid for another service.
func (c Claims) Check(audience string, now time.Time) error {
	var errs []error
	if len(c.Audiences) != 1 || c.Audiences[0] != audience {
		errs = append(errs, fmt.Errorf("its audiences are %.200q: expected %q and no other, because the recipient could use it with another service; set audience: %s in the projected volume's serviceAccountToken", c.Audiences, audience, audience))
	}
	if c.Namespace == "" || c.ServiceAccount == "" {
		errs = append(errs, errors.New("it is not the token of a service account"))
	}
	if c.Pod == "" || c.PodUID == "" {
		errs = append(errs, errors.New("it is bound to no pod: expected the token of a projected volume (serviceAccountToken)"))
	}
	if !now.Before(c.Expires) {
		errs = append(errs, fmt.Errorf("it expired at %s, and the local time is %s: read the token directly from the projected volume, where the kubelet renews it, and not from a copy", stamp(c.Expires), stamp(now)))
	}
	if len(errs) == 0 {
		return nil
	}
	return fmt.Errorf("the token was not sent to anybody: %w", errors.Join(errs...))
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }
