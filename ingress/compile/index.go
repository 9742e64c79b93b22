package compile

type set[V comparable] map[V]struct{}

func (s *set[V]) add(v V) {
	if *s == nil {
		*s = set[V]{}
	}
	(*s)[v] = struct{}{}
}

func (s set[V]) has(v V) bool {
	_, ok := s[v]
	return ok
}

// link adds a member, or removes it.
func (s *set[V]) link(v V, present bool) {
	if present {
		s.add(v)
	} else {
		delete(*s, v)
	}
}

// take returns the members and leaves an empty set. It does not reuse the map, because a loop over a map takes time
// in proportion to its largest size.
func (s *set[V]) take() set[V] {
	taken := *s
	*s = nil
	return taken
}

// index finds values by a key.
type index[K, V comparable] map[K]set[V]

// link adds a value under a key, or removes it.
func (x index[K, V]) link(k K, v V, present bool) {
	members := x[k]
	members.link(v, present)
	x[k] = members
	if len(members) == 0 {
		delete(x, k)
	}
}

// counts says how often each value has been added under a key.
type counts[K, V comparable] map[K]map[V]int

// add changes a count by 1 or -1. It reports whether the value has appeared or disappeared.
func (c counts[K, V]) add(k K, v V, change int) bool {
	if c[k] == nil {
		c[k] = map[V]int{}
	}
	c[k][v] += change
	if c[k][v] > 0 {
		return c[k][v] == change
	}
	delete(c[k], v)
	if len(c[k]) == 0 {
		delete(c, k)
	}
	return true
}

// valueOr returns the value of an optional field, or its default.
func valueOr[T any](value *T, fallback T) T {
	if value == nil {
		return fallback
	}
	return *value
}
