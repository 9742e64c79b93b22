package catalog

import (
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
)

// Every region holds all objects and passes them on, so each copy has a writer and a holder. This
// file decides which copies count.

// Signers are the keys by which signatures are judged.
type Signers struct {
	// CAs has the region of each CA that was not tainted, former ones too, by the SHA-256 of its key.
	CAs map[[sha256.Size]byte]string
	// Tainted are the regions that have had a CA tainted.
	Tainted map[string]bool
	// Verify checks a signature against a SubjectPublicKeyInfo.
	Verify func(message, signature, key []byte) bool
}

// SetSigners judges all objects anew if the keys are others. Until the first call every copy counts.
func (c *Catalog) SetSigners(s Signers) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.signers.Verify != nil && maps.Equal(s.CAs, c.signers.CAs) && maps.Equal(s.Tainted, c.signers.Tainted) {
		return
	}
	c.signers, c.signatures = s, map[ObjectKey]*signed{}
	d := newDirty()
	d.conditions, d.everyObject = true, true
	c.settle(d)
}

// Verdict says whether a copy of an object counts here.
type Verdict uint8

const (
	Counts Verdict = iota
	// Unsigned: nothing shows that the region which it names wrote it, and stands by it.
	Unsigned
	// Untrusted: that region wrote it, and its word is not taken for this kind.
	Untrusted
)

// Verdict judges the copy that a region holds.
func (c *Catalog) Verdict(holder string, o *Object) Verdict {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.verdict(holder, o)
}

func (c *Catalog) verdict(holder string, o *Object) Verdict {
	switch {
	case c.signers.Verify == nil:
	case !c.authentic(holder, o):
		return Unsigned
	case o.Kind.NeedsTrust() && !c.trusts(o.Version.Region):
		return Untrusted
	}
	return Counts
}

func (c *Catalog) authentic(holder string, o *Object) bool {
	writer := o.Version.Region
	switch {
	case o.Kind == KindSignature:
		return c.verified(o) != nil
	case (o.Kind == KindRegionTrust || o.Kind == KindRemoval) && o.Name != writer:
		return false
	case c.firstHand(holder, o), c.signatures[SignatureKey(writer, o.part())].lists(o):
		return true
	}
	// An older build signs nothing, and a region that is lost may not have signed its last write.
	return c.registered(writer) != nil && !c.signs(writer) && !c.signers.Tainted[writer] && c.trusts(holder)
}

// firstHand reports whether a copy needs no signature: it came on the writer's own stream, or the own
// region judged it when it adopted it. After a taint that judgement may have gone by a stolen key.
func (c *Catalog) firstHand(holder string, o *Object) bool {
	return holder == o.Version.Region || holder == c.region && !c.signers.Tainted[o.Version.Region]
}

func (c *Catalog) registered(region string) *Region {
	if r := c.regions[c.authority].record(key(RecordRegion, region)); r != nil {
		return r.Region
	}
	return nil
}

// Signs reports whether a region is a member that has signed in its present epoch. Before that it may
// have forgotten what it wrote, and has yet to get it back from the others.
func (c *Catalog) Signs(region string) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.signs(region)
}

func (c *Catalog) signs(region string) bool {
	first, entry := c.signatures[SignatureKey(region, 0)], c.registered(region)
	if first == nil || entry == nil || entry.Removed {
		return false
	}
	epoch := entry.Epoch
	if st := c.regions[region]; st != nil {
		epoch = max(epoch, st.version.Epoch)
	}
	return first.epoch == epoch
}

// Void returns what the own region holds and must give up: it does not count any more, and would be
// passed on or keep out a version that does.
func (c *Catalog) Void() (void []*Object) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.regions[c.region] == nil {
		return nil
	}
	for _, r := range c.regions[c.region].facts[RecordObject] {
		// The key of another signature may merely not have arrived here.
		if o := r.Object; c.overruled(o) && (o.Kind != KindSignature || c.signers.Tainted[o.Version.Region]) {
			void = append(void, o)
		}
	}
	return void
}

// overruled reports whether a copy would change what is in force if it counted.
func (c *Catalog) overruled(o *Object) bool {
	best := c.objects.find(o.ObjectKey)
	return o.newer(best) && (best != nil || !o.Deleted)
}

// Copy is an object as one region holds it.
type Copy struct {
	Holder string
	*Object
}

// UnsignedCopies returns the [Unsigned] ones of other regions that would change something, by holder and key.
func (c *Catalog) UnsignedCopies() (all []Copy) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for k := range c.objects.secondHand {
		for holder, o := range c.copies(k) {
			if holder != c.region && c.overruled(o) && c.verdict(holder, o) == Unsigned {
				all = append(all, Copy{holder, o})
			}
		}
	}
	slices.SortFunc(all, func(a, b Copy) int { return cmp.Or(strings.Compare(a.Holder, b.Holder), a.compare(b.ObjectKey)) })
	return all
}
