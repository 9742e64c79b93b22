package loadreport

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/signals"
)

// Saturation comes both from load reports and with golden signals. It has a table, a journal and a part of the summary
// of its own, because it has maxima beside sums.

const (
	maxSaturationBytes = 32 << 20
	// maxSaturationRowBytes leaves room for the numbers of later releases.
	maxSaturationRowBytes = 256
)

// saturationFormat packs [signals.Saturation].
type saturationFormat struct{ buffer packed }

func (f *saturationFormat) merge(a, b packed) packed {
	sum := a.saturation()
	sum.Add(b.saturation())
	f.buffer = sum.AppendPacked(f.buffer[:0])
	return f.buffer
}

func (*saturationFormat) volume(packed) uint64 { return 1 }

func (p packed) saturation() signals.Saturation {
	s, _ := signals.UnpackSaturation(p)
	return s
}

// saturation adds the buckets that start in [from, to).
func (s *series) saturation(from, to second) (sum signals.Saturation) {
	s.each(from, to, func(_ second, counts packed) { sum.Add(counts.saturation()) })
	return sum
}

func newSaturationJournal(a *arrivals) *journal[Key, packed] {
	merge := func(a, b packed) packed { return new(saturationFormat).merge(a, b) }
	return newJournal(a, merge, func(Key, packed) int { return 1 })
}

// ReceiveSaturation counts what one client of this replica had in progress. caller is its SPIFFE ID.
func (x *Service) ReceiveSaturation(caller, clientRegion string, proxyless bool, rows []signals.SaturationRow) {
	if len(rows) == 0 {
		return
	}
	entries := make([]entry[Key, packed], len(rows))
	for i, r := range rows {
		key := Key{
			Caller:       caller,
			Kind:         clientKindOf(r.Kind),
			ClientRegion: clientRegion,
			Service:      r.Service,
			Version:      r.Version,
			Locality:     r.Locality,
			Cluster:      r.Cluster,
		}
		if proxyless {
			key.Kind = GRPC
		}
		entries[i] = entry[Key, packed]{key, r.AppendPacked(make(packed, 0, 32))}
	}
	now := time.Now()
	x.Store.admitSaturation(now, entries)
	x.saturationJournal.add(now, entries)
	x.saturationMetrics.count(now, entries)
}

// receiveOverflows counts the golden signals whose cause is a circuit breaker as saturation too.
func (x *Service) receiveOverflows(rows []signals.Row) {
	for i := range rows {
		if r := &rows[i]; r.Cause == signals.CircuitBreaker {
			row := signals.SaturationRow{Kind: r.Kind, Service: r.Service, Version: r.Service}
			row.Overflows = r.Requests() + r.Connections
			x.ReceiveSaturation(r.Caller, r.ClientRegion, r.Proxyless, []signals.SaturationRow{row})
		}
	}
}

func (s *Store) admitSaturation(at time.Time, entries []entry[Key, packed]) {
	if len(entries) == 0 {
		return
	}
	now := time.Now()
	t := s.saturation
	t.mu.Lock()
	t.sweep(s.second(now))
	for _, e := range entries {
		t.add(e.key, s.second(at), e.counts)
	}
	t.mu.Unlock()

	s.golden.mu.Lock() // the summary of golden signals has the saturation, and so is no longer idle
	s.golden.arrivedAt = now
	s.golden.mu.Unlock()
	s.arrivals.announce()
}

// eachSaturation visits the keys of this region that have saturation in [from, to).
func (s *Store) eachSaturation(service catalog.ServiceName, from, to second, visit func(Key, signals.Saturation)) {
	s.saturation.each(service, func(k Key, one *series) {
		if one.last() < from {
			return
		}
		if sum := one.saturation(from, to); sum != (signals.Saturation{}) {
			visit(k, sum)
		}
	})
}

// Unanswered has the mean number of one caller's requests to one place that had no answer, and of those whose server has stopped
// answering.
type Unanswered struct {
	Key
	Waiting, Hanging float64
}

// Unanswered returns those of the region's clients in a period.
func (s *Store) Unanswered(q Query) (all []Unanswered) {
	from, to, begin, end := s.period(q)
	s.eachSaturation(q.Service, from, to, func(k Key, sum signals.Saturation) {
		if sum.Waiting > 0 {
			all = append(all, Unanswered{k, meanOf(sum.Waiting, end.Sub(begin)), meanOf(sum.Hanging, end.Sub(begin))})
		}
	})
	return all
}

// summarizeSaturation returns the saturation of this region without callers. If that is too long, it keeps the worst.
func (s *Store) summarizeSaturation(service catalog.ServiceName, from, to second) *loadpb.SaturationSummary {
	sums := map[Key]*entry[Key, signals.Saturation]{}
	s.eachSaturation(service, from, to, func(k Key, one signals.Saturation) {
		k.Caller = ""
		if sums[k] == nil {
			sums[k] = &entry[Key, signals.Saturation]{key: k}
		}
		sums[k].counts.Add(one)
	})
	worst := slices.SortedFunc(maps.Values(sums), func(a, b *entry[Key, signals.Saturation]) int { return worstFirst(&a.counts, &b.counts) })
	out := &loadpb.SaturationSummary{}
	for _, e := range worst[:min(len(worst), MaxSummaryRows)] {
		out.Rows = append(out.Rows, &loadpb.GoldenRow{Key: encodeKey(e.key), Counts: e.counts.AppendPacked(nil)})
	}
	return out
}

func worstFirst(a, b *signals.Saturation) int {
	return cmp.Or(
		cmp.Compare(b.MostHanging, a.MostHanging),
		cmp.Compare(b.Overflows, a.Overflows),
		cmp.Compare(b.Fullest.Share(), a.Fullest.Share()),
		cmp.Compare(b.Ejected, a.Ejected),
		cmp.Compare(b.Open, a.Open),
	)
}

func encodeSaturationBatches(batches []batch[Key, packed], now time.Time) (out []*loadpb.GoldenBatch) {
	for _, b := range batches {
		encoded := &loadpb.GoldenBatch{Age: durationpb.New(now.Sub(b.at)), Rows: make([]*loadpb.GoldenRow, len(b.entries))}
		for i, e := range b.entries {
			encoded.Rows[i] = &loadpb.GoldenRow{Key: encodeKey(*e.key), Counts: e.counts}
		}
		out = append(out, encoded)
	}
	return out
}

// addSaturationBatches adds what another replica of the region received.
func (s *Store) addSaturationBatches(batches []*loadpb.GoldenBatch, now time.Time) {
	for _, b := range batches {
		if at := now.Add(-max(0, b.GetAge().AsDuration())); !at.Before(s.epoch) {
			s.admitSaturation(at, decodeSaturationRows(b.GetRows()))
		}
	}
}

// decodeSaturationSummary returns nil only if there is no summary.
func decodeSaturationSummary(encoded *loadpb.SaturationSummary) []entry[Key, packed] {
	if encoded == nil {
		return nil
	}
	entries := decodeSaturationRows(encoded.GetRows()[:min(len(encoded.GetRows()), MaxSummaryRows)])
	for i := range entries {
		entries[i].key.Caller = ""
	}
	return entries
}

// decodeSaturationRows leaves out the rows that no replica of this release would send.
func decodeSaturationRows(rows []*loadpb.GoldenRow) []entry[Key, packed] {
	entries := make([]entry[Key, packed], 0, len(rows))
	for _, r := range rows {
		key, keyErr := decodeKey(r.GetKey())
		_, countsErr := signals.UnpackSaturation(r.GetCounts())
		invalidLabel := slices.ContainsFunc([]string{key.ClientRegion, key.Locality.Region, key.Locality.Zone}, func(s string) bool {
			return s != "" && !isLabel(s)
		})
		validKey := !invalidLabel && key.Kind.countsRequests() && len(key.Caller) <= maxCallerBytes && (key.Cluster == "" || isCluster(key.Cluster))
		if validKey && cmp.Or(keyErr, countsErr) == nil && len(r.GetCounts()) <= maxSaturationRowBytes {
			entries = append(entries, entry[Key, packed]{key, r.GetCounts()})
		}
	}
	return entries
}
