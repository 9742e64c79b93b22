package objects

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
)

const (
	// usualCommandBytes keeps a command small enough for a slow link, and maxCommandBytes leaves room for its envelope.
	usualCommandBytes, maxCommandBytes = state.MaxCommandBytes / 4, state.MaxCommandBytes - 8<<10
	// changeGap separates two changes of a region. The objects of one change are dated a nanosecond apart.
	changeGap = time.Millisecond
)

// store merges objects into the region's state.
func (d *Reconciler) store(ctx context.Context, objects []catalog.Object) error {
	for _, batch := range batchesOf(objects) {
		if err := d.Region.Write(ctx, &state.MergeObjects{Objects: batch}); err != nil {
			return err
		}
	}
	return nil
}

// batchesOf sorts objects, and divides them into commands. The objects of one change stay in one command if they fit, because a
// region that cannot reach their writer puts each command into effect as it arrives.
func batchesOf(objects []catalog.Object) (batches [][]catalog.Object) {
	slices.SortStableFunc(objects, func(a, b catalog.Object) int {
		return cmp.Or(strings.Compare(a.Version.Region, b.Version.Region), cmp.Compare(a.Version.HLC, b.Version.HLC))
	})
	first, change := 0, 0 // where the current batch begins, and its last change
	size, changeSize := 0, 0
	for i := range objects {
		encoded, _ := json.Marshal(&objects[i]) // proposing the command reports an error
		if i > 0 && !isSameChange(objects[i-1].Version, objects[i].Version) {
			change, changeSize = i, 0
		}
		size += len(encoded) + 1
		changeSize += len(encoded) + 1
		tooMany := i-first >= state.MaxObjects
		switch {
		case change > first && (size > usualCommandBytes || tooMany):
			batches = append(batches, objects[first:change])
			first, size = change, changeSize
		case size > maxCommandBytes || tooMany:
			batches = append(batches, objects[first:i])
			first, change = i, i
			size, changeSize = len(encoded)+1, len(encoded)+1
		}
	}
	if first < len(objects) {
		batches = append(batches, objects[first:])
	}
	return batches
}

func isSameChange(earlier, later catalog.ObjectVersion) bool {
	return earlier.Region == later.Region && time.Duration(later.HLC-earlier.HLC) < changeGap
}

// DropUntrusted removes the objects that were adopted from a region that is no longer trusted, or that were signed
// with a tainted key.
func (d *Reconciler) DropUntrusted(ctx context.Context) error {
	const namedAtOnce = 20 // by one entry of the audit trail
	return d.drop(ctx, state.DropObjects{}, d.Members.Catalog.Void(), namedAtOnce)
}

// drop runs a command for some objects at a time.
func (d *Reconciler) drop(ctx context.Context, cmd state.DropObjects, objects []*catalog.Object, atOnce int) error {
	for batch := range slices.Chunk(objects, atOnce) {
		cmd.Objects = nil
		for _, o := range batch {
			cmd.Objects = append(cmd.Objects, state.HeldObject{ObjectKey: o.ObjectKey, Version: o.Version})
		}
		if err := d.Region.Write(ctx, &cmd); err != nil {
			return err
		}
	}
	return nil
}
