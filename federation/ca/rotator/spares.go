package rotator

import (
	"bytes"
	"context"
	"crypto/sha256"
	"slices"

	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
)

// These placeholders fill the Recipients field of the secrets that no replica decrypts: spare roots, and the public lineage.
var toRecoveryKey, toEverybody = []string{"the recovery key"}, []string{"everybody"}

func spareName(id identity.KeyID) string { return keystore.SecretSpare + id.String() }

func digest(sealed []byte) []byte {
	sum := sha256.Sum256(sealed)
	return sum[:]
}

// spare returns the encrypted key of a spare root, or nil if this region lacks it. Every region stores a copy, so that an
// operator with the recovery key can make any region the authority region.
func (r *Rotator) spare(k *rotation.Key) []byte {
	if sealed := r.secret(spareName(k.ID)).Blob; bytes.Equal(digest(sealed), k.Sealed) { // k.Sealed is the digest in the signed plan
		return sealed
	}
	return nil
}

// SpareSecrets returns the secrets for those of the offered spare keys that the signed plan lists.
func SpareSecrets(plan *rotation.Plan, offered [][]byte) (writes []state.SecretWrite) {
	for _, k := range plan.Spare.Listed() {
		if i := slices.IndexFunc(offered, func(sealed []byte) bool { return bytes.Equal(digest(sealed), k.Sealed) }); i >= 0 {
			writes = append(writes, state.SecretWrite{Name: spareName(k.ID), Blob: offered[i], Recipients: toRecoveryKey})
		}
	}
	return writes
}

// storeSpares stores the offered spare keys that this region lacks.
func (r *Rotator) storeSpares(ctx context.Context, offered [][]byte) error {
	var writes []state.SecretWrite
	for _, w := range SpareSecrets(r.Certs.Plan(), offered) {
		if stored := r.secret(w.Name); !bytes.Equal(stored.Blob, w.Blob) {
			w.Expect = stored.Generation
			writes = append(writes, w)
		}
	}
	return r.putSecrets(ctx, writes...)
}

// dropSpares deletes the spare keys that were replaced, or that were used and are therefore among the plan's roots.
func (r *Rotator) dropSpares(ctx context.Context, plan *rotation.Plan) error {
	var writes []state.SecretWrite
	for _, k := range slices.Concat(plan.Spare.In(rotation.Removed), plan.Root.In(rotation.Active, rotation.Old, rotation.Removed)) {
		if s := r.secret(spareName(k.ID)); s.Generation > 0 { // the secret exists
			writes = append(writes, state.SecretWrite{Name: s.Name, Expect: s.Generation, Delete: true})
		}
	}
	return r.putSecrets(ctx, writes...)
}
