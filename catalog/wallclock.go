package catalog

import "time"

// The catalog measures durations by the times that its callers pass, which have the machine's monotonic clock. It compares the times
// in objects, such as the end of a maintenance, with a wall clock that the replica has checked against those of the other replicas.

// wallClock is the last checked time, and the catalog's time at that moment.
type wallClock struct{ checked, at time.Time }

// SetWallClock says that the true time is wall, while the machine's clock shows now. Until the first call, the two are the same.
func (c *Catalog) SetWallClock(wall, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advanceTime(now)
	before := c.wall()
	c.wallClock = wallClock{checked: wall.Round(0), at: now} // Round(0) drops the monotonic reading
	if before.Sub(c.wall()) > clockStep {                    // what has ended by the wrong time takes effect again
		c.composer.evacuations.stored = nil
		d := newDirty()
		d.conditions, d.everyObject = true, true
		c.settle(d)
	}
}

// Now returns the time by which the catalog ends objects. Code that stores a time, or compares one that is stored, reads it here or
// from the replica's clock. It is time.Now, with its monotonic reading, unless the other replicas contradict that.
func (c *Catalog) Now() time.Time {
	c.mu.RLock()
	last := c.wallClock
	c.mu.RUnlock()
	now := time.Now()
	if checked := last.checked.Add(now.Sub(last.at)); !last.at.IsZero() && checked.Sub(now).Abs() > clockStep {
		return checked
	}
	return now
}

// clockStep is the smallest difference between two wall clocks that counts as a correction.
const clockStep = 10 * time.Second

// wall returns the true time that corresponds to c.now.
func (c *Catalog) wall() time.Time {
	if c.wallClock.at.IsZero() {
		return c.now
	}
	return c.wallClock.checked.Add(c.now.Sub(c.wallClock.at))
}
