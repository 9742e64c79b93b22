package machinetoken

import (
	"fmt"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/token"
)

// session is signed by a machine that opens a session with a replica.
const session identity.Statement = "federator machine session v1\x00"

// minChallenge is the least size of a challenge, in bytes.
const minChallenge = 16

// Proof shows that a machine holds the key with which it redeemed a token. It contains no secret.
type Proof struct {
	TokenID string
	// Key is the machine's SubjectPublicKeyInfo.
	Key []byte
	// Ticket is empty for a single-use token.
	Ticket    []byte
	Signature []byte
}

// Prove answers a challenge of at least 16 bytes. The challenge must be unique to the connection, as a
// replica's nonce or a TLS exporter is, so that the proof cannot be replayed.
func Prove(m enroll.Machine, challenge []byte) (Proof, error) {
	key, err := identity.MarshalPublic(m.Key.Public())
	if err != nil {
		return Proof{}, err
	}
	signature, err := session.Sign(append([]byte(m.TokenID), challenge...), m.Key)
	return Proof{TokenID: m.TokenID, Key: key, Ticket: m.Ticket, Signature: signature}, err
}

// Verify checks the signature, and returns the ID of the machine's key. It does not check the token.
func (p Proof) Verify(challenge []byte) (identity.KeyID, error) {
	message := append([]byte(p.TokenID), challenge...)
	if len(challenge) < minChallenge || !token.ValidID(p.TokenID) || !session.SignedBy(message, p.Signature, p.Key) {
		return identity.KeyID{}, fmt.Errorf("%w: expected the ID of a token, and the signature of the machine's key", enroll.ErrInvalid)
	}
	return identity.SPKIKeyID(p.Key), nil
}
