package catalog

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// KindSignature is the kind of a [Signature]. A signature is a separate object rather than a
// field, so that release 0.1 can forward it and replay a log that contains it.
const KindSignature ObjectKind = "signature"

const (
	// SignatureParts is the number of signatures over which a region's objects are spread, so
	// that a write changes only one short list.
	SignatureParts = 16
	// digestSize is half of a SHA-256. That is enough against a second preimage, and only the
	// writer could use a collision.
	digestSize = 16
)

// Signature proves that a region wrote an object, even if another region forwards it. It signs the digests of one part of the
// region's current objects (see [SignatureParts]). A replaced or deleted version leaves the list, so it cannot be replayed.
type Signature struct {
	// Epoch is that of the region when it signed.
	Epoch   uint64 `json:"epoch"`
	Digests []byte `json:"digests,omitempty"`
	// Key is the SubjectPublicKeyInfo of the region's CA, and Value its signature of the Message.
	Key   []byte `json:"key"`
	Value []byte `json:"value"`
}

// SignatureKey names a signature of a region.
func SignatureKey(region string, part int) ObjectKey {
	return ObjectKey{KindSignature, region + "." + strconv.Itoa(part)}
}

// Message returns the signed bytes, given the object that contains the signature.
func (s *Signature) Message(o *Object) []byte {
	return append(fmt.Appendf(o.header(), "%d\n", s.Epoch), s.Digests...)
}

// Digests returns the concatenated digests for each of a region's signatures. The objects must be ordered by key.
func Digests(region string, objects []*Object) (parts [SignatureParts][]byte) {
	for _, o := range objects {
		if o.Version.Region == region && o.Kind != KindSignature {
			parts[o.part()] = append(parts[o.part()], o.digest()...)
		}
	}
	return parts
}

func (k ObjectKey) part() int { return int(sha256.Sum256([]byte(k.String()))[0]) % SignatureParts }

// header returns the metadata of an object that a signature covers. It omits the acknowledgements, because other regions add them.
func (o *Object) header() []byte {
	actor := strings.Map(func(r rune) rune { // replace unprintable characters, as replication does
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, o.Actor)
	return fmt.Appendf(nil, "%x %x %d %d %x %t %x\n", string(o.Kind), o.Name, o.Version.Generation, o.Version.HLC, o.Version.Region, o.Deleted, actor)
}

func (o *Object) digest() []byte {
	sum := sha256.Sum256(append(o.header(), o.Spec...))
	return sum[:digestSize]
}

// signed is a signature that was verified.
type signed struct {
	*Object
	epoch   uint64
	digests map[[digestSize]byte]bool
}

func (s *signed) lists(o *Object) bool { return s != nil && s.digests[[digestSize]byte(o.digest())] }

// verified decodes a signature. It returns nil unless a CA of the signature's region made it.
func (a *acceptedObjects) verified(o *Object) *signed {
	if s := a.signatures[o.ObjectKey]; s != nil && bytes.Equal(s.header(), o.header()) && bytes.Equal(s.Spec, o.Spec) {
		return s // the same signature was verified before
	}
	var s Signature
	part, _ := strconv.Atoi(strings.TrimPrefix(o.Name, o.Version.Region+"."))
	validName := part >= 0 && part < SignatureParts && o.ObjectKey == SignatureKey(o.Version.Region, part)
	wellFormed := validName && json.Unmarshal(o.Spec, &s) == nil && len(s.Digests)%digestSize == 0
	regionOfKey := a.signers.CAs[sha256.Sum256(s.Key)]
	if !wellFormed || regionOfKey != o.Version.Region || !a.signers.Verify(s.Message(o), s.Value, s.Key) {
		return nil
	}
	out := &signed{Object: o, epoch: s.Epoch, digests: map[[digestSize]byte]bool{}}
	for digest := range slices.Chunk(s.Digests, digestSize) {
		out.digests[[digestSize]byte(digest)] = true
	}
	return out
}

// readSignatures finds the newest valid version of each changed signature, and marks the
// objects that depend on it for re-evaluation.
func (a *acceptedObjects) readSignatures(d *dirty) {
	changed := false
	for k := range d.objects {
		if k.Kind != KindSignature || a.signers.Verify == nil { // Verify is nil until SetSigners is called
			continue
		}
		var best *signed
		for _, o := range a.records.copies(k) {
			if best != nil && !o.newer(best.Object) {
				continue
			}
			if s := a.verified(o); s != nil {
				best = s
			}
		}
		changed = changed || best != a.signatures[k]
		a.signatures[k] = best
		if best == nil {
			delete(a.signatures, k)
		}
	}
	if changed {
		for k := range a.objects.forwarded {
			d.objects[k] = struct{}{}
		}
	}
}
