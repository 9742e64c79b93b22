package state

import (
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
)

// Export returns the records that the region publishes. It returns false before the region is
// created, and after a recovery or restore until the region has a new epoch.
func (s *State) Export() (catalog.Snapshot, bool) {
	if !s.Publishes() {
		return catalog.Snapshot{}, false
	}
	return s.Own(), true
}

// Publishes reports whether the region may send its records to other regions.
func (s *State) Publishes() bool { return s.about.Epoch != 0 && !s.about.NeedsEpoch }

// Own is like [State.Export] for the region's own replicas, which serve the records even while
// they cannot be published.
func (s *State) Own() catalog.Snapshot {
	snap := catalog.Snapshot{Region: s.about.Region, Version: s.Version()}
	for _, kind := range slices.Sorted(maps.Keys(s.records)) {
		snap.Records = append(snap.Records, collect(s, kind, func(r catalog.Record) catalog.Record { return r })...)
	}
	return snap
}

// DeltasSince returns the deltas that lead from version v to now. It returns false if some of them are no longer kept; the reader
// then needs a complete snapshot.
func (s *State) DeltasSince(v catalog.Version) ([]catalog.Delta, bool) {
	now := s.Version()
	if v.Epoch != now.Epoch || v.Seq > now.Seq {
		return nil, false
	}
	missing := now.Seq - v.Seq
	if missing == 0 {
		return nil, true
	}
	if missing > uint64(len(s.ring)) {
		return nil, false
	}
	return slices.Clone(s.ring[uint64(len(s.ring))-missing:]), true
}

// retainDelta adds d to s.ring, the recent deltas from which a reader that reconnects can catch up.
func (s *State) retainDelta(d catalog.Delta) {
	s.ring = append(s.ring, d)
	s.ringSize += d.Footprint()
	for len(s.ring) > ringDeltas || (s.ringSize > ringBytes && len(s.ring) > 1) {
		s.ringSize -= s.ring[0].Footprint()
		s.ring[0] = catalog.Delta{}
		s.ring = s.ring[1:]
	}
}

// beginEpoch starts the sequence over. It drops the retained deltas, so every reader needs a new snapshot.
func (s *State) beginEpoch(epoch uint64) {
	s.about.Epoch, s.seq = epoch, 0
	s.ring, s.ringSize = nil, 0
}
