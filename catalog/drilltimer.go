package catalog

import (
	"time"

	"github.com/federator/federator/internal/lists"
)

// DrillStore knows the drills, and how far each has got. A catalog calls it under its own lock, with its running time and the wall clock.
type DrillStore interface {
	// Apply reads the drills and the ballots, and adds their current effects to the conditions.
	Apply(objects []*Object, cond *Conditions, now, wall time.Time)
	// HasAdvanced reports whether those effects have changed since.
	HasAdvanced(now, wall time.Time) bool
	// Views returns all drills, oldest first.
	Views(now, wall time.Time) []DrillView
}

// noDrills is the store of a catalog that serves no clients, such as that of a backup.
type noDrills struct{}

func (noDrills) Apply([]*Object, *Conditions, time.Time, time.Time) {}
func (noDrills) HasAdvanced(_, _ time.Time) bool                    { return false }
func (noDrills) Views(_, _ time.Time) []DrillView                   { return nil }

// Tick advances running drills, so that the conditions follow their shape. It is cheap when no drill runs. Call it about every 100 ms.
func (c *Catalog) Tick(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advanceTime(now)
	if c.drills.HasAdvanced(c.now, c.wall()) {
		dirty := newDirty()
		dirty.conditions = true
		c.settle(dirty)
	}
}

// Drills returns all known drills as of the catalog's current time, oldest first.
func (c *Catalog) Drills() []DrillView {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.drills.Views(c.now, c.wall())
}

// Drill returns the drill with the id; false if there is none.
func (c *Catalog) Drill(id string) (DrillView, bool) {
	return lists.Find(c.Drills(), func(v DrillView) bool { return v.ID == id })
}
