package state

import (
	"strings"

	"github.com/federator/federator/federation/catalog"
)

// DropObjects discards versions of objects that this region no longer accepts. Unlike a
// deletion, this is not replicated, and any version may be adopted afterwards.
type DropObjects struct {
	Objects []HeldObject `json:"objects"`
}

// HeldObject identifies one version. If the region has a different version by now, that is
// kept.
type HeldObject struct {
	catalog.ObjectKey
	Version catalog.ObjectVersion `json:"version"`
}

func (*DropObjects) kind() Type { return TypeDropObjects }

func (d *DropObjects) audit() (string, string) {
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
		if held := c.Object(o.ObjectKey); held != nil && held.Version == o.Version {
			c.drop(objectKey(o.ObjectKey))
			c.onCommit(func() {
				delete(c.acked, o.ObjectKey)
				delete(c.history, o.ObjectKey)
			})
		}
	}
	return nil, nil
}

// HasTombstone reports whether the region has this exact tombstone, or had it until all
// regions had acknowledged it.
func (s *State) HasTombstone(o catalog.Object) bool {
	if held := s.Object(o.ObjectKey); held != nil {
		return o.Deleted && held.Deleted && held.Version == o.Version
	}
	deletion, ok := s.droppedTombstones.get(o.ObjectKey)
	return o.Deleted && ok && deletion == o.Version
}
