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

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
)

// Keys are the private keys of a replica.
type Keys struct {
	Source *identity.Source  // the TLS key, with its certificate
	Seal   *identity.SealKey // decrypts the region's secrets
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

// Rekeyed records a replacement of the replica's TLS key. replica.json may still have the old public key; see [Dir.FollowKey].
type Rekeyed struct {
	// Round is the number of the last rotation request that the replica has carried out.
	Round uint64 `json:"round"`
	// Keys are the old and the new key. Recipient is the public half of the replica's seal key, which ties the file to it.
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

// FollowKey sets r.PublicKey to the key in identity/, but only if [Rekeyed] shows that this replica itself rotated to that key.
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
