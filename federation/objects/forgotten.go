package objects

import (
	"context"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
)

// DropForgotten removes the stored objects that their own writer has permanently lost. Its result is like that of [Reconciler.Adopt].
//
// A region that went back to older data recovers its later writes from the other regions, and then signs its objects. A region
// with a hung disk may store such a write only after that. No other region accepts the object without a signature, so it would
// stay in effect in that one region forever.
func (d *Reconciler) DropForgotten(ctx context.Context) (again time.Time, err error) {
	if d.Region.About().ObjectsSuspect {
		return time.Time{}, nil
	}
	view := d.Members.Catalog
	for _, writer := range d.Members.Others() {
		epoch := view.Version(writer).Epoch
		// A region that goes back to older data normally gets a new epoch. If the others had removed it and dropped their copies of it,
		// nobody notices, and it stays in epoch 1. It can then return only by a takeover.
		var readmitted time.Time
		if epoch <= 1 {
			if readmitted = d.Readmitted(writer); readmitted.IsZero() {
				continue
			}
		}
		if !d.Synced(writer) || view.Partial(writer) { // only a complete and current copy shows what the writer lacks
			again = time.Now()
			continue
		}
		var stored []*catalog.Object
		d.Region.Read(func(s *state.State) { stored = s.Objects() })
		if err := d.drop(ctx, forgotten(writer, epoch, readmitted, d.Members.ObjectsOf(writer), stored)); err != nil {
			return again, err
		}
	}
	return again, nil
}

// forgotten returns the stored objects of a writer that it lacks itself, although it has signed in its current epoch, or was
// readmitted, since it wrote them. atWriter are the objects that the writer holds.
func forgotten(writer string, epoch uint64, readmitted time.Time, atWriter []catalog.Object, stored []*catalog.Object) (lost []*catalog.Object) {
	versions := map[catalog.ObjectKey]catalog.ObjectVersion{}
	var signedAt time.Time
	for _, o := range atWriter {
		versions[o.ObjectKey] = o.Version
		if o.ObjectKey == catalog.SignatureKey(writer, 0) && decodeSignature(&o).Epoch == epoch {
			signedAt = time.UnixMilli(int64(o.Version.Generation)) // a signature's generation is the time of signing
		}
	}
	for _, o := range stored {
		written := time.Unix(0, o.Version.HLC)
		hadTimeToArrive := written.Before(signedAt) || written.Before(readmitted)
		if o.Version.Region != writer || o.Kind == catalog.KindSignature || !hadTimeToArrive {
			continue
		}
		version, held := versions[o.ObjectKey]
		isSweptTombstone := o.Deleted && !held
		if version.Compare(o.Version) < 0 && !isSweptTombstone {
			lost = append(lost, o)
		}
	}
	return lost
}
