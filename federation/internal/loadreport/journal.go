package loadreport

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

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
type journal struct {
	arrivals arrivals

	mu       sync.Mutex
	run      uint64
	open     map[Key]Counts
	openedAt time.Time
	batches  []batch
	rows     int
	last     uint64 // the number of the newest batch
}

type batch struct {
	at   time.Time
	rows Rows
}

func newJournal() *journal { return &journal{run: rand.Uint64() | 1, open: map[Key]Counts{}} }

func (j *journal) add(now time.Time, rows Rows) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, r := range rows {
		if len(j.open) == 0 || len(j.open) >= maxBatchRows || now.Sub(j.openedAt) > batchFor {
			j.seal(now)
			j.openedAt = now
		}
		c := j.open[r.Key]
		c.Add(r.Counts)
		j.open[r.Key] = c
	}
	if len(rows) > 0 {
		j.arrivals.announce()
	}
}

// seal turns the open counts into a batch, and drops the batches that are too old or too many.
func (j *journal) seal(now time.Time) {
	if len(j.open) > 0 {
		b := batch{j.openedAt, make(Rows, 0, len(j.open))}
		for k, c := range j.open {
			b.rows = append(b.rows, Row{k, c})
		}
		clear(j.open)
		j.batches, j.rows, j.last = append(j.batches, b), j.rows+len(b.rows), j.last+1
	}
	old := 0
	for ; old < len(j.batches) && (j.rows > maxJournalRows || now.Sub(j.batches[old].at) > journalFor); old++ {
		j.rows -= len(j.batches[old].rows)
	}
	j.batches = slices.Delete(j.batches, 0, old)
}

// after returns the batches that follow a cursor. Without a cursor of this run it starts at the oldest.
func (j *journal) after(cursor *loadpb.Cursor, now time.Time) *loadpb.ReportsResponse {
	j.mu.Lock()
	j.seal(now)
	unread := uint64(len(j.batches))
	if cursor.GetRun() == j.run {
		unread = min(unread, j.last-min(j.last, cursor.GetSequence()))
	}
	batches := slices.Clone(j.batches[uint64(len(j.batches))-unread:])
	out := &loadpb.ReportsResponse{Cursor: &loadpb.Cursor{Run: j.run, Sequence: j.last - unread}}
	j.mu.Unlock()

	rows := 0
	for _, b := range batches {
		if rows += len(b.rows); rows > maxResponseRows {
			out.More = true
			break
		}
		encoded := &loadpb.Batch{Age: durationpb.New(now.Sub(b.at))}
		for _, r := range b.rows {
			encoded.Rows = append(encoded.Rows, &loadpb.Row{Key: encodeKey(r.Key), Counts: encodeCounts(r.Counts)})
		}
		out.Batches = append(out.Batches, encoded)
		out.Cursor.Sequence++
	}
	return out
}
