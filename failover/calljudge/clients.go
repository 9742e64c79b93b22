package calljudge

import (
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/loadreport"
)

// Clients returns the calls to federated services that a region's clients have reported in a window before now, for the ledger of
// callers. withHistory adds the other callers of the last hour. isComplete is false if reports may have been lost.
func Clients(store *loadreport.Store, window time.Duration, withHistory bool) (clients []*arrivalspb.Client, isComplete bool) {
	type key struct {
		caller  string
		service catalog.ServiceName
		catalog.Locality
		cluster   string
		isOutcome bool
	}
	entries := map[key]*arrivalspb.Client{}
	entry := func(k key) *arrivalspb.Client {
		if entries[k] == nil {
			entries[k] = &arrivalspb.Client{Caller: k.caller, Service: k.service.String(), Region: k.Region, Cluster: k.cluster, Zone: k.Zone}
		}
		return entries[k]
	}
	keyOf := func(k loadreport.Key) key {
		return key{caller: k.Caller, service: k.Service, Locality: k.Locality, cluster: k.Cluster}
	}
	outcomeKeyOf := func(s Sample) key {
		return key{s.Caller, s.Service, catalog.Locality{Region: s.Region}, s.Cluster, true}
	}
	read := func(q loadreport.Query) (loadreport.Rows, []Sample, uint64) {
		rows := store.Read(q).Rows.Where(func(k loadreport.Key) bool { return k.Kind.CallsFederation() })
		golden := store.ReadGolden(q)
		samples := slices.DeleteFunc(Samples(rows, golden.Rows), func(s Sample) bool { return s.Kind != signals.Federated })
		return rows, samples, golden.Dropped
	}

	now := time.Now()
	recent := loadreport.Query{Since: now.Add(-window)}
	rows, samples, dropped := read(recent)
	for _, r := range rows {
		entry(keyOf(r.Key)).Requests += float64(r.Requests) / window.Seconds()
	}
	for k, open := range store.Open(recent) {
		if k.Kind.CallsFederation() {
			entry(keyOf(k)).Open += open
		}
	}
	for _, s := range samples {
		e := entry(outcomeKeyOf(s))
		e.Outcomes += float64(s.Calls) / window.Seconds()
		e.HasSucceeded = e.HasSucceeded || s.Succeeded() > 0
	}
	if withHistory {
		rows, samples, _ := read(loadreport.Query{Since: now.Add(-loadreport.Retention)})
		for _, r := range rows {
			entry(keyOf(r.Key))
		}
		for _, s := range samples {
			entry(outcomeKeyOf(s))
		}
		steady := steadyCallers(store, now)
		for k, e := range entries {
			e.IsSteady = steady[callerOf{k.caller, k.service}]
		}
	}
	return slices.Collect(maps.Values(entries)), dropped == 0 && !store.Recovering(now, now)
}

type callerOf struct {
	caller  string
	service catalog.ServiceName
}

// steadyCallers returns those that have called in each 10 s of the last minute, or since they began. One that works in bursts may
// pause at any time.
func steadyCallers(store *loadreport.Store, now time.Time) map[callerOf]bool {
	const step, steps = 10 * time.Second, 6
	called := map[callerOf]uint{} // bit 0 stands for the latest step, and the highest for all the time before the minute
	for i := range steps + 1 {
		q := loadreport.Query{Since: now.Add(-time.Duration(i+1) * step), Until: now.Add(-time.Duration(i) * step)}
		if i == steps {
			q.Since = now.Add(-loadreport.Retention)
		}
		for _, r := range store.Read(q).Rows {
			called[callerOf{r.Caller, r.Service}] |= 1 << i
		}
	}
	steady := map[callerOf]bool{}
	for c, bits := range called {
		steady[c] = bits&(bits+1) == 0 // no bit below the highest is missing
	}
	return steady
}
