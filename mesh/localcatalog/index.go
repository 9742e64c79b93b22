package localcatalog

type set[V comparable] map[V]struct{}

func (s set[V]) add(v V) { s[v] = struct{}{} }

func (s set[V]) has(v V) bool {
	_, ok := s[v]
	return ok
}

// take returns the members and leaves an empty set. It does not reuse the map, because a loop over a map
// takes time in proportion to its largest size.
func (s *set[V]) take() set[V] {
	if len(*s) == 0 {
		return nil
	}
	taken := *s
	*s = set[V]{}
	return taken
}

// index finds values by a key.
type index[K, V comparable] map[K]set[V]

// link adds a value under a key, or removes it.
func (x index[K, V]) link(k K, v V, present bool) {
	switch {
	case !present:
		delete(x[k], v)
		if len(x[k]) == 0 {
			delete(x, k)
		}
	case x[k] == nil:
		x[k] = set[V]{v: {}}
	default:
		x[k].add(v)
	}
}
