package rotation

import (
	"time"

	"github.com/federator/federator/identity"
)

// Chain identifies the CA and the root of a certificate. The zero value matches any chain.
type Chain struct {
	CA   identity.KeyID `json:"ca,omitzero"`
	Root identity.KeyID `json:"root,omitzero"`
}

// Ack says how far one replica has followed the rotation plan. A rotation advances only when the Acks allow it.
type Ack struct {
	Replica string `json:"replica"`
	// Sequence is the sequence number of the replica's trust list, Keyring the version of its gossip keys, and Rekey the last
	// request to replace its own key ([KeyHistory.Rekey]) that it has followed.
	Sequence uint64 `json:"sequence"`
	Keyring  uint64 `json:"keyring"`
	Rekey    uint64 `json:"rekey,omitempty"`
	// Plan is the version of the replica's rotation plan.
	Plan uint64 `json:"plan,omitempty"`
	// Authority is the region whose registry the replica uses.
	Authority string `json:"authority,omitempty"`
	// Uses has the chain of its own certificate, and the one that it signs with.
	Uses []Chain `json:"uses"`
	// Leaf is the leafLifetime in the replica's configuration.
	Leaf time.Duration `json:"leaf,omitempty"`
}

// Report is what a region sends to the authority region, which decides the rotations: its keys, and its replicas' progress.
type Report struct {
	Region  string    `json:"region"`
	Replica string    `json:"replica"`
	Time    time.Time `json:"time"`
	// Signer is the certificate of the region's signing CA. Request is the signing request for the key that
	// it created for the rotation with the number Round, if any.
	Signer  []byte `json:"signer"`
	Request []byte `json:"request,omitempty"`
	Round   uint64 `json:"round,omitempty"`
	// Key and Next are the keys of Signer and Request. The receiver sets them after verification.
	Key, Next identity.KeyID `json:"-"`

	Acks []Ack `json:"acks"`
	// Unheard names the replicas that have no Ack. Holders are the clients whose certificates have not expired yet.
	Unheard []string `json:"silent,omitempty"`
	Holders Holders  `json:"holders,omitempty"`
	// Spares are the spare roots whose sealed keys the region stores.
	Spares []identity.KeyID `json:"spares,omitempty"`
	// JWT is nil if the region's keys are not unsealed yet.
	JWT *HeldJWT `json:"jwt,omitempty"`
}

// Holds reports whether the region has a key.
func (r *Report) Holds(k *Key) bool { return k != nil && (r.Key == k.ID || r.Next == k.ID) }
