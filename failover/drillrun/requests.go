package drillrun

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/signals/loadreport"
)

const (
	// reportDelay is how long a load report may take to reach every replica of the region.
	reportDelay = 2 * time.Second
	// requestsBefore is for how long before a drill its requests are counted.
	requestsBefore = 15 * time.Second
)

// countRequests adds the requests that were reported since the last call to their buckets.
func (r *recording) countRequests(load *loadreport.Store, now time.Time) {
	for !r.countedUntil.Add(sampleStep + reportDelay).After(now) {
		from := r.countedUntil
		r.countedUntil = from.Add(sampleStep)
		i := int(from.Sub(r.samples.Start) / time.Duration(r.samples.Step))
		if from.Before(r.samples.Start) || i >= len(r.samples.Buckets) {
			continue
		}
		b := &r.samples.Buckets[i]
		// The store's seconds are not those of the buckets. Rounding up would count requests from after the return as late.
		query := loadreport.Query{Service: r.scope.Service, Since: load.RoundDown(from), Until: load.RoundDown(r.countedUntil)}
		for _, row := range load.Read(query).Rows {
			counts := catalog.RequestCounts{Total: row.Requests, Errors: row.Errors}
			if inScope(r.scope, row.Key) {
				counts.Scope = row.Requests
			}
			b.Requests = b.Requests.Plus(counts)
		}
	}
}

func inScope(s catalog.Scope, k loadreport.Key) bool {
	return s.Contains(k.Locality.Region, k.Cluster, k.Locality.Zone)
}

// withRequestsOfOneReplica removes the request counts from all samples except the most complete.
// Each replica counts its own lookups, but the requests of the whole region.
func withRequestsOfOneReplica(all []catalog.DrillSamples) []catalog.DrillSamples {
	best := 0
	most := uint64(0)
	for i := range all {
		var total uint64
		for _, b := range all[i].Buckets {
			total += b.Requests.Total
		}
		if total > most {
			best, most = i, total
		}
	}
	all = slices.Clone(all)
	for i := range all {
		if i != best {
			all[i], _ = all[i].SplitRequests()
		}
	}
	return all
}

// storeSamples writes the request counts first, so that a report with the region's samples is complete.
func (r *Runner) storeSamples(ctx context.Context, all catalog.DrillSamples) error {
	samples, requests := all.SplitRequests()
	if requests != nil {
		spec, _ := json.Marshal(requests) // it has only numbers and a time of this clock
		key := catalog.ObjectKey{Kind: catalog.KindDrillRequests, Name: catalog.BallotName(all.Drill, all.Region)}
		if err := r.Propose(ctx, &state.PutObject{ObjectKey: key, Spec: spec}); err != nil {
			return err
		}
	}
	return r.Propose(ctx, &state.PutSamples{Samples: samples})
}

// MeasuredTraffic returns the request rates that the xDS clients of all regions report.
func MeasuredTraffic(load *loadreport.Store) drill.Traffic {
	rates := drill.Traffic{}
	for _, summary := range append(load.Summaries(), load.Summarize("")) {
		for _, row := range summary.Rows {
			if rates[row.Key.Service] == nil {
				rates[row.Key.Service] = map[string]float64{}
			}
			rates[row.Key.Service][row.Key.ClientRegion] += summary.PerSecond(row.Total.Requests)
		}
	}
	return rates
}
