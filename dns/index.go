package dns

import (
	"hash/maphash"
	"math/bits"
	"sync/atomic"

	"github.com/federator/federator/catalog"
)

// index finds the services and namespaces of the zone. It has every service of the catalog, so that
// a query never waits for the catalog's lock, and a query for an unknown name adds no entry.
// One goroutine writes, and readers take no lock.
type index struct {
	services   nameTable[prepared]
	namespaces nameTable[int] // the number of services in each; only the writer reads the number
	count      atomic.Int64   // the number of services
}

func newIndex() *index {
	x := &index{}
	x.services.init()
	x.namespaces.init()
	return x
}

// maxIndexKey is the length of the longest key: two labels with their length bytes.
const maxIndexKey = 2 * 64

// appendIndexKey appends the name in wire form: SERVICE.NS without a root label.
func appendIndexKey(b []byte, n catalog.ServiceName) []byte {
	return packLabel(packLabel(b, n.Name), n.Namespace)
}

// find returns the service with a name in lower-case wire form, or nil.
func (x *index) find(key []byte) *prepared { return x.services.get(key) }

// named is like find, for a name that is not in wire form.
func (x *index) named(n catalog.ServiceName) *prepared {
	var key [maxIndexKey]byte
	return x.services.get(appendIndexKey(key[:0], n))
}

// has reports whether a namespace has a service.
func (x *index) has(namespace []byte) bool { return x.namespaces.get(namespace) != nil }

// set adds or replaces a service, or removes it if p is nil.
func (x *index) set(n catalog.ServiceName, p *prepared) {
	var key [maxIndexKey]byte
	switch old := x.services.swap(appendIndexKey(key[:0], n), p); {
	case old == nil && p != nil:
		x.countService([]byte(n.Namespace), 1)
	case old != nil && p == nil:
		x.countService([]byte(n.Namespace), -1)
	}
}

func (x *index) countService(namespace []byte, by int) {
	x.count.Add(int64(by))
	countIn(&x.namespaces, namespace, by)
}

// countIn adds to the count of a key. The table has only keys whose count is not zero.
func countIn(t *nameTable[int], key []byte, by int) {
	count := t.get(key)
	if count == nil {
		count = new(int)
		t.swap(key, count)
	}
	*count += by
	if *count == 0 {
		t.swap(key, nil)
	}
}

// all yields every service. The loop may replace and remove services.
func (x *index) all(yield func(*prepared) bool) {
	slots := *x.services.slots.Load()
	for i := range slots {
		if p := slots[i].value.Load(); p != nil && !yield(p) {
			return
		}
	}
}

// nameTable is a hash table with linear probing, for one writer and many readers. A slot keeps its
// key when the value is removed, until the table is rehashed.
type nameTable[T any] struct {
	seed  maphash.Seed
	slots atomic.Pointer[[]nameSlot[T]] // the length is a power of two, and at most half are taken
	taken int                           // slots with a key
	live  int                           // slots with a value
}

type nameSlot[T any] struct {
	hash  atomic.Uint64 // 0 if the slot is free; storing it publishes the key
	key   string
	value atomic.Pointer[T]
}

func (t *nameTable[T]) init() {
	t.seed = maphash.MakeSeed()
	t.slots.Store(new(make([]nameSlot[T], 2)))
}

// hash sets the top bit, because 0 marks a free slot.
func (t *nameTable[T]) hash(key []byte) uint64 { return maphash.Bytes(t.seed, key) | 1<<63 }

// slot returns the slot of a key, or nil.
func (t *nameTable[T]) slot(key []byte) *nameSlot[T] {
	slots, hash := *t.slots.Load(), t.hash(key)
	for i := hash; ; i++ {
		s := &slots[i&uint64(len(slots)-1)]
		switch found := s.hash.Load(); {
		case found == 0:
			return nil
		case found == hash && s.key == string(key):
			return s
		}
	}
}

func (t *nameTable[T]) get(key []byte) *T {
	if s := t.slot(key); s != nil {
		return s.value.Load()
	}
	return nil
}

// swap sets the value of a key, or removes it if value is nil. It returns the previous value.
func (t *nameTable[T]) swap(key []byte, value *T) (old *T) {
	if s := t.slot(key); s != nil {
		old = s.value.Swap(value)
	} else if value != nil {
		if 2*(t.taken+1) > len(*t.slots.Load()) {
			t.rehash()
		}
		insertSlot(*t.slots.Load(), t.hash(key), string(key), value)
		t.taken++
	}
	if old != nil {
		t.live--
	}
	if value != nil {
		t.live++
	}
	return old
}

// rehash moves the values to new slots, of which they take at most a third.
func (t *nameTable[T]) rehash() {
	old := *t.slots.Load()
	next := make([]nameSlot[T], 1<<bits.Len(uint(3*(t.live+1))))
	for i := range old {
		if value := old[i].value.Load(); value != nil {
			insertSlot(next, old[i].hash.Load(), old[i].key, value)
		}
	}
	t.taken = t.live
	t.slots.Store(&next)
}

func insertSlot[T any](slots []nameSlot[T], hash uint64, key string, value *T) {
	for i := hash; ; i++ {
		if s := &slots[i&uint64(len(slots)-1)]; s.hash.Load() == 0 {
			s.key = key
			s.value.Store(value)
			s.hash.Store(hash)
			return
		}
	}
}
