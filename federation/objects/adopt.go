package objects

import (
	"context"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/brief"
)

// Adopt copies the objects that other regions hold into the local Raft log, so that every region stores and relays all of them. It
// returns when to call it again even if no object changes, or the zero time.
//
// A restore is nothing else: the backup is one more stale copy, into which the newer versions are merged as they arrive. Nothing is
// deleted because a region lacks it.
func (d *Reconciler) Adopt(ctx context.Context) (again time.Time, err error) {
	// This is read before the objects, so that they include everything that those regions have sent.
	heardFromAll := !slices.ContainsFunc(d.Members.Others(), func(region string) bool { return !d.Synced(region) })
	suspect := d.Region.About().ObjectsSuspect
	if suspect {
		if err := d.settleUnconfirmed(ctx, heardFromAll); err != nil {
			return again, err
		}
	}
	copies, refused := d.adoptableCopies()
	if err := d.auditTakenBack(ctx, copies); err != nil {
		return again, err
	}
	if err := d.store(ctx, copies); err != nil {
		return again, err
	}
	last := &state.MergeObjects{Trusted: suspect && heardFromAll}
	// Objects of newer kinds raise the region's protocol once all its replicas support them. 0 means no change.
	changes := d.Members.Catalog.ObjectsSince(d.protocolChecked)
	d.Region.Read(func(s *state.State) { last.Protocol = s.ProtocolDue(changes) })
	if last.Trusted || last.Protocol != 0 {
		return again, d.Region.Write(ctx, last)
	}
	d.protocolChecked = changes.Revision
	if suspect || refused {
		again = time.Now() // these wait for a stream or for the clock, so no change of an object would trigger the next run
	}
	return again, nil
}

// adoptableCopies returns one copy of each version in the other regions that changes the local state and is allowed to.
// It also reports whether the state refuses any, for example because their time is still ahead.
func (d *Reconciler) adoptableCopies() (adopt []catalog.Object, refused bool) {
	var local catalog.Version
	d.Region.Read(func(s *state.State) { local = s.Version() })
	type write struct {
		catalog.ObjectKey
		catalog.ObjectVersion
	}
	chosen := map[write]bool{}
	now, large, storesSignatures := d.Now(), d.isLarge(), d.hasSignedVersions()
	for _, holder := range d.Members.Others() {
		copies := slices.DeleteFunc(d.Members.Catalog.UnadoptedObjects(holder, local), func(o catalog.Object) bool {
			notRelayed := large && isLatencies(&o) && o.Version.Region != d.Members.Self.Region
			return chosen[write{o.ObjectKey, o.Version}] || notRelayed || o.Unconfirmed || o.Kind == catalog.KindSignatureList
		})
		var stored []*catalog.Object
		d.Region.Read(func(s *state.State) {
			var rejected []state.RefusedObject
			copies, rejected = s.Adoptable(copies, now)
			refused = refused || len(rejected) > 0
			for _, o := range copies {
				stored = append(stored, s.Object(o.ObjectKey))
			}
		})
		for i, o := range copies {
			onlySignature := stored[i] != nil && stored[i].Version == o.Version
			if onlySignature && !storesSignatures || !d.mayAdopt(holder, &o, stored[i], now) {
				continue
			}
			if !storesSignatures {
				o.Signature = nil
			}
			chosen[write{o.ObjectKey, o.Version}] = true
			adopt = append(adopt, o)
		}
	}
	return adopt, refused
}

// mayAdopt reports whether to store a copy from the region holder, which may only be relaying another region's write. stored is the
// local version of the object, or nil.
func (d *Reconciler) mayAdopt(holder string, o, stored *catalog.Object, now time.Time) bool {
	self, writer, signers := d.Members.Self.Region, o.Version.Region, d.Signers()
	if stored != nil && stored.Version == o.Version {
		// The regions follow the signature that the responsible region has, and take another only to replace an invalid one.
		isBetter := holder == d.signerFor(writer) || !signers.HaveSigned(stored)
		return writer != self && isBetter && signers.HaveSigned(o)
	}
	// A name that was used again after its tombstone had expired begins at generation 1, which the tombstone would outrank.
	if deletesOlder := stored != nil && !stored.Deleted && stored.Version.HLC < o.Version.HLC; hasExpired(o, now) && !deletesOlder {
		return false
	}
	// A copy in this region's own name may be forged with a stolen key. If it were adopted, the region would sign it with its next
	// key, and so undo the taint.
	if writer == self && !d.mayHaveLostWrites(now) {
		return false
	}
	switch d.Members.Catalog.Verdict(holder, o) {
	case catalog.Counts:
		return true
	case catalog.Unsigned:
		// A revocation only takes access away, and must not wait for a writer that is down.
		return (d.signerFor(writer) == self || provenance.IsRevocation(o.ObjectKey)) && d.takesWordOf(holder, o)
	}
	return false
}

// auditTakenBack records the operators' writes that the region is about to take back, and will then sign as its own.
func (d *Reconciler) auditTakenBack(ctx context.Context, copies []catalog.Object) error {
	var names []string
	for _, o := range copies {
		if o.Version.Region == d.Members.Self.Region && o.IsFromOperator() {
			names = append(names, o.ObjectKey.String())
		}
	}
	if len(names) == 0 {
		return nil
	}
	return d.Region.Write(ctx, &state.Audit{Action: "take-back", Target: "objects", Detail: brief.List(names, maxNamed)})
}

// takeBackFor is how long after a restore a region stores versions in its own name that it lacks.
const takeBackFor = 7 * 24 * time.Hour

// mayHaveLostWrites reports whether the region was recently restored, recovered or created again. A region that returns later still
// brings its signed versions into effect everywhere. Only their writer then waits for an operator to store them; see check.go.
func (d *Reconciler) mayHaveLostWrites(now time.Time) bool {
	about := d.Region.About()
	hasNewEpoch := func(r *catalog.Region) bool {
		return r.Name == about.Region && r.Epoch > 1 && now.Sub(r.Since) < takeBackFor
	}
	return about.NeedsEpoch || about.ObjectsSuspect || slices.ContainsFunc(d.Members.Registry(), hasNewEpoch)
}

// takesWordOf reports whether a version without a signature may be taken from a region that forwards it. A region can be lost in
// the moment between a write and its signature, and release 0.8 and earlier signed no single versions. The holder gains nothing by a
// forgery, because it must be a region whose admins could write the object here.
func (d *Reconciler) takesWordOf(holder string, o *catalog.Object) bool {
	self, writer := d.Members.Self.Region, o.Version.Region
	switch {
	case d.Signers().MayBeForged(o), !d.Members.Catalog.Trusts(holder), o.Kind.NeedsTrust() && !d.Members.Catalog.Trusts(writer):
		return false
	case o.Kind == catalog.KindRegionTrust || o.Kind == catalog.KindRemoval:
		return o.Name == writer && writer == self && d.Members.CheckRootAccess(self, holder) == nil
	}
	return true
}
