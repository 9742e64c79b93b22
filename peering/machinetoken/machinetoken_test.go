package machinetoken

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/test/support/must"
)

func TestAScopeAllowsOnlyItsServicesClusterAndAddresses(t *testing.T) {
	scope, err := ParseScope([]string{"shop/checkout", "jobs/*"}, "west-1", []string{"10.1.0.0/16", "192.0.2.7", "2001:db8::/48"})
	must.OK(t, err)
	for _, tt := range []struct {
		scope                     Scope
		service, cluster, address string
		refusal                   string
	}{
		{scope, "shop/checkout", "west-1", "10.1.255.1", ""},
		{scope, "jobs/any", "west-1", "2001:db8::1", ""},
		{scope, "jobs/any", "west-1", "192.0.2.7", ""},
		{scope, "shop/checkout-2", "west-1", "10.1.0.1", "but not shop/checkout-2"},
		{scope, "jobs-2/any", "west-1", "10.1.0.1", "but not jobs-2/any"},
		{scope, "shop/checkout", "west-2", "10.1.0.1", "not for west-2"},
		{scope, "shop/checkout", "west-1", "10.2.0.1", "10.2.0.1 is not in"},
		{scope, "shop/checkout", "west-1", "192.0.2.8", "192.0.2.8 is not in"},
		{Scope{}, "shop/checkout", "", "10.1.0.1", "no permission to register"},
	} {
		service, err := catalog.ParseServiceName(tt.service)
		must.OK(t, err)
		err = tt.scope.Allows(tt.cluster, service, netip.MustParseAddr(tt.address))
		if tt.refusal == "" && err != nil || tt.refusal != "" && (!errors.Is(err, ErrNotAllowed) || !strings.Contains(err.Error(), tt.refusal)) {
			t.Errorf("%s in %s at %s: expected the refusal %q, found %v", tt.service, tt.cluster, tt.address, tt.refusal, err)
		}
	}
}

func TestAnAmbiguousScopeIsRefused(t *testing.T) {
	for _, tt := range []struct{ service, cidr, want string }{
		{"*/*", "10.0.0.0/8", "expected NAMESPACE/NAME"},
		{"checkout", "10.0.0.0/8", "expected NAMESPACE/NAME"},
		{"shop/check*", "10.0.0.0/8", "expected NAMESPACE/NAME"},
		{"shop/a", "10.1.0.5/16", "write 10.1.0.0/16 for the range"},
		{"shop/a", "::ffff:10.0.0.0/104", "expected a range"},
		{"shop/a", "west", "expected a range"},
	} {
		if _, err := ParseScope([]string{tt.service}, "c", []string{tt.cidr}); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s, %s: expected %q, found %v", tt.service, tt.cidr, tt.want, err)
		}
	}
}

func TestATicketAdmitsOnlyItsKeyToItsToken(t *testing.T) {
	secret, mine, other := token.Secret{1}, identity.KeyID{1}, identity.KeyID{2}
	group, err := NewGroup(rand.Reader, secret, 5)
	must.OK(t, err)
	sameSecret, err := NewGroup(rand.Reader, secret, 5)
	must.OK(t, err)
	text, err := json.Marshal(Record{Group: group})
	must.OK(t, err)
	var stored Record
	must.OK(t, json.Unmarshal(text, &stored))

	if !stored.Admits(mine, group.Ticket(secret, mine)) {
		t.Error("expected the ticket to admit its key")
	}
	for name, ticket := range map[string][]byte{
		"no ticket":                nil,
		"that of another key":      group.Ticket(secret, other),
		"one without the secret":   group.Ticket(token.Secret{2}, mine),
		"one without the salt too": sameSecret.Ticket(secret, mine),
	} {
		if stored.Admits(mine, ticket) {
			t.Errorf("expected %s to be refused", name)
		}
	}
	if shown := WithoutSalt(string(text)); strings.Contains(shown, "salt") || !json.Valid([]byte(shown)) {
		t.Errorf("expected JSON without the salt, found %s", shown)
	}
}

// Earlier releases read such a record, and it must not need a new protocol.
func TestATokenWithoutAScopeIsStoredAsBefore(t *testing.T) {
	machine := token.Machine{Workload: "shop/db", SecretHash: []byte{1}}
	before, err := json.Marshal(machine)
	must.OK(t, err)
	now, err := json.Marshal(Record{Machine: machine})
	must.OK(t, err)
	if !bytes.Equal(before, now) {
		t.Errorf("expected %s, found %s", before, now)
	}
}

func TestAProofHoldsOnlyForItsChallengeAndToken(t *testing.T) {
	key, err := identity.NewKey()
	must.OK(t, err)
	challenge := []byte("0123456789abcdef")
	proof, err := Prove(enroll.Machine{TokenID: "00000000000000aa", Key: key}, challenge)
	must.OK(t, err)
	if id, err := proof.Verify(challenge); err != nil || id != identity.SPKIKeyID(proof.Key) {
		t.Fatalf("expected the machine's key, found %v, %v", id, err)
	}
	if _, err := proof.Verify([]byte("0123456789abcdeX")); err == nil {
		t.Error("expected another challenge to be refused")
	}
	proof.TokenID = "00000000000000bb"
	if _, err := proof.Verify(challenge); err == nil {
		t.Error("expected another token to be refused")
	}
}
