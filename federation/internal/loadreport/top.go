package loadreport

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/peering/rpc"
)

const maxTopRows = 5_000

// keyFields copy one field of a key, by its name in [loadpb.TopRequest].
var keyFields = map[string]func(to, from *Key){
	"service":       func(to, from *Key) { to.Service = from.Service },
	"version":       func(to, from *Key) { to.Version = from.Version },
	"caller":        func(to, from *Key) { to.Caller = from.Caller },
	"client-kind":   func(to, from *Key) { to.Kind = from.Kind },
	"client-region": func(to, from *Key) { to.ClientRegion = from.ClientRegion },
	"region":        func(to, from *Key) { to.Locality.Region = from.Locality.Region },
	"zone":          func(to, from *Key) { to.Locality.Zone = from.Locality.Zone },
	"cluster":       func(to, from *Key) { to.Cluster = from.Cluster },
}

func invalid(format string, args ...any) error {
	return rpc.Error(codes.InvalidArgument, "INVALID", fmt.Sprintf(format, args...))
}

// filterOf returns the test for the keys that a filter selects, and its service if it names one.
func (x *Exchange) filterOf(f *loadpb.Key) (accept func(Key) bool, service catalog.ServiceName, err error) {
	namespace, wholeNamespace := strings.CutSuffix(f.GetService(), "/*")
	var version catalog.ServiceName
	if f.GetService() != "" && !wholeNamespace {
		service, err = catalog.ParseServiceName(f.GetService())
	}
	if f.GetVersion() != "" && err == nil {
		version, err = catalog.ParseServiceName(f.GetVersion())
	}
	if err != nil {
		return nil, service, invalid("%.300s", err)
	}
	if kind := ClientKind(f.GetClientKind()); kind != "" && !kind.countsRequests() {
		return nil, service, invalid("client kind %.80q: expected grpc, envoy, mirror, local or external", kind)
	}
	caller, _ := catalog.SPIFFEID(x.TrustDomain, f.GetCaller())
	return func(k Key) bool {
		return matches(service, k.Service) && (!wholeNamespace || k.Service.Namespace == namespace) && matches(version, k.Version) &&
			(f.GetCaller() == "" || k.Caller == caller) && matches(f.GetClientKind(), string(k.Kind)) && matches(f.GetClientRegion(), k.ClientRegion) &&
			matches(f.GetRegion(), k.Locality.Region) && matches(f.GetZone(), k.Locality.Zone) && matches(f.GetCluster(), k.Cluster)
	}, service, nil
}

func matches[T comparable](wanted, found T) bool {
	var everything T
	return wanted == everything || wanted == found
}

// rates are counts per second.
type rates struct{ requests, errors, timed, seconds float64 }

// Top implements [loadpb.LoadServer].
func (x *Exchange) Top(_ context.Context, r *loadpb.TopRequest) (*loadpb.TopResponse, error) {
	accept, service, err := x.filterOf(r.GetFilter())
	if err != nil {
		return nil, err
	}
	group, err := groupingOf(r.GetBy())
	if err != nil {
		return nil, err
	}
	window := cmp.Or(r.GetWindow().AsDuration(), SummaryWindow)
	if window < RecentWindow || window > Retention {
		return nil, invalid("window %s: expected 2s to 1h", window)
	}
	groups := map[Key]rates{}
	add := func(k Key, c Counts, perCount float64) {
		if accept(k) {
			k = group(k)
			g := groups[k]
			groups[k] = rates{g.requests + float64(c.Requests)*perCount, g.errors + float64(c.Errors)*perCount, g.timed + float64(c.Timed)*perCount, g.seconds + c.Seconds*perCount}
		}
	}
	// Whole seconds keep the rates steady: any five have the same number of reports of each client.
	until := x.Store.time(x.Store.second(time.Now().Add(-reportsEvery)))
	usage := x.Store.read(Query{Service: service, Since: until.Add(-window), Until: until})
	for _, row := range usage.Rows {
		add(row.Key, row.Counts, usage.PerSecond(1))
	}
	for _, summary := range x.Store.Summaries() {
		for _, row := range summary.Rows {
			add(row.Key, row.Total, summary.PerSecond(1))
		}
	}
	out := &loadpb.TopResponse{Region: x.Region, Gaps: x.Gaps()}
	out.Rows, out.Omitted = busiest(groups, int(min(cmp.Or(r.GetLimit(), maxTopRows), maxTopRows)))
	return out, nil
}

// groupingOf returns a function that keeps the named fields of a key.
func groupingOf(by []string) (func(Key) Key, error) {
	if len(by) == 0 {
		by = []string{"service", "caller", "client-region", "region"}
	}
	by = slices.Compact(slices.Sorted(slices.Values(by)))
	for _, field := range by {
		if keyFields[field] == nil {
			return nil, invalid("cannot group by %.80q: expected one of %s", field, strings.Join(slices.Sorted(maps.Keys(keyFields)), ", "))
		}
	}
	return func(k Key) (kept Key) {
		for _, field := range by {
			keyFields[field](&kept, &k)
		}
		return kept
	}, nil
}

func busiest(groups map[Key]rates, limit int) (rows []*loadpb.TopRow, omitted uint32) {
	keys := slices.SortedFunc(maps.Keys(groups), func(a, b Key) int {
		return cmp.Or(cmp.Compare(groups[b].requests, groups[a].requests), a.Compare(b))
	})
	for _, k := range keys[:min(len(keys), limit)] {
		g := groups[k]
		row := &loadpb.TopRow{Key: encodeKey(k), RequestsPerSecond: g.requests, ErrorsPerSecond: g.errors}
		if g.requests > 0 {
			row.ErrorPercent = 100 * g.errors / g.requests
		}
		if g.timed > 0 {
			row.LatencySeconds = new(g.seconds / g.timed)
		}
		rows = append(rows, row)
	}
	return rows, uint32(len(keys) - len(rows))
}

// History implements [loadpb.LoadServer].
func (x *Exchange) History(_ context.Context, r *loadpb.HistoryRequest) (*loadpb.HistoryResponse, error) {
	accept, service, err := x.filterOf(r.GetFilter())
	if err != nil {
		return nil, err
	}
	length := cmp.Or(r.GetLength().AsDuration(), HistoryLength)
	if length < HistoryStep || length > HistoryLength {
		return nil, invalid("length %s: expected 10s to 15m", length)
	}
	out := &loadpb.HistoryResponse{Step: durationpb.New(HistoryStep)}
	for _, p := range x.Store.History(service, length, accept) {
		out.Points = append(out.Points, &loadpb.Point{Time: timestamppb.New(p.Time), Counts: encodeCounts(p.Counts)})
	}
	return out, nil
}
