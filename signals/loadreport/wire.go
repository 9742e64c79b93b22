package loadreport

import (
	"cmp"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/loadpb"
)

// Limits of what another replica sends.
const (
	maxCallerBytes = 512
	maxRequests    = 1 << 48
	maxLatency     = time.Hour
)

func encodeKey(k Key) *loadpb.Key {
	name := func(n catalog.ServiceName) string {
		if n.Name == "" {
			return ""
		}
		return n.String()
	}
	return &loadpb.Key{
		Service: name(k.Service), Version: name(k.Version), Caller: k.Caller, ClientKind: string(k.Kind), ClientRegion: k.ClientRegion,
		Region: k.Locality.Region, Zone: k.Locality.Zone, Cluster: k.Cluster,
		Cause: string(k.Cause), Rule: k.Rule, Route: k.Route,
	}
}

func encodeCounts(c Counts) *loadpb.Counts {
	return &loadpb.Counts{
		Requests: c.Requests, Errors: c.Errors, Timed: c.Timed, Seconds: c.Seconds, CoveredRequests: c.Covered, CoveredErrors: c.CoveredErrors,
	}
}

func decodeKey(k *loadpb.Key) (Key, error) {
	service, serviceErr := catalog.ParseServiceName(k.GetService())
	version, versionErr := catalog.ParseServiceName(k.GetVersion())
	return Key{
		Caller:       k.GetCaller(),
		Kind:         ClientKind(k.GetClientKind()),
		ClientRegion: k.GetClientRegion(),
		Service:      service,
		Version:      version,
		Locality:     catalog.Locality{Region: k.GetRegion(), Zone: k.GetZone()},
		Cluster:      k.GetCluster(),
	}, cmp.Or(serviceErr, versionErr)
}

// decodeRow returns false for a row that no replica of this release would send.
func decodeRow(k *loadpb.Key, c *loadpb.Counts) (Row, bool) {
	key, err := decodeKey(k)
	r := Row{key, Counts{c.GetRequests(), c.GetErrors(), c.GetTimed(), c.GetSeconds(), c.GetCoveredRequests(), c.GetCoveredErrors()}}
	isCount := r.Kind.countsRequests() && isLabel(r.Locality.Region) && isCluster(r.Cluster) && (r.Locality.Zone == "" || isLabel(r.Locality.Zone))
	isSignal := r.Kind.isSignal() && r.Locality == catalog.Locality{} && r.Cluster == ""
	validKey := err == nil && len(r.Caller) <= maxCallerBytes && isLabel(r.ClientRegion) && (isCount || isSignal)
	validCover := r.Covered <= r.Requests && r.CoveredErrors <= min(r.Errors, r.Covered) && r.Errors-r.CoveredErrors <= r.Requests-r.Covered
	validTimes := r.Timed <= r.Requests && within(r.Seconds, float64(r.Timed)*maxLatency.Seconds())
	return r, validKey && r.Requests <= maxRequests && r.Errors <= r.Requests && validCover && validTimes
}

func isLabel(s string) bool   { return catalog.ValidateLabel("", s) == nil }
func isCluster(s string) bool { return catalog.ValidateCluster(s) == nil }

// within reports whether a number is from 0 to most, which NaN is not.
func within(value, most float64) bool { return 0 <= value && value <= most }

func encodeBatches(batches []batch[Key, Counts], now time.Time) (out []*loadpb.Batch) {
	for _, b := range batches {
		encoded := &loadpb.Batch{Age: durationpb.New(now.Sub(b.at))}
		for _, e := range b.entries {
			encoded.Rows = append(encoded.Rows, &loadpb.Row{Key: encodeKey(*e.key), Counts: encodeCounts(e.counts)})
		}
		out = append(out, encoded)
	}
	return out
}

// addBatches adds the reports that another replica of the region received.
func (s *Store) addBatches(batches []*loadpb.Batch, now time.Time) {
	for _, b := range batches {
		at := now.Add(-max(0, b.GetAge().AsDuration()))
		if at.Before(s.epoch) { // it would inflate the first second
			continue
		}
		rows := make(Rows, 0, len(b.GetRows()))
		for _, encoded := range b.GetRows() {
			if r, valid := decodeRow(encoded.GetKey(), encoded.GetCounts()); valid {
				rows = append(rows, r)
			}
		}
		s.Add(at, rows...)
	}
}

func encodeSummary(s *Summary) *loadpb.SummaryResponse {
	out := &loadpb.SummaryResponse{Window: durationpb.New(s.Window)}
	for _, r := range s.Rows {
		out.Rows = append(out.Rows, &loadpb.SummaryRow{
			Key: encodeKey(r.Key), Counts: encodeCounts(r.Total), Callers: uint32(r.Callers),
			ErrorRate: r.ErrorRate, RecentErrorRate: r.Recent, LatencySeconds: r.Latency.Seconds(),
		})
	}
	return out
}

func decodeSummary(encoded *loadpb.SummaryResponse, region string, asked time.Time) *Summary {
	out := &Summary{Region: region, Time: asked, Window: encoded.GetWindow().AsDuration()}
	for _, e := range encoded.GetRows()[:min(len(encoded.GetRows()), MaxSummaryRows)] {
		r, valid := decodeRow(e.GetKey(), e.GetCounts())
		if !valid || r.Kind.isSignal() || !within(e.GetErrorRate(), 1) || !within(e.GetRecentErrorRate(), 1) || !within(e.GetLatencySeconds(), maxLatency.Seconds()) {
			continue
		}
		r.Caller = ""
		latency := time.Duration(e.GetLatencySeconds() * float64(time.Second))
		out.Rows = append(out.Rows, SummaryRow{r.Key, Weighted{r.Counts, int(min(e.GetCallers(), MaxSeries)), e.GetErrorRate(), latency}, e.GetRecentErrorRate()})
	}
	return out
}
