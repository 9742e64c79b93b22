package catalog

// repeatsWinner reports whether a region's new copy of an object only repeats the version that is in
// effect. Every region forwards every write, so a replica would otherwise rebuild its conditions, and
// wake all watchers, once for each region. old is the copy that next replaces. Either may be nil.
//
// The local region's copy is never a repetition, because the leader's tasks wait for it. Neither is the
// writer's own copy, which needs no signature.
func (c *Catalog) repeatsWinner(holder string, old, next *Record) bool {
	if next == nil || holder == c.region || holder == next.Object.Version.Region {
		return false
	}
	winner := c.objects.find(next.Object.ObjectKey)
	if winner == nil || winner.Version != next.Object.Version {
		return false
	}
	return old == nil || old.Object != winner && old.Object.Version.Compare(winner.Version) <= 0
}
