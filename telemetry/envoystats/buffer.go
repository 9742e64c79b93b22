package envoystats

import "github.com/federator/federator/signals"

// buffer is the memory for reading one message. To allocate it for each would make up much of a replica's garbage.
type buffer struct {
	rows []signals.Row
	// counts has the histograms that the rows had, because the receiver of a report may overwrite rows.
	counts []signals.Counts
	// pending has the latencies of the series that is being read, until they are added to a row.
	pending signals.Counts
}

// emptyCounts returns zero counts for the row with an index.
func (b *buffer) emptyCounts(row int) (c signals.Counts) {
	if row < len(b.counts) {
		c = b.counts[row]
		c.Reset()
	}
	return c
}

// keep takes the memory of some rows for the next message.
func (b *buffer) keep(rows []signals.Row) {
	b.rows = rows[:0]
	b.counts = b.counts[:0]
	for i := range rows {
		b.counts = append(b.counts, rows[i].Counts)
	}
}

// Borrow returns a reader for one goroutine that reuses memory. The rows of its report are valid until it reads another one, or
// until [Reader.Return]. Their strings stay valid.
func (r *Reader) Borrow() *Reader {
	if idle, ok := r.idle.Get().(*Reader); ok {
		return idle
	}
	return &Reader{destinations: r.destinations, gateways: r.gateways, buffer: &buffer{}}
}

// Return takes back a result of [Reader.Borrow].
func (r *Reader) Return(borrowed *Reader) { r.idle.Put(borrowed) }
