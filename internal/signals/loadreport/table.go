package loadreport

import (
	"time"

	"github.com/federator/federator/federation/catalog"
)

const (
	// idleAfter is when a series without requests may be dropped early to make room.
	idleAfter  = 2 * time.Minute
	sweepEvery = 10 * time.Second
)

type seriesKey interface {
	comparable
	// owner is the identity that reported the series, and whose limit it counts against.
	owner() string
	service() catalog.ServiceName
}

type timeSeries interface {
	comparable
	empty() bool
	last() second
	compact(now second)
}

// table holds a bounded number of series, and shares them fairly between identities. Its user locks it.
type table[K seriesKey, S timeSeries] struct {
	limit     int
	newSeries func() S
	// dropped is called with each series that is removed before all its counts have expired.
	dropped func(S)

	byService map[catalog.ServiceName]map[S]*K
	byCaller  map[string]map[K]S
	size      int
	largest   string // a caller with the most series, as of the last sweep or eviction
	swept     second
}

func newTable[K seriesKey, S timeSeries](limit int, newSeries func() S, dropped func(S)) table[K, S] {
	return table[K, S]{
		limit:     limit,
		newSeries: newSeries,
		dropped:   dropped,
		byService: map[catalog.ServiceName]map[S]*K{},
		byCaller:  map[string]map[K]S{},
	}
}

// seriesOf returns the series of a key. If it is new, the caller must add to it. In a full table the
// identity with the most series gives one up, so that no identity can crowd out the others.
func (t *table[K, S]) seriesOf(k K) (one S, fits bool) {
	own := t.byCaller[k.owner()]
	if one, found := own[k]; found {
		return one, true
	}
	if len(own) >= MaxSeriesPerCaller {
		return one, false
	}
	if t.size >= t.limit {
		if len(own)+1 >= len(t.byCaller[t.largest]) {
			return one, false
		}
		t.evict()
	}
	return t.create(k), true
}

func (t *table[K, S]) create(k K) S {
	one, owner, service := t.newSeries(), k.owner(), k.service()
	if t.byCaller[owner] == nil {
		t.byCaller[owner] = map[K]S{}
	}
	if t.byService[service] == nil {
		t.byService[service] = map[S]*K{}
	}
	t.byCaller[owner][k], t.byService[service][one] = one, new(k)
	t.size++
	if len(t.byCaller[owner]) > len(t.byCaller[t.largest]) {
		t.largest = owner
	}
	return one
}

// evict removes the least recently used series of the largest caller.
func (t *table[K, S]) evict() {
	var key K
	var oldest, none S
	for k, one := range t.byCaller[t.largest] {
		if oldest == none || one.last() < oldest.last() {
			key, oldest = k, one
		}
	}
	t.remove(key, oldest)
	t.findLargest()
}

func (t *table[K, S]) findLargest() {
	most := 0
	for caller, all := range t.byCaller {
		if len(all) > most {
			t.largest, most = caller, len(all)
		}
	}
}

func (t *table[K, S]) remove(k K, one S) {
	owner, service := k.owner(), k.service()
	delete(t.byCaller[owner], k)
	if len(t.byCaller[owner]) == 0 {
		delete(t.byCaller, owner)
	}
	delete(t.byService[service], one)
	if len(t.byService[service]) == 0 {
		delete(t.byService, service)
	}
	t.size--
	if !one.empty() {
		t.dropped(one)
	}
}

// sweep compacts all series if that is due. Near a limit it also drops the idle ones.
func (t *table[K, S]) sweep(now second) {
	if now-t.swept < seconds(sweepEvery) {
		return
	}
	t.swept = now
	for _, all := range t.byCaller {
		for k, one := range all {
			crowded := t.size > t.limit*9/10 || len(all) > MaxSeriesPerCaller*9/10
			one.compact(now)
			if one.empty() || crowded && now-one.last() > seconds(idleAfter) {
				t.remove(k, one)
			}
		}
	}
	t.findLargest()
}

// visit calls a function with the series of a service, or with all series if the name is zero.
func (t *table[K, S]) visit(service catalog.ServiceName, visit func(K, S)) {
	all := t.byService
	if service != (catalog.ServiceName{}) {
		all = map[catalog.ServiceName]map[S]*K{service: all[service]}
	}
	for _, ofService := range all {
		for one, k := range ofService {
			visit(*k, one)
		}
	}
}
