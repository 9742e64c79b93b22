package datadir

import (
	"cmp"
	"crypto"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/files"
)

// Founding returns the initial state of a new region. It returns nil if the region is already created, or if
// another replica creates it.
func (d Dir) Founding() (*Founding, error) {
	b, err := os.ReadFile(d.FoundingFile())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	f := new(Founding)
	if err := files.DecodeJSON(b, f); err != nil {
		return nil, fmt.Errorf("%s, %w; %s; only if it cannot be repaired and there is no copy, move the directory away and run init or join again", d.FoundingFile(), err, files.RepairAdvice)
	}
	return f, nil
}

// Founding is the initial state of a new region. init and join run before Raft does, so they store it in founding.json.
// The region's first replica commits it to Raft when it first starts.
type Founding struct {
	Found state.Found `json:"found"`
	// Restored is true if the region already exists. Only its secrets, if any, are written again.
	Restored bool              `json:"restored,omitempty"`
	Secrets  *state.PutSecrets `json:"secrets"`
	Trust    *state.PutTrust   `json:"trust,omitempty"`
}

// Settle writes the files of a new replica. f is nil unless the replica creates or restores its region. sealedRing holds the
// encrypted gossip keys, unless f has them. replica.json is written last, because it marks the directory as complete.
func (d Dir) Settle(info ReplicaInfo, f *Founding, trustList, lineage, sealedRing []byte) error {
	verifier := identity.NewVerifier(info.TrustDomain)
	if list, err := identity.ReadList(trustList); err == nil {
		roots, err := identity.ParseCertificates(list.Roots)
		if err != nil {
			return err
		}
		verifier = identity.NewVerifier(info.TrustDomain, roots...)
	}
	_, err := verifier.Learn(trustList, lineage)
	if verifier.Signed() == nil { // no list was accepted; an error of the lineage alone is tolerated
		return cmp.Or(err, identity.ErrNoList)
	}
	if err := verifier.SaveList(d.TrustList()); err != nil {
		return err
	}
	if err := d.removeStaleFounding(); err != nil {
		return err
	}
	if f == nil || !f.Restored { // a restored region cannot know which certificates it has issued, so it gets no list
		if err := WriteFile(d.HoldersFile(), []byte("[]\n")); err != nil {
			return err
		}
	}
	if f != nil {
		b, err := json.MarshalIndent(f, "", "  ")
		if err != nil {
			return err
		}
		if err := WriteFile(d.FoundingFile(), b); err != nil {
			return err
		}
		for _, s := range f.Secrets.Secrets {
			switch s.Name {
			case keystore.SecretIntermediate, keystore.SecretRoot:
				if err := WriteFile(d.SealedFiles()[s.Name], s.Blob); err != nil {
					return err
				}
			case keystore.SecretKeyring:
				sealedRing = s.Blob
			}
		}
	}
	if err := WriteFile(d.SealedRing(), sealedRing); err != nil {
		return err
	}
	return WriteJSON(d.ReplicaFile(), info)
}

func (d Dir) foundingKeyFile() string { return d.Path("identity", "founding.sealed") }

// RemoveFoundingKey deletes the key of [Dir.FoundingKey] once the join has succeeded.
func (d Dir) RemoveFoundingKey() error {
	return removeIfExists(d.foundingKeyFile())
}

func removeIfExists(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// FoundingKey returns the CA key that the replica uses if its join creates a region. The key is stored,
// sealed to the replica, until the join succeeds, so that a retry sends the same request.
func (d Dir) FoundingKey(seal *identity.SealKey) (crypto.Signer, error) {
	blob, err := os.ReadFile(d.foundingKeyFile())
	if err == nil {
		plain, err := identity.Unseal(blob, seal)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", d.foundingKeyFile(), err)
		}
		defer clear(plain)
		return identity.ParseKey(plain)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	key, err := identity.NewKey()
	if err != nil {
		return nil, err
	}
	plain, err := identity.MarshalKey(key)
	if err != nil {
		return nil, err
	}
	defer clear(plain)
	if blob, err = identity.Seal(plain, seal.Recipient()); err != nil {
		return nil, err
	}
	return key, WriteFile(d.foundingKeyFile(), blob)
}

// Ring opens the gossip keys that the replica last knew.
func (d Dir) Ring(key *identity.SealKey) (*gossip.Keyring, error) {
	blob, err := os.ReadFile(d.SealedRing())
	if err != nil {
		return nil, err
	}
	ring, err := keystore.OpenKeyring(blob, key)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", d.SealedRing(), err)
	}
	return gossip.NewKeyring(ring.Keys[0], ring.Keys[1:]...)
}

// RemoveFounding deletes the region's initial state once it is in Raft.
func (d Dir) RemoveFounding() error { return removeIfExists(d.FoundingFile()) }

// removeStaleFounding removes the initial region state that an interrupted init or join left.
func (d Dir) removeStaleFounding() error {
	for _, file := range d.SealedFiles() {
		if err := removeIfExists(file); err != nil {
			return err
		}
	}
	return d.RemoveFounding()
}
