// Package persistent has a map whose copies share their memory. A copy, a write, and the comparison of two versions cost
// what has changed, and not what the map holds. That suits a large value which readers keep without a lock.
package persistent

import (
	"hash/maphash"
	"iter"
	"reflect"
)

const fanOut = 16

// seed is random, so that a user cannot choose keys which make the tree deep.
var seed = maphash.MakeSeed()

// Map is a hash trie. The zero value is empty. An assignment copies it: a write to one copy never changes another.
//
// The shape of the tree depends only on the keys, so [reflect.DeepEqual] compares the contents of two maps. Two maps are == only
// if one is an unchanged copy of the other, or both are empty.
type Map[V any] struct{ root *node[V] }

// node is a leaf with one entry, or a branch with at least two entries below it. It is never changed.
type node[V any] struct {
	children *[fanOut]*node[V] // nil in a leaf
	key      string
	value    *V
}

// Of returns a Map with the entries of a built-in map.
func Of[V any](entries map[string]V) (m Map[V]) {
	for key, value := range entries {
		m.Set(key, value)
	}
	return m
}

// slot chooses a key's child at one depth. Each depth has a hash of its own, so any two keys part sooner or later.
func slot(key string, depth int) int {
	type step struct {
		key   string
		depth int
	}
	return int(maphash.Comparable(seed, step{key, depth}) % fanOut)
}

// IsEmpty reports whether the map has no entry.
func (m Map[V]) IsEmpty() bool { return m.root == nil }

// Lookup returns the value of a key, and whether the map has that key.
func (m Map[V]) Lookup(key string) (value V, found bool) {
	n := m.root
	for depth := 0; n.isBranch(); depth++ {
		n = n.children[slot(key, depth)]
	}
	if n == nil || n.key != key {
		return value, false
	}
	return *n.value, true
}

// Get returns the value of a key, or the zero value.
func (m Map[V]) Get(key string) V {
	value, _ := m.Lookup(key)
	return value
}

// Set stores a value. It does nothing if the stored one is deeply equal, so that [Map.Changed] does not report the key.
func (m *Map[V]) Set(key string, value V) {
	if old, found := m.Lookup(key); !found || !reflect.DeepEqual(old, value) {
		m.root = m.root.with(key, &node[V]{key: key, value: &value}, 0)
	}
}

// Delete removes a key, if the map has it.
func (m *Map[V]) Delete(key string) {
	if _, found := m.Lookup(key); found {
		m.root = m.root.with(key, nil, 0)
	}
}

// All yields the entries in no particular order.
func (m Map[V]) All() iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		differences(nil, m.root, 0, func(leaf *node[V]) bool { return yield(leaf.key, *leaf.value) })
	}
}

// Keys yields the keys in no particular order.
func (m Map[V]) Keys() iter.Seq[string] { return m.Changed(Map[V]{}) }

// Changed yields, once each, the keys that were set or deleted between an earlier copy and m.
func (m Map[V]) Changed(earlier Map[V]) iter.Seq[string] {
	return func(yield func(string) bool) {
		differences(earlier.root, m.root, 0, func(leaf *node[V]) bool { return yield(leaf.key) })
	}
}

func (n *node[V]) isBranch() bool { return n != nil && n.children != nil }

// expanded returns the children of a branch. For a leaf or nil, it returns those of a branch with the same entries.
func (n *node[V]) expanded(depth int) (children [fanOut]*node[V]) {
	if n.isBranch() {
		return *n.children
	}
	if n != nil {
		children[slot(n.key, depth)] = n
	}
	return children
}

// with returns a tree in which key has the given leaf, or none if that is nil.
func (n *node[V]) with(key string, leaf *node[V], depth int) *node[V] {
	if n == nil || !n.isBranch() && n.key == key {
		return leaf
	}
	children, i := n.expanded(depth), slot(key, depth)
	children[i] = children[i].with(key, leaf, depth+1)
	var only *node[V]
	for _, child := range children {
		if child == nil {
			continue
		}
		if only != nil || child.isBranch() {
			return &node[V]{children: &children}
		}
		only = child
	}
	return only
}

// differences calls yield with one leaf for each key in which two trees differ, and returns false once yield does. It skips the
// parts that the trees share.
func differences[V any](a, b *node[V], depth int, yield func(*node[V]) bool) bool {
	switch {
	case a == b:
		return true
	case a.isBranch() || b.isBranch():
		ofA, ofB := a.expanded(depth), b.expanded(depth)
		for i := range fanOut {
			if !differences(ofA[i], ofB[i], depth+1, yield) {
				return false
			}
		}
		return true
	case b == nil:
		return yield(a)
	}
	return yield(b) && (a == nil || a.key == b.key || yield(a))
}

// Subset holds the entries of a changing [Map] that pass a test. Its owner need not visit all entries after each change.
type Subset[V any] struct {
	seen    Map[V]
	entries map[string]V
}

// Update follows a later version of the map, and returns the entries that keep accepts. Every call must pass the same test. The
// result is valid until the next call.
func (s *Subset[V]) Update(m Map[V], keep func(V) bool) map[string]V {
	if s.entries == nil {
		s.entries = map[string]V{}
	}
	for key := range m.Changed(s.seen) {
		delete(s.entries, key)
		if value, found := m.Lookup(key); found && keep(value) {
			s.entries[key] = value
		}
	}
	s.seen = m
	return s.entries
}
