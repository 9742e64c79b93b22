package machinetoken

import (
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"regexp"
	"slices"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/token"
)

// Record is the stored form of a token. Scope and Group require Raft protocol 14, because an
// older replica would drop them when it redeems the token.
type Record struct {
	token.Machine
	Scope Scope  `json:"scope,omitzero"`
	Group *Group `json:"group,omitempty"`
}

// Grant returns what the machine with a key may do, once it is authenticated.
func (r Record) Grant(tokenID string, key identity.KeyID) Grant {
	g := Grant{TokenID: tokenID, Key: key, Workload: r.Workload, Machines: 1, Scope: r.Scope}
	if r.Group != nil {
		g.Machines = r.Group.Machines
	}
	return g
}

// Admits reports whether a machine has redeemed the token with this key.
func (r Record) Admits(key identity.KeyID, ticket []byte) bool {
	if r.Group != nil {
		return !r.Revokes(key) &&
			len(r.Group.TicketKey) == ed25519.PublicKeySize && ed25519.Verify(r.Group.TicketKey, ticketMessage(key), ticket)
	}
	return !key.IsZero() && r.Key == key
}

// Revokes reports whether the machine with this key was revoked from the token's group.
func (r Record) Revokes(key identity.KeyID) bool {
	return r.Group != nil && slices.Contains(r.Group.Revoked, ShortKey(key))
}

// Group is the part of a record that lets many machines redeem the token.
//
// The key that signs tickets is derived from the token's secret and from Salt. Machines never get
// the salt, and replicas never store the secret, so neither can sign a ticket alone. In particular,
// the holder of an expired token cannot. The key is independent of the region's CAs, so tickets
// outlast rotations and outages of any length.
type Group struct {
	// Machines is as in [Grant].
	Machines  int               `json:"machines"`
	Salt      []byte            `json:"salt"`
	TicketKey ed25519.PublicKey `json:"ticketKey"`
	// Revoked has the [ShortKey] of each machine whose ticket is no longer valid. It requires Raft protocol 15.
	Revoked []string `json:"revoked,omitempty"`
}

const (
	// shortKeyBytes is too much to search for another key with the same beginning.
	shortKeyBytes = 12
	// maxRevoked keeps a record well below the size of an object.
	maxRevoked = 1000
)

// ShortKey returns the beginning of a key's ID, by which operators know a machine.
func ShortKey(key identity.KeyID) string { return hex.EncodeToString(key[:shortKeyBytes]) }

// Revoke adds a machine, which is given by its [ShortKey] or by the whole ID of its key.
func (g *Group) Revoke(machine string) error {
	key, err := hex.DecodeString(machine)
	if err != nil || len(key) != shortKeyBytes && len(key) != len(identity.KeyID{}) {
		return fmt.Errorf("key %.80q: expected the %d hex digits at the end of an endpoint's origin", machine, 2*shortKeyBytes)
	}
	short := hex.EncodeToString(key[:shortKeyBytes])
	switch {
	case slices.Contains(g.Revoked, short):
	case len(g.Revoked) >= maxRevoked:
		return fmt.Errorf("at most %d machines of a token can be revoked; move the others to a new token, and delete this one", maxRevoked)
	default:
		g.Revoked = append(g.Revoked, short)
	}
	return nil
}

// NewGroup returns the group of a new token.
func NewGroup(random io.Reader, secret token.Secret, machines int) (*Group, error) {
	g := &Group{Machines: machines, Salt: make([]byte, sha256.Size)}
	if _, err := io.ReadFull(random, g.Salt); err != nil {
		return nil, fmt.Errorf("make the salt of a token: %w", err)
	}
	g.TicketKey = ed25519.PublicKey(g.signer(secret)[ed25519.SeedSize:])
	return g, nil
}

// Ticket admits the machine with a key. The caller must have checked the token's secret and expiry.
func (g *Group) Ticket(secret token.Secret, key identity.KeyID) []byte {
	return ed25519.Sign(g.signer(secret), ticketMessage(key))
}

func (g *Group) signer(secret token.Secret) ed25519.PrivateKey {
	mac := hmac.New(sha256.New, secret[:])
	mac.Write(g.Salt)
	return ed25519.NewKeyFromSeed(mac.Sum(nil))
}

func ticketMessage(key identity.KeyID) []byte {
	return slices.Concat([]byte("federator machine ticket v1\x00"), key[:])
}

var saltField = regexp.MustCompile(`"salt":"[^"]*"?,?`)

// WithoutSalt removes the salt from the JSON of a record, which may be truncated, so that it can be shown to operators.
func WithoutSalt(record string) string { return saltField.ReplaceAllString(record, "") }
