package token

import (
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
)

// KindMachine is the kind of object that holds a [Machine], named by its token's ID. It is
// stored apart from the region's tokens, where an older release would mistake it for a join
// token.
const KindMachine catalog.ObjectKind = "machine"

// MachineKey names the object of a token.
func MachineKey(id string) catalog.ObjectKey { return catalog.ObjectKey{Kind: KindMachine, Name: id} }

// Machine is the stored form of a token that gives one machine the identity of one workload.
type Machine struct {
	// Workload is NAMESPACE/ACCOUNT.
	Workload    string    `json:"workload"`
	Description string    `json:"description,omitempty"`
	SecretHash  []byte    `json:"secretHash"`
	Expires     time.Time `json:"expires"`
	// Key and From are the key and the address of the machine that redeemed the token. They are zero until then.
	Key  identity.KeyID `json:"key,omitzero"`
	From string         `json:"from,omitempty"`
}
