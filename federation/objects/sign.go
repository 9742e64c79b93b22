package objects

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
)

// SignEvery is the longest delay before a write is signed. It affects only regions that receive the write through a third region.
const SignEvery = 200 * time.Millisecond

// Sign returns the leader's task that signs the region's objects with its CA, so that a region which relays them cannot forge
// them. revision returns a number that changes with every write of an object.
func (d *Reconciler) Sign(revision func() uint64) func(context.Context) error {
	var signedRevision uint64
	var signedKey identity.KeyID
	return func(ctx context.Context) error {
		current := revision()
		ca, ok := d.Signer()
		upToDate := ok && current == signedRevision && ca.KeyID() == signedKey
		if !ok || upToDate || !d.maySign() {
			return nil
		}
		merge, err := d.signatures(ca)
		if err == nil && len(merge.Objects) > 0 {
			err = d.Region.Write(ctx, merge) // not PutObject, which would change the version that was signed
		}
		if err == nil {
			signedRevision, signedKey = current, ca.KeyID()
		}
		return err
	}
}

// maySign delays the first signature of a new epoch until the region has recovered the objects that it wrote
// before. Other regions distrust objects that the signature does not list.
func (d *Reconciler) maySign() bool {
	about := d.Region.About()
	if !feature.MayWrite(about) || len(d.Members.Others()) == 0 { // a lone region signs nothing, since only others verify
		return false
	}
	if about.Epoch == 1 || d.complete.Load() == about.Epoch { // the region was never restored, or has recovered its objects
		return true
	}
	var first catalog.Signature
	d.Region.Read(func(s *state.State) { first = decodeSignature(s.Object(catalog.SignatureKey(about.Region, 0))) })
	return first.Epoch == about.Epoch // an earlier leader has already signed in this epoch
}

// signatures returns new versions of the outdated signatures. A signature is an object that lists the digests of one part of the
// region's objects. The first exists even if it lists nothing, because it tells other regions that this region signs.
func (d *Reconciler) signatures(ca *identity.Intermediate) (*state.MergeObjects, error) {
	var objects []*catalog.Object
	var stored [catalog.SignatureParts]*catalog.Object
	var epoch uint64
	d.Region.Read(func(s *state.State) {
		objects, epoch = s.Objects(), s.About().Epoch
		for part := range stored {
			stored[part] = s.Object(catalog.SignatureKey(ca.Region, part))
		}
	})
	merge := &state.MergeObjects{}
	for part, digests := range catalog.Digests(ca.Region, d.worthSigning(objects)) {
		next := catalog.Signature{Epoch: epoch, Digests: digests, Key: ca.Certificate.RawSubjectPublicKeyInfo}
		last := decodeSignature(stored[part])
		unneeded := stored[part] == nil && part > 0 && len(digests) == 0
		unchanged := last.Epoch == epoch && bytes.Equal(last.Digests, digests) && bytes.Equal(last.Key, next.Key)
		if unneeded || unchanged {
			continue
		}
		o, err := sign(ca, part, next, stored[part], d.Now())
		if err != nil {
			return nil, err
		}
		merge.Objects = append(merge.Objects, o)
	}
	return merge, nil
}

// sign returns the next version of one signature object. Its generation is the time, so that it also supersedes a version that
// was dropped here but still exists elsewhere. It has no HLC timestamp, so a clock that was once ahead cannot block it.
func sign(ca *identity.Intermediate, part int, s catalog.Signature, last *catalog.Object, now time.Time) (o catalog.Object, err error) {
	o.ObjectKey = catalog.SignatureKey(ca.Region, part)
	o.Version = catalog.ObjectVersion{Generation: uint64(max(1, now.UnixMilli())), Region: ca.Region}
	if last != nil {
		o.Version.Generation = max(o.Version.Generation, last.Version.Generation+1)
	}
	if s.Value, err = identity.RegionObjects.Sign(s.Message(&o), ca.Signer()); err != nil {
		return o, err
	}
	if o.Spec, err = json.Marshal(s); err == nil && len(o.Spec) > catalog.MaxSpec {
		err = fmt.Errorf("expected a signature of at most %d bytes, found %d: the region has written more than about 45,000 objects; delete some", catalog.MaxSpec, len(o.Spec))
	}
	return o, err
}

// decodeSignature decodes a signature. It returns the zero value for a missing or unreadable signature, which is then replaced.
func decodeSignature(o *catalog.Object) (s catalog.Signature) {
	if o != nil {
		_ = json.Unmarshal(o.Spec, &s)
	}
	return s
}
