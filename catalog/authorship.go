package catalog

import (
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
)

// Every region stores all objects and forwards them, so each copy has a writer and a holder. If south forwards a policy that names
// east as its writer, south could have forged it. The copy is therefore accepted only if east's [Signature] lists it. A CA is
// "tainted" once an operator has declared its key stolen, and its signatures then prove nothing.

// Signers holds the keys that verify the signatures of objects.
type Signers struct {
	// CAs maps the SHA-256 of each untainted CA key, including former ones, to its region.
	CAs map[[sha256.Size]byte]string
	// Tainted are the regions that have had a CA tainted.
	Tainted map[string]bool
	// Verify checks a signature against a SubjectPublicKeyInfo.
	Verify func(message, signature, key []byte) bool
}

// SetSigners re-evaluates all objects if the keys have changed. Until the first call, every
// copy is accepted.
func (c *Catalog) SetSigners(s Signers) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.objects.signers.Verify != nil && maps.Equal(s.CAs, c.objects.signers.CAs) && maps.Equal(s.Tainted, c.objects.signers.Tainted) {
		return
	}
	c.objects.signers, c.objects.signatures = s, map[ObjectKey]*signed{}
	d := newDirty()
	d.conditions, d.everyObject = true, true
	c.settle(d)
}

// Verdict says whether a copy of an object is accepted.
type Verdict uint8

const (
	Counts Verdict = iota // the copy is accepted
	// Unsigned means that there is no proof that the named region wrote the copy and still lists it.
	Unsigned
	// Untrusted means that the named region wrote the copy, but is not trusted for this kind of object.
	Untrusted
)

// Verdict decides whether a region's copy is accepted.
func (c *Catalog) Verdict(holder string, o *Object) Verdict {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.objects.verdict(holder, o)
}

func (a *acceptedObjects) verdict(holder string, o *Object) Verdict {
	switch {
	case a.signers.Verify == nil: // SetSigners has not been called yet, so every copy is accepted
	case !a.authentic(holder, o):
		return Unsigned
	case o.Kind.NeedsTrust() && !a.records.trusts(o.Version.Region):
		return Untrusted
	}
	return Counts
}

func (a *acceptedObjects) authentic(holder string, o *Object) bool {
	writer := o.Version.Region
	switch {
	case o.Kind == KindSignature:
		return a.verified(o) != nil
	case (o.Kind == KindRegionTrust || o.Kind == KindRemoval) && o.Name != writer:
		return false // these objects are named after a region, and only that region may write them
	// A region spreads its objects over several signatures, and o.part selects the one that must list this object.
	case a.needsNoSignature(holder, o), a.signatures[SignatureKey(writer, o.part())].lists(o):
		return true
	case o.Deleted && a.awaitsSignature(holder, o):
		return true // otherwise the version that it has deleted would apply again
	}
	// No signature lists this copy. Accept it anyway if the writer cannot be expected to have one: it runs release 0.1, was removed, or
	// has not signed in its current epoch yet. The holder must then be trusted, and the writer must have had no CA tainted.
	writerHasNotSigned := a.records.registered(writer) != nil && !a.signs(writer)
	return writerHasNotSigned && !a.signers.Tainted[writer] && a.records.trusts(holder)
}

// needsNoSignature is true for a copy that came directly from its writer, and for the local region's copy, which was verified before it
// was stored. After a taint of the writer's CA, the local copy needs a signature again, because a stolen key may have signed it.
func (a *acceptedObjects) needsNoSignature(holder string, o *Object) bool {
	writer := o.Version.Region
	return holder == writer || (holder == a.records.region && !a.signers.Tainted[writer])
}

// awaitsSignature is true for the local copy of an object whose writer is a member, had its CA tainted, and has not signed again.
// Nobody can tell yet whether that copy is genuine or forged. Provenance does not wait: it grants nothing, and without it a
// credential that the thief has created would not be revoked.
func (a *acceptedObjects) awaitsSignature(holder string, o *Object) bool {
	writer := o.Version.Region
	if holder != a.records.region || !a.signers.Tainted[writer] || o.Kind == KindProvenance {
		return false
	}
	entry := a.records.registered(writer)
	return entry != nil && !entry.Removed && !a.signs(writer)
}

// blocksOlderVersions is true for a copy that awaits a signature and grants access. It grants nothing meanwhile, and neither does
// the version that it has replaced, which may grant more.
func (a *acceptedObjects) blocksOlderVersions(holder string, o *Object) bool {
	return o.Kind.NeedsTrust() && a.awaitsSignature(holder, o) && a.records.trusts(o.Version.Region)
}

// Signs reports whether a region is a member that has signed in its current epoch. Until then,
// a restored region may still lack objects that it wrote earlier.
func (c *Catalog) Signs(region string) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.objects.signs(region)
}

func (a *acceptedObjects) signs(region string) bool {
	first := a.signatures[SignatureKey(region, 0)]
	entry := a.records.registered(region)
	if first == nil || entry == nil || entry.Removed {
		return false
	}
	epoch := entry.Epoch // from the authority's registry, which may lag behind the region's own state
	if st := a.records.regions[region]; st != nil {
		epoch = max(epoch, st.version.Epoch)
	}
	return first.epoch == epoch
}

// Void returns the objects that the local region must drop. They are no longer accepted, and
// would otherwise be forwarded or block a valid version.
func (c *Catalog) Void() (void []*Object) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.records.regions[c.region] == nil {
		return nil
	}
	for _, r := range c.records.regions[c.region].byKind[RecordObject] {
		o := r.Object
		// A local copy that is newer than the effective object has been rejected: had it been accepted, it would be that object.
		// One that blocks older versions stays until its writer has signed again.
		rejected := c.objects.wouldChangeWinner(o) && !c.objects.blocksOlderVersions(c.region, o)
		// Keep a rejected signature, because the CA key that verifies it may still arrive. Drop it only if its writer had a CA tainted.
		if rejected && (o.Kind != KindSignature || c.objects.signers.Tainted[o.Version.Region]) {
			void = append(void, o)
		}
	}
	return void
}

// wouldChangeWinner reports whether accepting a copy would change the effective object, which is the newest accepted copy.
func (a *acceptedObjects) wouldChangeWinner(o *Object) bool {
	best := a.objects.find(o.ObjectKey)
	return o.newer(best) && (best != nil || !o.Deleted) // deleting an unknown object changes nothing
}

// Copy is an object as one region holds it.
type Copy struct {
	Holder string
	*Object
}

// UnsignedCopies returns the [Unsigned] copies in other regions that would change an effective
// object, ordered by holder and key.
func (c *Catalog) UnsignedCopies() (all []Copy) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for k := range c.objects.forwarded {
		for holder, o := range c.records.copies(k) {
			if holder != c.region && c.objects.wouldChangeWinner(o) && c.objects.verdict(holder, o) == Unsigned {
				all = append(all, Copy{holder, o})
			}
		}
	}
	slices.SortFunc(all, func(a, b Copy) int { return cmp.Or(strings.Compare(a.Holder, b.Holder), a.compare(b.ObjectKey)) })
	return all
}
