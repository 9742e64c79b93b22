package identity

import (
	"errors"
	"strings"
	"testing"

	"github.com/federator/federator/test/support/must"
)

func TestIDRoundTrip(t *testing.T) {
	for text, want := range map[string]ID{
		"spiffe://acme.example/federator/us-west/a1": ReplicaID(td, "us-west", "a1"),
		"spiffe://acme.example/operator/jo.doe":      OperatorID(td, "jo.doe"),
		"spiffe://acme.example/ns/shop/sa/web.front": WorkloadID(td, "shop", "web.front"),
		"spiffe://acme.example":                      AuthorityID(td),
	} {
		got := must.Get(ParseIDString(text))
		if got != want || got.String() != text || got.URL().String() != text {
			t.Errorf("%s: expected %+v, found %+v", text, want, got)
		}
	}
}

func TestParseIDRejectsOtherForms(t *testing.T) {
	for _, s := range []string{
		"",
		"%",
		"acme.example",
		"http://acme.example/operator/jo",
		// The trust domain is missing or invalid.
		"spiffe:///operator/jo",
		"spiffe://ACME/operator/jo",
		"spiffe://acme.example:80/operator/jo",
		"spiffe://u@acme.example/operator/jo",
		// The path has too few or too many segments.
		"spiffe://acme.example/",
		"spiffe://acme.example/operator",
		"spiffe://acme.example/operator/",
		"spiffe://acme.example/operator/a/b",
		"spiffe://acme.example/federator/us-west",
		"spiffe://acme.example/ns/shop/web",
		// A segment is invalid.
		"spiffe://acme.example/federator/US/a",
		"spiffe://acme.example/federator/us-west/a.b",
		"spiffe://acme.example/federator/us-west/..",
		"spiffe://acme.example/operator/%61",
		"spiffe://acme.example/operator/" + strings.Repeat("a", maxID),
		// The URI has a query or a fragment.
		"spiffe://acme.example/federator/us-west/a?x",
		"spiffe://acme.example/operator/jo#x",
	} {
		if id, err := ParseIDString(s); err == nil {
			t.Errorf("%.60q: accepted as %+v", s, id)
		}
	}
	if _, err := ParseID(nil); err == nil {
		t.Error("no URI: accepted")
	}
	for _, bad := range []string{"", "Acme", "spiffe://acme.example", "a/b", strings.Repeat("a", 256)} {
		if ValidateTrustDomain(bad) == nil {
			t.Errorf("trust domain %.60q: accepted", bad)
		}
	}
}

// Each authoriser is offered the same five identities. td is the local trust domain.
func TestAuthorisers(t *testing.T) {
	west, east, jo := ReplicaID(td, "us-west", "a"), ReplicaID(td, "asia-east", "a"), OperatorID(td, "jo")
	foreign, web := ReplicaID("b.example", "us-west", "a"), WorkloadID(td, "shop", "web")
	for name, c := range map[string]struct {
		allow        Authoriser
		wantAdmitted []ID
	}{
		"replicas":  {AllowReplica(td), []ID{west, east}},
		"a region":  {AllowRegion(td, "us-west"), []ID{west}},
		"operators": {AllowOperator(td), []ID{jo}},
		"one ID":    {AllowID(web), []ID{web}},
		"none":      {AllowAny(), nil},
		"either":    {AllowAny(AllowOperator(td), AllowRegion(td, "us-west")), []ID{west, jo}},
	} {
		admitted := map[ID]bool{}
		for _, id := range c.wantAdmitted {
			admitted[id] = true
		}
		for _, id := range []ID{west, east, jo, foreign, web} {
			err := c.allow(id)
			if admitted[id] && err != nil {
				t.Errorf("%s: expected %s to be admitted, found %v", name, id, err)
			}
			if !admitted[id] && !errors.Is(err, ErrNotAuthorised) {
				t.Errorf("%s: expected ErrNotAuthorised for %s, found %v", name, id, err)
			}
		}
	}
}

func TestKeyIDRoundTrip(t *testing.T) {
	id := SPKIKeyID([]byte("x"))
	if got := must.Get(ParseKeyID(id.String())); got != id || got.IsZero() {
		t.Fatalf("expected %s, found %s", id, got)
	}

	// A key ID has exactly 64 hexadecimal digits.
	for _, bad := range []string{"", "00", strings.Repeat("g", 64), strings.Repeat("0", 66)} {
		if _, err := ParseKeyID(bad); err == nil {
			t.Errorf("%q: accepted", bad)
		}
	}
}
