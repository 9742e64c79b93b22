package keystore

import (
	"slices"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/identity/jwtsvid"
)

// openCA decrypts SecretRoot or SecretIntermediate, and makes its keys available for signing. The caller holds k.mu.
func (k *Store) openCA(name string, blob []byte) error {
	ca, err := OpenCA(blob, k.key)
	if err != nil {
		return err
	}
	var signers []*jwtsvid.Signer
	for _, der := range ca.JWT {
		signer, err := jwtsvid.Open(der)
		if err != nil {
			return err
		}
		signers = append(signers, signer)
	}
	switch {
	case name == SecretRoot:
		k.root, err = identity.OpenRoot(ca.Certificate, ca.Key)
	// Do not replace a signer whose key is still in the secret: Use may have given it a newer certificate than Raft has.
	case k.intermediate == nil || ca.KeyFor(k.intermediate.KeyID()) == nil:
		k.intermediate, err = identity.OpenIntermediate(ca.Certificate, ca.Root, ca.Key)
	}
	if err != nil {
		return err
	}
	k.cas[name] = ca
	if name == SecretIntermediate {
		k.jwt = signers
	}
	return nil
}

// JWT returns the region's JWT keys, and the secret that has them in the same order.
func (k *Store) JWT() (signers []*jwtsvid.Signer, ca CA, generation uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.jwt, k.cas[SecretIntermediate], k.generations[SecretIntermediate]
}

// drop forgets a CA that this replica may no longer hold.
func (k *Store) drop(name string) {
	if name == SecretRoot {
		k.root = nil
	} else {
		k.intermediate, k.jwt = nil, nil
	}
	delete(k.cas, name)
	k.unsaved[name] = nil // the next Save deletes the file
}

// DropRoot forgets the root after its secret was deleted.
func (k *Store) DropRoot() error {
	k.mu.Lock()
	delete(k.generations, SecretRoot)
	held := k.root != nil
	if held {
		k.drop(SecretRoot)
	}
	k.mu.Unlock()
	if !held {
		return nil
	}
	return k.Save()
}

// KeyFor returns the current or next private key that matches a public key, or nil.
func (ca CA) KeyFor(id identity.KeyID) []byte {
	for _, der := range [][]byte{ca.Key, ca.Next} {
		if key, err := identity.ParseKey(der); err == nil && identity.PublicKeyID(key.Public()) == id {
			return der
		}
	}
	return nil
}

// CA returns the content of a secret and its generation, if it is unsealed here.
func (k *Store) CA(name string) (ca CA, generation uint64, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	ca, ok = k.cas[name]
	return ca, k.generations[name], ok
}

// Use switches to another certificate for the current or the next key. It does not use Raft, which cannot run
// after all certificates of a region have expired.
func (k *Store) Use(ca *identity.Intermediate) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.cas[SecretIntermediate].KeyFor(ca.KeyID()) != nil {
		k.intermediate = ca
	}
}

// Signer returns the region's CA, if this replica holds it.
func (k *Store) Signer() (*identity.Intermediate, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.intermediate, k.intermediate != nil
}

// HoldsCA reports whether this replica holds the region's CA.
func (k *Store) HoldsCA() bool { _, ok := k.Signer(); return ok }

// Root returns the trust domain's root, if this replica holds it.
func (k *Store) Root() (*identity.Root, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.root, k.root != nil
}

// Write returns the Raft write that seals the CA to the recipients. It succeeds only while the secret has currentGeneration.
func (ca CA) Write(name string, currentGeneration uint64, recipients []string) (state.SecretWrite, error) {
	ca.Generation = currentGeneration + 1
	if ca.Holders != nil { // Holders lists every recipient that the CA ever had; nil means unknown, and must stay so
		ca.Holders = slices.Compact(slices.Sorted(slices.Values(slices.Concat(ca.Holders, recipients))))
	}
	blob, err := SealCA(ca, recipients)
	return state.SecretWrite{Name: name, Blob: blob, Recipients: recipients, Expect: currentGeneration}, err
}
