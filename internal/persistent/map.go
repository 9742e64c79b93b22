// Package persistent has a map whose copies share their memory. A copy, a write, and the comparison of two versions cost
// what has changed, and not what the map holds. That suits a large value which readers keep without a lock.
package persistent

import (
	"cmp"
	"hash/maphash"
	"iter"
	"reflect"
	"strconv"
)

const (
	bitsPerLevel = 4
	fanOut       = 1 << bitsPerLevel
)

// seed is random, so that a user cannot choose keys which make the tree deep.
var seed = maphash.MakeSeed()

// Map is a hash trie. The zero value is empty. An assignment copies it: a write to one copy never changes another.
//
// The shape of the tree depends only on the keys, so [reflect.DeepEqual] compares the contents of two maps. Two maps are == only
// if one is an unchanged copy of the other, or both are empty.
type Map[V any] struct{ root node[V] }

// node is empty, or a leaf with one entry, or a branch with at least two entries below it. What it points to is never changed.
type node[V any] struct {
	children *[fanOut]node[V]
	leaf     *entry[V]
}

type entry[V any] struct {
	key   string
	value V
}

// Of returns a Map with the entries of a built-in map.
func Of[V any](entries map[string]V) (m Map[V]) {
	for key, value := range entries {
		m.Set(key, value)
	}
	return m
}

// slot chooses the child of a key at one depth, by the next bits of its hash. If those are used up, it hashes the key with the depth,
// so any two keys part sooner or later.
func slot(key string, hash uint64, depth int) uint64 {
	if depth >= 64/bitsPerLevel {
		return maphash.String(seed, strconv.Itoa(depth)+key) % fanOut
	}
	return hash >> (depth * bitsPerLevel) % fanOut
}

// IsEmpty reports whether the map has no entry.
func (m Map[V]) IsEmpty() bool { return m == Map[V]{} }

func (m Map[V]) find(key string) *entry[V] {
	n, hash := m.root, maphash.String(seed, key)
	for depth := 0; n.children != nil; depth++ {
		n = n.children[slot(key, hash, depth)]
	}
	if n.leaf == nil || n.leaf.key != key {
		return nil
	}
	return n.leaf
}

// Lookup returns the value of a key, and whether the map has that key.
func (m Map[V]) Lookup(key string) (value V, found bool) {
	if e := m.find(key); e != nil {
		return e.value, true
	}
	return value, false
}

// Get returns the value of a key, or the zero value.
func (m Map[V]) Get(key string) V {
	value, _ := m.Lookup(key)
	return value
}

// Set stores a value. It does nothing if the stored one is deeply equal, so that [Map.Changed] does not report the key.
func (m *Map[V]) Set(key string, value V) {
	next := &entry[V]{key, value}
	if !reflect.DeepEqual(m.find(key), next) {
		m.root = m.root.with(key, next, 0)
	}
}

// Delete removes a key, if the map has it.
func (m *Map[V]) Delete(key string) {
	if m.find(key) != nil {
		m.root = m.root.with(key, nil, 0)
	}
}

// All yields the entries in no particular order.
func (m Map[V]) All() iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		differences(node[V]{}, m.root, 0, func(e *entry[V]) bool { return yield(e.key, e.value) })
	}
}

// Keys yields the keys in no particular order.
func (m Map[V]) Keys() iter.Seq[string] { return m.Changed(Map[V]{}) }

// Changed yields, once each, the keys that were set or deleted between an earlier copy and m.
func (m Map[V]) Changed(earlier Map[V]) iter.Seq[string] {
	return func(yield func(string) bool) {
		differences(earlier.root, m.root, 0, func(e *entry[V]) bool { return yield(e.key) })
	}
}

// expanded returns the children of a branch. For any other node, it returns those of a branch with the same entries.
func (n node[V]) expanded(depth int) (children [fanOut]node[V]) {
	if n.children != nil {
		return *n.children
	}
	if n.leaf != nil {
		children[slot(n.leaf.key, maphash.String(seed, n.leaf.key), depth)] = n
	}
	return children
}

// with returns a tree in which key has the given entry, or none if that is nil.
func (n node[V]) with(key string, e *entry[V], depth int) node[V] {
	if n.children == nil && (n.leaf == nil || n.leaf.key == key) {
		return node[V]{leaf: e}
	}
	children := n.expanded(depth)
	i := slot(key, maphash.String(seed, key), depth)
	children[i] = children[i].with(key, e, depth+1)
	var only *entry[V]
	for _, child := range children {
		if child.children != nil || child.leaf != nil && only != nil {
			return node[V]{children: &children}
		}
		only = cmp.Or(only, child.leaf)
	}
	return node[V]{leaf: only}
}

// differences calls yield with one entry for each key in which two trees differ, and returns false once yield does. It skips the
// parts that the trees share.
func differences[V any](a, b node[V], depth int, yield func(*entry[V]) bool) bool {
	switch {
	case a == b:
		return true
	case a.children != nil || b.children != nil:
		ofA, ofB := a.expanded(depth), b.expanded(depth)
		for i := range fanOut {
			if !differences(ofA[i], ofB[i], depth+1, yield) {
				return false
			}
		}
		return true
	case b.leaf == nil:
		return yield(a.leaf)
	}
	return yield(b.leaf) && (a.leaf == nil || a.leaf.key == b.leaf.key || yield(a.leaf))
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
