package state

import "slices"

// RegionRemoved reports whether that epoch of the region was removed.
func (s *State) RegionRemoved(name string, epoch uint64) bool {
	return slices.Contains(s.registry[name].Removed, epoch)
}
