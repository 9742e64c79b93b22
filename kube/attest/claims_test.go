package attest

import (
	"encoding/base64"
	"github.com/federator/federator/kube/podtoken"
	"strings"
	"testing"
	"time"
)

// unsignedToken returns a token with the given claims and a dummy signature.
func unsignedToken(claims string) string {
	return "eyJhbGciOiJSUzI1NiJ9." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + ".c2lnbmF0dXJl"
}

const validClaims = `{"aud":["federator.acme.example"],"exp":1893553445,"sub":"system:serviceaccount:shop:web",` +
	`"kubernetes.io":{"namespace":"shop","pod":{"name":"web-0","uid":"u1"},"serviceaccount":{"name":"web","uid":"u2"}}}`

var beforeExpiry = time.Unix(1893553445, 0).Add(-time.Minute)

// A pod sends its token only if it is an unexpired, pod-bound service account token whose only audience is federator. Each case
// breaks one rule, mostly by replacing text in validClaims.
func TestClaimsCheck(t *testing.T) {
	c, err := Read(unsignedToken(validClaims))
	if err != nil || c.Namespace != "shop" || c.ServiceAccount != "web" || c.Pod != "web-0" || c.PodUID != "u1" {
		t.Fatalf("expected the namespace, account and pod of validClaims, found %+v, %v", c, err)
	}
	if err := c.Check(audience, beforeExpiry); err != nil {
		t.Error(err)
	}

	// A JWT may give a single audience as a string instead of a list.
	single := strings.Replace(validClaims, `["federator.acme.example"]`, `"federator.acme.example"`, 1)
	if c, err := Read(unsignedToken(single)); err != nil || c.Check(audience, beforeExpiry) != nil {
		t.Errorf("expected an audience as a string to be accepted, found %+v, %v", c, err)
	}
	for name, tt := range map[string]struct {
		from, to  string // the text to replace in validClaims, and its replacement
		now       time.Time
		wantError string
	}{
		"for the API server": {
			from:      `["federator.acme.example"]`,
			to:        `["https://kubernetes.default.svc"]`,
			now:       beforeExpiry,
			wantError: "audience: federator.acme.example",
		},
		"for others too": {
			from:      `["federator.acme.example"]`,
			to:        `["federator.acme.example","vault"]`,
			now:       beforeExpiry,
			wantError: "no other",
		},
		"no audience":     {from: `"aud"`, to: `"x"`, now: beforeExpiry, wantError: "no other"},
		"a user's token":  {from: "system:serviceaccount:shop:web", to: "jo", now: beforeExpiry, wantError: "service account"},
		"bound to no pod": {from: `"pod"`, to: `"node"`, now: beforeExpiry, wantError: "bound to no pod"},
		"expired":         {now: beforeExpiry.Add(time.Hour), wantError: "it expired at 2030-01-02T03:04:05Z"},
		"no expiry":       {from: `"exp"`, to: `"x"`, now: beforeExpiry, wantError: "it expired"},
	} {
		c, err := Read(unsignedToken(strings.Replace(validClaims, tt.from, tt.to, 1)))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if err := c.Check(audience, tt.now); err == nil || !strings.Contains(err.Error(), tt.wantError) ||
			!strings.Contains(err.Error(), "not sent") {
			t.Errorf("%s: expected an error with %q, found %v", name, tt.wantError, err)
		}
	}
	if err := (Claims{}).Check(audience, beforeExpiry); strings.Count(err.Error(), "\n") < 3 {
		t.Errorf("expected a line for each of the four problems of empty claims, found %v", err)
	}
}

// Even a malformed token may be a secret. "hunter2" stands for that secret, and must not appear in the error.
func TestReadDoesNotQuoteMalformedToken(t *testing.T) {
	for name, text := range map[string]string{
		"nothing": "", "a word": "hunter2-hunter2", "two parts": "hunter2.hunter2", "four parts": "hunter2.a.b.c",
		"not base64": "a.hunter2!.c", "not JSON": "a." + base64.RawURLEncoding.EncodeToString([]byte("hunter2")) + ".c",
		"a wrong type": unsignedToken(`{"exp":"hunter2"}`), "an expiry out of range": unsignedToken(`{"exp":1e300}`),
		"no signature": strings.TrimSuffix(unsignedToken(validClaims), "c2lnbmF0dXJl"),
		"too long":     strings.Repeat("hunter2", podtoken.MaxToken),
	} {
		_, err := Read(text)
		if err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: expected an error that does not quote the token, found %v", name, err)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add(unsignedToken(validClaims))
	f.Add(unsignedToken(`{"aud":null,"exp":-1}`))
	f.Add("a.b.c")
	f.Add("...")
	f.Fuzz(func(t *testing.T, token string) {
		c, err := Read(token)
		if err != nil {
			return
		}
		if len(token) > podtoken.MaxToken || c.Expires.Year() > 9999 {
			t.Fatalf("accepted %d bytes, %s", len(token), c.Expires)
		}
		_ = c.Check(audience, beforeExpiry)
	})
}
