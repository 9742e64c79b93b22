package loadreport

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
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

// table holds time series within a number of series and of bytes, and shares both fairly between identities.
// Its methods need the write lock, except for each and has.
type table[K seriesKey] struct {
	limit    int
	maxBytes int
	lost     *losses

	mu        sync.RWMutex
	pool      pool
	byService map[catalog.ServiceName]map[*series]*K
	byCaller  map[string]map[K]*series
	size      int
	largest   string // a caller with the most series, as of the last sweep or eviction
	swept     second
	// The requests and connections that found no room, and those that were dropped before they expired.
	refused, forgotten uint64
}

func newTable[K seriesKey](limit, maxBytes int, f format, lost *losses) *table[K] {
	return &table[K]{
		limit:     limit,
		maxBytes:  maxBytes,
		lost:      lost,
		pool:      pool{format: f},
		byService: map[catalog.ServiceName]map[*series]*K{},
		byCaller:  map[string]map[K]*series{},
	}
}

// add counts what was reported at a time, and reports whether it found room.
func (t *table[K]) add(k K, at second, counts packed) bool {
	one, fits := t.seriesOf(k)
	if !fits {
		t.refused += t.lose(at, counts)
		return false
	}
	one.add(at, counts)
	if t.pool.bytes > t.maxBytes {
		t.trim()
	}
	return true
}

// each visits the series of a service, or all series if the name is zero.
func (t *table[K]) each(service catalog.ServiceName, visit func(K, *series)) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	all := t.byService
	if service != allServices {
		all = map[catalog.ServiceName]map[*series]*K{service: all[service]}
	}
	for _, ofService := range all {
		for one, k := range ofService {
			visit(*k, one)
		}
	}
}

// has reports whether an identity has a series.
func (t *table[K]) has(caller string) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.byCaller[caller] != nil
}

// seriesOf returns the series of a key. If it is new, the caller must add to it. In a full table the
// identity with the most series gives one up, so that no identity can crowd out the others.
func (t *table[K]) seriesOf(k K) (one *series, fits bool) {
	own := t.byCaller[k.owner()]
	if one, found := own[k]; found {
		return one, true
	}
	if len(own) >= MaxSeriesPerCaller {
		return nil, false
	}
	if t.size >= t.limit {
		if len(own)+1 >= len(t.byCaller[t.largest]) {
			return nil, false
		}
		t.evict()
	}
	return t.create(k), true
}

func (t *table[K]) create(k K) *series {
	one := &series{pool: &t.pool}
	owner := k.owner()
	service := k.service()
	if t.byCaller[owner] == nil {
		t.byCaller[owner] = map[K]*series{}
	}
	if t.byService[service] == nil {
		t.byService[service] = map[*series]*K{}
	}
	t.byCaller[owner][k], t.byService[service][one] = one, new(k)
	t.size++
	if len(t.byCaller[owner]) > len(t.byCaller[t.largest]) {
		t.largest = owner
	}
	return one
}

// evict removes the least recently used series of the largest caller.
func (t *table[K]) evict() {
	var key K
	var oldest *series
	for k, one := range t.byCaller[t.largest] {
		if oldest == nil || one.last() < oldest.last() {
			key, oldest = k, one
		}
	}
	t.remove(key, oldest)
	t.findLargest()
}

func (t *table[K]) findLargest() {
	most := 0
	for caller, all := range t.byCaller {
		if len(all) > most {
			t.largest = caller
			most = len(all)
		}
	}
}

func (t *table[K]) remove(k K, one *series) {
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
	t.forget(one, math.MaxInt32)
}

// sweep compacts all series if that is due. Near a limit it also drops the idle ones.
func (t *table[K]) sweep(now second) {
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

// lose notes counts that are dropped, and returns their volume.
func (t *table[K]) lose(at second, counts packed) uint64 {
	n := t.pool.volume(counts)
	t.lost.add(at, n)
	return n
}

// forget drops the counts of a series that are older than a time.
func (t *table[K]) forget(one *series, cutoff second) {
	one.each(0, cutoff, func(start second, counts packed) { t.forgotten += t.lose(start, counts) })
	one.dropBefore(cutoff)
}

// trim frees at least a sixteenth of the bytes. It finds the greatest allowance for an identity with
// which all fit, and takes the oldest counts from the identities that exceed it.
func (t *table[K]) trim() {
	used := make(map[string]int, len(t.byCaller))
	for owner, all := range t.byCaller {
		for _, one := range all {
			used[owner] += one.bytes()
		}
	}
	owners := slices.SortedFunc(maps.Keys(used), func(a, b string) int { return cmp.Compare(used[a], used[b]) })
	left := t.maxBytes - t.maxBytes/16
	for i, owner := range owners {
		allowance := left / (len(owners) - i)
		if used[owner] > allowance {
			t.trimOwner(owner, used[owner]-allowance)
		}
		left -= min(used[owner], allowance)
	}
	t.findLargest()
}

func (t *table[K]) trimOwner(owner string, excess int) {
	bytesAt := map[second]int{}
	for _, one := range t.byCaller[owner] {
		for _, b := range one.buckets {
			bytesAt[b.start] += int(b.size) + bucketBytes
		}
	}
	var cutoff second
	for _, start := range slices.Sorted(maps.Keys(bytesAt)) {
		if excess <= 0 {
			break
		}
		excess, cutoff = excess-bytesAt[start], start+1
	}
	for k, one := range t.byCaller[owner] {
		t.forget(one, cutoff)
		if one.empty() {
			t.remove(k, one)
		}
	}
}
