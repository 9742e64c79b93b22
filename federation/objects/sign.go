package objects

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/authorship"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
)

// SignEvery is the longest delay before a write is signed. It affects only regions that receive the write through a third region.
const SignEvery = 200 * time.Millisecond

// Sign returns the leader's task that signs the region's objects with its CA, so that a region which relays them cannot forge
// them.
func (d *Reconciler) Sign() func(context.Context) error {
	var signedRevision catalog.ObjectRevision
	var signedKey identity.KeyID
	return func(ctx context.Context) error {
		ca, ok := d.Signer()
		if !ok || len(d.Members.Others()) == 0 || !d.hasSignedVersions() { // a lone region signs nothing, since only others verify
			return nil
		}
		changes := d.Members.Catalog.ObjectsSince(signedRevision)
		changes.All = changes.All || ca.KeyID() != signedKey
		var signed []catalog.Object
		for _, o := range d.awaitingSignature(ca, changes) {
			next, err := authorship.Sign(*o, ca)
			if err != nil {
				return err
			}
			signed = append(signed, next)
		}
		if err := d.store(ctx, signed); err != nil {
			return err
		}
		signedRevision = changes.Revision
		signedKey = ca.KeyID()
		return nil
	}
}

// awaitingSignature returns the region's own changed objects that its current CA has not signed. Keys are forgotten over the years,
// so each CA signs them all. In the authority region it also returns the objects of removed regions that have no valid signature.
func (d *Reconciler) awaitingSignature(ca *identity.Intermediate, changes catalog.ObjectChanges) (objects []*catalog.Object) {
	d.Region.Read(func(s *state.State) { objects = s.ChangedObjects(changes) })
	self, keys := d.Members.Self.Region, d.Signers()
	return slices.DeleteFunc(objects, func(o *catalog.Object) bool {
		signedHere := o.Signature != nil && bytes.Equal(o.Signature.Key, ca.Certificate.RawSubjectPublicKeyInfo)
		if signedHere || o.Unconfirmed || o.Kind == catalog.KindSignatureList || d.signerFor(o.Version.Region) != self {
			return true
		}
		return o.Version.Region != self && (keys.HasValidKey(o) || keys.MayBeForged(o))
	})
}

// signerFor returns the region that signs a region's objects: itself, or the authority region once it was removed.
func (d *Reconciler) signerFor(writer string) string {
	if writer != d.Members.Self.Region && d.Members.WasRemoved(writer) {
		return d.Members.Authority()
	}
	return writer
}
