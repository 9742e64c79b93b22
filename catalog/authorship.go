package catalog

import (
	"cmp"
	"slices"
	"strings"
)

// Every region stores all objects and forwards them, so each copy has a writer and a holder. If south forwards a policy that names
// east as its writer, south could have forged it. The copy is therefore accepted only with a valid [Signature]. A CA is "tainted"
// once an operator has declared its key stolen, and its signatures then prove nothing.

// Signers judges the signatures of objects. Its answers must never change.
type Signers interface {
	// HaveSigned reports whether a copy has a valid signature. A second call for the same copy must be cheap.
	HaveSigned(*Object) bool
	// MayBeForged reports whether a stolen key may have produced a copy that was accepted earlier.
	MayBeForged(*Object) bool
}

// SetSigners evaluates all objects again. Until the first call, every copy is accepted.
func (c *Catalog) SetSigners(s Signers) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.objects.signers = s
	d := newDirty()
	d.conditions, d.everyObject = true, true
	c.settle(d)
}

// verifyAhead has the signatures verified that some records are going to need. Thousands of them take seconds, for which the lock
// must not keep DNS waiting.
func (c *Catalog) verifyAhead(holder string, records []Record) {
	var forwarded []*Object
	c.mu.RLock()
	signers := c.objects.signers
	for _, r := range records {
		if o := r.Object; o != nil && signers != nil && !c.objects.needsNoSignature(holder, o) && o.newer(c.objects.find(o.ObjectKey)) {
			forwarded = append(forwarded, o)
		}
	}
	c.mu.RUnlock()
	for _, o := range forwarded {
		signers.HaveSigned(o)
	}
}

// Verdict says whether a copy of an object is accepted.
type Verdict uint8

const (
	Counts Verdict = iota // the copy is accepted
	// Unsigned means that there is no proof that the named region wrote the copy.
	Unsigned
	// Untrusted means that the named region wrote the copy, but is not trusted for this kind of object.
	Untrusted
	// Unconfirmed means that the copy may have been deleted; see [Object.Unconfirmed].
	Unconfirmed
)

// Verdict decides whether a region's copy is accepted.
func (c *Catalog) Verdict(holder string, o *Object) Verdict {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if o.SameWrite(c.objects.find(o.ObjectKey)) && !o.Unconfirmed {
		return Counts // which spares the verification of its signature
	}
	return c.objects.verdict(holder, o)
}

func (a *acceptedObjects) verdict(holder string, o *Object) Verdict {
	switch {
	case o.Unconfirmed && holder != a.records.region:
		return Unconfirmed
	case a.signers == nil:
	case !a.authentic(holder, o):
		return Unsigned
	case o.Kind.NeedsTrust() && !a.records.trusts(o.Version.Region):
		return Untrusted
	}
	return Counts
}

func (a *acceptedObjects) authentic(holder string, o *Object) bool {
	if (o.Kind == KindRegionTrust || o.Kind == KindRemoval) && o.Name != o.Version.Region {
		return false // these objects are named after a region, and only that region may write them
	}
	// A deletion stays in effect while it awaits a signature, or the version that it has deleted would apply again.
	return a.needsNoSignature(holder, o) || a.signers.HaveSigned(o) || o.Deleted && a.awaitsSignature(holder, o)
}

// needsNoSignature is true for a copy that came directly from its writer, and for the local region's copy, which was accepted before
// it was stored. After a taint of the writer's CA, the local copy needs a signature again.
func (a *acceptedObjects) needsNoSignature(holder string, o *Object) bool {
	return holder == o.Version.Region || holder == a.records.region && (a.signers == nil || !a.signers.MayBeForged(o))
}

// awaitsSignature is true for a local copy that has lost its signature by a taint, and whose writer is still a member. Nobody can
// tell whether the copy is genuine until the writer has signed its objects again. Provenance does not wait: it grants nothing,
// and without it a credential that the thief has created would not be revoked.
func (a *acceptedObjects) awaitsSignature(holder string, o *Object) bool {
	if holder != a.records.region || a.needsNoSignature(holder, o) || o.Kind == KindProvenance {
		return false
	}
	entry := a.records.registered(o.Version.Region)
	return entry != nil && !entry.Removed && !a.signers.HaveSigned(o)
}

// blocksOlderVersions is true for a copy that awaits a signature and grants access. It grants nothing meanwhile, and neither does
// the version that it has replaced, which may grant more.
func (a *acceptedObjects) blocksOlderVersions(holder string, o *Object) bool {
	return o.Kind.NeedsTrust() && a.awaitsSignature(holder, o) && a.records.trusts(o.Version.Region)
}

// Signs reports whether a region's own records have an object that it has signed with a valid key.
func (c *Catalog) Signs(region string) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.objects.signs(region)
}

func (a *acceptedObjects) signs(region string) bool {
	st := a.records.regions[region]
	if st == nil || a.signers == nil {
		return false
	}
	for _, r := range st.byKind[RecordObject] {
		if r.Object.Version.Region == region && a.signers.HaveSigned(r.Object) {
			return true
		}
	}
	return false
}

// Void returns the objects that the local region must drop. They are no longer accepted, and
// would otherwise be forwarded or block a valid version.
func (c *Catalog) Void() (void []*Object) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	a := &c.objects
	signsAgain := map[string]bool{}
	for k := range a.unsettled {
		o := c.records.regions[c.region].object(k)
		if o == nil {
			continue
		}
		writer := o.Version.Region
		// A local copy that is newer than the effective object has been rejected: had it been accepted, it would be that object.
		rejected := a.wouldChangeWinner(o)
		if a.awaitsItsWriter(o) {
			// A taint invalidates all keys of a region. So records with a valid signature are newer than the taint, and have
			// every genuine version from before it, or a later one.
			if _, known := signsAgain[writer]; !known {
				signsAgain[writer] = a.signs(writer)
			}
			atWriter := c.records.regions[writer].object(k)
			rejected = signsAgain[writer] && (atWriter == nil || o.newer(atWriter))
		}
		if rejected {
			void = append(void, o)
		}
	}
	return void
}

// awaitsItsWriter reports whether a local copy lacks a valid signature, and is kept until its writer signs objects again.
func (a *acceptedObjects) awaitsItsWriter(o *Object) bool {
	return o.Deleted && a.awaitsSignature(a.records.region, o) || a.blocksOlderVersions(a.records.region, o)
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
	for k := range c.objects.rejected {
		for holder, o := range c.records.copies(k) {
			if holder != c.region && o.Kind != KindSignatureList && c.objects.wouldChangeWinner(o) && c.objects.verdict(holder, o) == Unsigned {
				all = append(all, Copy{holder, o})
			}
		}
	}
	slices.SortFunc(all, func(a, b Copy) int { return cmp.Or(strings.Compare(a.Holder, b.Holder), a.Compare(b.ObjectKey)) })
	return all
}
