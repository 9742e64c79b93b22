// Package authorship signs the versions of objects, and verifies who wrote them.
//
// A signature covers one version, and travels with it. It therefore stays valid in any region's copy and in any backup, whatever
// else its writer has or lacks. It proves nothing about other versions: only a newer version or a tombstone ends this one.
package authorship

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"sync"
	"unicode"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
)

// Sign returns a copy of an object with the signature of a region's CA.
func Sign(o catalog.Object, ca *identity.Intermediate) (catalog.Object, error) {
	value, err := identity.ObjectVersion.Sign(message(&o), ca.Signer())
	o.Signature = &catalog.Signature{Key: ca.Certificate.RawSubjectPublicKeyInfo, Value: value}
	return o, err
}

// message returns the signed bytes.
func message(o *catalog.Object) []byte {
	actor := strings.Map(func(r rune) rune { // replace unprintable characters, as replication does
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, o.Actor)
	v := o.Version
	return fmt.Appendf(nil, "%x %x %d %d %x %t %x\n%s", string(o.Kind), o.Name, v.Generation, v.HLC, v.Region, o.Deleted, actor, []byte(o.Spec))
}

// Keys says which keys may sign for which region.
type Keys struct {
	// CAs has the region of each CA that is not tainted, including former ones.
	CAs map[identity.KeyID]string
	// Authority is the authority region. It signs for the regions that were removed, which gives it no new power: it holds the root.
	Authority string
	// Tainted has the regions that have had a CA tainted, except those in Recovered.
	Tainted map[string]bool
	// Recovered has the regions that got a new CA after a taint, and were removed later. They can no longer sign again, and the
	// forgeries in their name were dropped while they were members.
	Recovered map[string]bool
}

// HasValidKey reports whether an object has a signature by a key that may sign it. It does not verify the signature.
func (k Keys) HasValidKey(o *catalog.Object) bool {
	signer, writer := k.signerOf(o), o.Version.Region
	return signer != "" && (signer == writer || signer == k.Authority && !k.Tainted[writer])
}

// signerOf returns "" unless an object has a signature by a known CA.
func (k Keys) signerOf(o *catalog.Object) string {
	if o.Signature == nil {
		return ""
	}
	return k.CAs[identity.SPKIKeyID(o.Signature.Key)]
}

// MayBeForged implements [catalog.Signers].
func (k Keys) MayBeForged(o *catalog.Object) bool {
	return k.Tainted[o.Version.Region] || k.Recovered[o.Version.Region] && o.Signature != nil && k.signerOf(o) == ""
}

// maxRemembered limits the results that a [Verifier] keeps, and is above the supported number of objects.
const maxRemembered = 1 << 16

// Verifier implements [catalog.Signers]. It is safe for concurrent use.
type Verifier struct {
	Keys

	mu      sync.Mutex
	results map[[sha256.Size]byte]bool
}

// HaveSigned implements [catalog.Signers].
func (v *Verifier) HaveSigned(o *catalog.Object) bool {
	if !v.HasValidKey(o) {
		return false
	}
	signed, s := message(o), o.Signature
	id := sha256.Sum256(fmt.Appendf(nil, "%x %x %s", s.Key, s.Value, signed))
	v.mu.Lock()
	valid, known := v.results[id]
	v.mu.Unlock()
	if known {
		return valid
	}
	valid = identity.ObjectVersion.SignedBy(signed, s.Value, s.Key)
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.results) == 0 || len(v.results) >= maxRemembered {
		v.results = map[[sha256.Size]byte]bool{}
	}
	v.results[id] = valid
	return valid
}
