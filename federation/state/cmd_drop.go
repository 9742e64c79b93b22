package state

import (
	"strings"

	"github.com/federator/federator/catalog"
)

// DropObjects discards versions of objects that came from a region whose writes this region no longer accepts. Unlike a
// deletion, it leaves no tombstone for other regions to copy, and any version of the object may be stored afterwards.
type DropObjects struct {
	Objects []HeldObject `json:"objects"`
}

// HeldObject identifies the version of an object to drop. If the region stores another version by now, that one is kept.
type HeldObject struct {
	catalog.ObjectKey
	Version catalog.ObjectVersion `json:"version"`
}

func (*DropObjects) kind() Type { return TypeDropObjects }

func (d *DropObjects) audit() (target, detail string) {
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
		if stored := c.Object(o.ObjectKey); stored != nil && stored.Version == o.Version {
			c.drop(objectKey(o.ObjectKey))
			c.onCommit(func() {
				delete(c.allAckedAt, o.ObjectKey)
				delete(c.history, o.ObjectKey)
			})
		}
	}
	return nil, nil
}

// HasDropped reports whether o is a tombstone that the region does not store, because it has dropped that one or a newer one.
func (s *State) HasDropped(o catalog.Object) bool {
	return o.Deleted && s.Object(o.ObjectKey) == nil && s.tombstoneDropped(o)
}

// HasTombstone reports whether the region has this exact tombstone, or had it until all regions had acknowledged it.
func (s *State) HasTombstone(o catalog.Object) bool {
	if stored := s.Object(o.ObjectKey); stored != nil {
		return o.Deleted && stored.Deleted && stored.Version == o.Version
	}
	deletion, ok := s.droppedTombstones.get(o.ObjectKey)
	return o.Deleted && ok && deletion == o.Version
}
