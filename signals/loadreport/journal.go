package loadreport

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/internal/api/loadpb"
)

const (
	// batchFor is the longest time between the first and the last report of a batch.
	batchFor     = 250 * time.Millisecond
	maxBatchRows = 2_000
	// The journal keeps a batch until it is older than journalFor, or the journal is full.
	journalFor     = 30 * time.Second
	maxJournalRows = 50_000
	// maxResponseRows keeps a response well below the limit of a message.
	maxResponseRows = 5_000
)

// journal holds the recent reports of this replica's own clients, until the other replicas of the
// region have copied them. Its batches are numbered, so that each reader gets each batch once.
type journal[K comparable, C any] struct {
	arrivals *arrivals
	merge    func(C, C) C
	// weight is the number of rows that an entry counts as, so that the limits also bound the bytes.
	weight func(K, C) int

	mu       sync.Mutex
	run      uint64
	keys     map[K]*journalKey[K]
	open     []entry[*K, C]
	openRows int
	openedAt time.Time
	batches  []batch[K, C]
	rows     int
	last     uint64 // the number of the newest batch
}

// journalKey is a key that all batches share. Keys are large, and the same ones return with each report.
type journalKey[K any] struct {
	key K
	// batch is the number of the newest batch with the key, which may be the open one. index is its place there.
	batch uint64
	index int
}

type entry[K, C any] struct {
	key    K
	counts C
}

type batch[K, C any] struct {
	at      time.Time
	entries []entry[*K, C]
	rows    int
}

func newJournal[K comparable, C any](a *arrivals, merge func(C, C) C, weight func(K, C) int) *journal[K, C] {
	return &journal[K, C]{arrivals: a, merge: merge, weight: weight, run: rand.Uint64() | 1, keys: map[K]*journalKey[K]{}}
}

func (j *journal[K, C]) add(now time.Time, entries []entry[K, C]) {
	j.addEach(now, len(entries), func(i int) (*K, C) { return &entries[i].key, entries[i].counts })
}

// addEach adds n entries. It copies their keys.
func (j *journal[K, C]) addEach(now time.Time, n int, entryAt func(int) (*K, C)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for i := range n {
		if len(j.open) == 0 || j.openRows >= maxBatchRows || now.Sub(j.openedAt) > batchFor {
			j.seal(now)
			j.openedAt = now
		}
		j.addToOpen(entryAt(i))
	}
	if n > 0 {
		j.arrivals.announce()
	}
}

// addToOpen adds an entry to the open batch, which has each key once.
func (j *journal[K, C]) addToOpen(key *K, counts C) {
	k := j.keys[*key]
	if k == nil {
		k = &journalKey[K]{key: *key}
		j.keys[*key] = k
	}
	if number := j.last + 1; k.batch == number {
		earlier := j.open[k.index].counts
		j.openRows -= j.weight(*key, earlier)
		j.open[k.index].counts = j.merge(earlier, counts)
	} else {
		k.batch, k.index = number, len(j.open)
		j.open = append(j.open, entry[*K, C]{&k.key, counts})
	}
	j.openRows += j.weight(*key, j.open[k.index].counts)
}

// seal turns the open counts into a batch, and drops the batches that are too old or too many.
func (j *journal[K, C]) seal(now time.Time) {
	if len(j.open) > 0 {
		b := batch[K, C]{j.openedAt, slices.Clone(j.open), j.openRows}
		clear(j.open)
		j.open = j.open[:0]
		j.openRows = 0
		j.batches = append(j.batches, b)
		j.rows = j.rows + b.rows
		j.last = j.last + 1
	}
	old := 0
	for ; old < len(j.batches) && (j.rows > maxJournalRows || now.Sub(j.batches[old].at) > journalFor); old++ {
		j.rows -= j.batches[old].rows
	}
	j.batches = slices.Delete(j.batches, 0, old)
	if len(j.keys) > j.rows+j.rows/4 { // so at least a fifth of them are unused
		dropped := j.last - uint64(len(j.batches))
		maps.DeleteFunc(j.keys, func(_ K, k *journalKey[K]) bool { return k.batch <= dropped })
	}
}

// after returns the batches that follow a cursor, as many as fit in a response, and the cursor after
// them. Without a cursor of this run it starts at the oldest.
func (j *journal[K, C]) after(cursor *loadpb.Cursor, now time.Time) (batches []batch[K, C], next *loadpb.Cursor, more bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.seal(now)
	unread := uint64(len(j.batches))
	if cursor.GetRun() == j.run {
		unread = min(unread, j.last-min(j.last, cursor.GetSequence()))
	}
	next = &loadpb.Cursor{Run: j.run, Sequence: j.last - unread}
	rows := 0
	for _, b := range j.batches[uint64(len(j.batches))-unread:] {
		if rows += b.rows; rows > maxResponseRows {
			return batches, next, true
		}
		batches = append(batches, b)
		next.Sequence++
	}
	return batches, next, false
}

func newLoadJournal(a *arrivals) *journal[Key, Counts] {
	merge := func(c, o Counts) Counts {
		c.Add(o)
		return c
	}
	return newJournal(a, merge, func(Key, Counts) int { return 1 })
}

func (rows Rows) entry(i int) (*Key, Counts) { return &rows[i].Key, rows[i].Counts }

func newGoldenJournal(a *arrivals) *journal[goldenKey, packed] {
	var format goldenFormat // under the journal's lock
	merge := func(p, o packed) packed { return slices.Clone(format.merge(p, o)) }
	return newJournal(a, merge, func(k goldenKey, p packed) int { return 1 + (len(k.Caller)+len(p))/256 })
}
