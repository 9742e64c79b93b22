package state

import (
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
)

// DropObjects discards versions of objects, by default because they came from a region whose writes this region no longer accepts.
// Unlike a deletion, it leaves no tombstone for other regions to copy, and any version of the object may be stored afterwards.
type DropObjects struct {
	Objects []HeldObject `json:"objects"`
	// Expired drops old tombstones, without an audit entry. The next write of such a name still outranks the tombstone, which
	// other regions may keep a little longer.
	Expired bool `json:"expired,omitempty"`
	// Undecided moves unconfirmed objects into their history; see [catalog.Object.Unconfirmed].
	Undecided bool `json:"undecided,omitempty"`
}

// HeldObject identifies the version of an object to drop. If the region stores another version by now, that one is kept.
type HeldObject struct {
	catalog.ObjectKey
	Version catalog.ObjectVersion `json:"version"`
}

func (*DropObjects) kind() Type { return TypeDropObjects }

func (d *DropObjects) requiredProtocol() int {
	if d.Expired || d.Undecided {
		return raftprotocol.SignedVersions
	}
	return raftprotocol.RegionTrust
}

func (d *DropObjects) audit() (target, detail string) {
	if d.Expired {
		return "", ""
	}
	names := make([]string, len(d.Objects))
	for i, o := range d.Objects {
		names[i] = o.ObjectKey.String() + " of " + o.Version.Region
	}
	return "objects", strings.Join(names, ", ")
}

func (d *DropObjects) validate() error {
	if len(d.Objects) == 0 || len(d.Objects) > MaxObjects {
		return ErrInvalid.withf("expected 1 to %d objects, found %d", MaxObjects, len(d.Objects))
	}
	return nil
}

func (d *DropObjects) apply(c *change) (any, error) {
	for _, o := range d.Objects {
		stored := c.Object(o.ObjectKey)
		if stored == nil || stored.Version != o.Version {
			continue
		}
		c.drop(objectKey(o.ObjectKey))
		c.onCommit(func() {
			delete(c.allAckedAt, o.ObjectKey)
			if d.Undecided {
				c.addToHistory(*stored, false)
				return
			}
			delete(c.history, o.ObjectKey)
			if d.Expired && stored.Deleted {
				c.droppedTombstones.put(o.ObjectKey, o.Version)
			}
		})
	}
	return nil, nil
}
