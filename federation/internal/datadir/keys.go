package datadir

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/identity"
)

// Keys are the private keys of a replica.
type Keys struct {
	Source *identity.Source
	Seal   *identity.SealKey
}

// Keys loads the replica's keys, or creates them.
func (d Dir) Keys() (Keys, error) {
	if err := os.MkdirAll(d.IdentityDir(), 0o700); err != nil {
		return Keys{}, err
	}
	source, err := identity.OpenSource(d.IdentityDir())
	if err != nil {
		return Keys{}, err
	}
	text, err := os.ReadFile(d.sealKey())
	if errors.Is(err, fs.ErrNotExist) {
		seal, err := identity.NewSealKey()
		if err != nil {
			return Keys{}, err
		}
		return Keys{source, seal}, WriteFile(d.sealKey(), []byte(seal.Secret()+"\n"))
	}
	if err != nil {
		return Keys{}, err
	}
	seal, err := identity.ParseSealKey(string(text))
	if err != nil {
		return Keys{}, fmt.Errorf("%s: %w", d.sealKey(), err)
	}
	return Keys{source, seal}, nil
}

// Rekeyed is what a replica records when it replaces its key. replica.json may still have a former key.
type Rekeyed struct {
	// Round is the last request to replace the key that the replica has followed.
	Round uint64 `json:"round"`
	// Keys are the old and the new key, and Recipient identifies their owner.
	Keys      []identity.KeyID `json:"keys,omitempty"`
	Recipient string           `json:"recipient"`
}

// RekeyedFile holds what [Dir.Rekeyed] returns.
func (d Dir) RekeyedFile() string { return d.Path("identity", "rekeyed.json") }

// Rekeyed returns the record of the last key replacement, or false if there is none.
func (d Dir) Rekeyed() (r Rekeyed, ok bool) {
	b, err := os.ReadFile(d.RekeyedFile())
	ok = err == nil && json.Unmarshal(b, &r) == nil
	return r, ok
}

// FollowKey updates a replica's record with its current key, if it has replaced the key in replica.json.
func (d Dir) FollowKey(r *catalog.Replica) error {
	noted, ok := d.Rekeyed()
	if !ok || noted.Recipient != r.Recipient || len(noted.Keys) == 0 {
		return nil
	}
	source, err := identity.OpenSource(d.IdentityDir())
	if err != nil {
		return err
	}
	spki, err := source.SPKI()
	if slices.Contains(noted.Keys, identity.SPKIKeyID(spki)) {
		r.PublicKey = spki
	}
	return err
}

// DiskIDFile holds what [Dir.DiskID] returns.
func (d Dir) DiskIDFile() string { return d.Path("disk-id") }

// DiskID identifies the data directory, so that an emptied directory is not mistaken for the previous one.
func (d Dir) DiskID() (string, error) {
	path := d.DiskIDFile()
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		id := make([]byte, 8)
		rand.Read(id)
		b = []byte(hex.EncodeToString(id))
		return string(b), WriteFile(path, b)
	}
	return strings.TrimSpace(string(b)), err // editors add a final newline
}

// Certify signs the replica's first certificate with the region's CA.
func (k Keys) Certify(ca *identity.Intermediate, r catalog.Replica, now time.Time) error {
	names, ips := identity.NamesAt(r.PeerAddress)
	chain, err := ca.SignReplica(identity.ReplicaRequest{Name: r.Name, PublicKey: k.Source.Signer().Public(), DNSNames: names, IPs: ips}, now)
	if err != nil {
		return err
	}
	return k.Source.Replace(chain)
}
