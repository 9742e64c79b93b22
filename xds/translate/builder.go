package translate

import (
	"encoding/json"

	"github.com/federator/federator/xds/ir"
)

// Builder builds the resources of one name. It is a comparable struct that holds everything about the client on
// which they depend, and the cache uses it as the key under which clients share them. A builder gets no other
// input from the client, so no value can be missing from the key.
type Builder interface {
	// Topics returns the parts of the view that Build reads.
	Topics() []ir.Topic
	// Build returns nil if there is no such resource.
	Build(*ir.View, *Memo) []*Resource
}

// Shared returns its argument. It does not compile for a builder that cannot be a key.
func Shared[B interface {
	comparable
	Builder
}](b B) Builder {
	return b
}

// Frozen is a value with slices or maps, in a form that a builder can hold.
type Frozen[T any] struct{ text string }

// Freeze copies a value that JSON can represent.
func Freeze[T any](value T) Frozen[T] { return Frozen[T]{text: ir.AsJSON(value)} }

// Value returns a copy of the frozen value.
func (f Frozen[T]) Value() (value T) {
	_ = json.Unmarshal([]byte(f.text), &value) // it was encoded from one
	return value
}

// MarshalJSON and UnmarshalJSON let the metadata of a node hold a frozen value.
func (f Frozen[T]) MarshalJSON() ([]byte, error) { return json.Marshal(f.Value()) }

func (f *Frozen[T]) UnmarshalJSON(text []byte) error {
	var value T
	err := json.Unmarshal(text, &value)
	*f = Freeze(value)
	return err
}

// Memo keeps the parts of a builder's last result, so that a change of one part does not translate all others again.
type Memo struct {
	parts any
	// Subscribe is set by the cache; see [Memo.Follow].
	Subscribe func(...ir.Topic)
}

// Follow adds topics for the current result, which a builder only learns while it builds. It must follow a topic
// before it reads that part of the view.
func (m *Memo) Follow(topics ...ir.Topic) {
	if m.Subscribe != nil {
		m.Subscribe(topics...)
	}
}

// Remember returns and keeps what next makes of the value that the last build has kept, which is nil at first.
// A builder may use it instead of [Reuse].
func Remember[T any](m *Memo, next func(last *T) *T) *T {
	last, _ := m.parts.(*T)
	value := next(last)
	m.parts = value
	return value
}

// Reuse returns a part for each item, and builds only those whose key the last result did not have.
// A builder may call it once in each build.
func Reuse[T any, K comparable, P any](m *Memo, items []T, key func(T) K, build func(T) P) []P {
	last, _ := m.parts.(map[K]P)
	next, parts := make(map[K]P, len(items)), make([]P, len(items))
	for i, item := range items {
		part, known := last[key(item)]
		if !known {
			part = build(item)
		}
		next[key(item)], parts[i] = part, part
	}
	m.parts = next
	return parts
}

func Itself[T any](value T) T { return value }
