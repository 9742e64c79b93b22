package loadreport

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/signals"
)

const maxTopRows, maxCauseRows = 5_000, 20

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
	"cause":         func(to, from *Key) { to.Cause = from.Cause },
	"rule":          func(to, from *Key) { to.Rule = from.Rule },
	"route":         func(to, from *Key) { to.Route = from.Route },
}

// selectionOf returns the traffic that a filter selects.
func (x *Service) selectionOf(f *loadpb.Key) (selection, error) {
	namespace, wholeNamespace := strings.CutSuffix(f.GetService(), "/*")
	var service, version catalog.ServiceName
	var err error
	if f.GetService() != "" && !wholeNamespace {
		service, err = catalog.ParseServiceName(f.GetService())
	}
	if f.GetVersion() != "" && err == nil {
		version, err = catalog.ParseServiceName(f.GetVersion())
	}
	if err != nil {
		return selection{}, apierror.Invalid("%.300s", err)
	}
	if kind := ClientKind(f.GetClientKind()); kind != "" && !kind.countsRequests() {
		return selection{}, apierror.Invalid("client kind %.80q: expected grpc, envoy, mirror, local or external", kind)
	}
	destination := signals.Kind(f.GetDestinationKind())
	if destination != "" && clientKindOf(destination) == "" {
		return selection{}, apierror.Invalid("kind of destination %.80q: expected federated, local, external, gateway or caller-fault", destination)
	}
	caller, _ := catalog.SPIFFEID(x.TrustDomain, f.GetCaller())
	accept := func(k Key) bool {
		return matches(destination, k.Kind.destination()) && matches(f.GetRoute(), k.Route) &&
			matches(service, k.Service) && (!wholeNamespace || k.Service.Namespace == namespace) && matches(version, k.Version) &&
			(f.GetCaller() == "" || k.Caller == caller) && matches(f.GetClientKind(), string(k.Kind)) && matches(f.GetClientRegion(), k.ClientRegion) &&
			matches(f.GetRegion(), k.Locality.Region) && matches(f.GetZone(), k.Locality.Zone) && matches(f.GetCluster(), k.Cluster)
	}
	return selection{service: service, accept: accept, loadOnly: f.GetZone() != "", routes: f.GetRoute() != ""}, nil
}

func matches[T comparable](wanted, found T) bool {
	var everything T
	return wanted == everything || wanted == found
}

// group is the key of a row of Top.
type group struct {
	Key
	destination signals.Kind
}

// Top implements [loadpb.LoadServer].
func (x *Service) Top(ctx context.Context, r *loadpb.TopRequest) (*loadpb.TopResponse, error) {
	selected, err := x.selectionOf(r.GetFilter())
	if err != nil {
		return nil, err
	}
	groupOf, err := groupingOf(r.GetBy())
	if err != nil {
		return nil, err
	}
	window := cmp.Or(r.GetWindow().AsDuration(), SummaryWindow)
	if window < RecentWindow || window > Retention {
		return nil, apierror.Invalid("window %s: expected 2s to 1h", window)
	}
	selected.loadOnly = selected.loadOnly || slices.Contains(r.GetBy(), "zone")
	selected.routes = selected.routes || slices.Contains(r.GetBy(), "route")
	if selected.routes && selected.loadOnly {
		return nil, apierror.Invalid("only load reports know the zone, and they do not know the route; group by one of the two")
	}
	selected.others = x.askRegions(ctx, selected.service, window)
	x.selectSaturation(&selected, r)
	groups := groupRates(x.Store, selected, window, groupOf)
	var total Rates
	for _, g := range groups {
		total.Add(g)
	}
	out := &loadpb.TopResponse{
		Region:          x.Region,
		Gaps:            x.Gaps(),
		LoadReportsOnly: selected.loadOnly,
		Total:           total.Encode(),
		Dropped:         x.Store.dropped(x.Region, window, selected.others),
		Periods:         x.periods(window, selected.others),
		Saturated:       x.Store.saturated(selected, window),
	}
	if selected.routes {
		out.Dropped = x.Store.droppedOfRoutes(x.Region, window)
	}
	order := fullestFirst
	if !r.GetSaturation() {
		order = busiestFirst
		maps.DeleteFunc(groups, func(_ group, g *Rates) bool { return !g.isWorthARow() })
	}
	selected.saturation = false // causes and the reasons for an empty answer are about finished requests
	out.Rows, out.Omitted = topRows(groups, int(min(cmp.Or(r.GetLimit(), maxTopRows), maxTopRows)), order)
	if total.Errors+total.Refused+total.Failures+total.RefusedConnections > 0 || total.counts.unfinished > 0 {
		out.Causes = x.causes(selected, window)
	}
	if len(groups) == 0 {
		out.Empty = x.explainEmpty(r, selected, window, out)
	}
	return out, nil
}

// causes returns the most frequent errors and refusals among the selected traffic, and then the unfinished calls.
func (x *Service) causes(selected selection, window time.Duration) []*loadpb.TopRow {
	accept := selected.accept
	selected.accept = func(k Key) bool {
		return (k.Cause.IsError() || k.Cause.IsRefusal() || k.Cause.IsUnfinished()) && accept(k)
	}
	groupOf, _ := groupingOf([]string{"service", "caller", "cause", "rule"})
	unfinishedLast := func(a, b *Rates) int {
		return cmp.Or(cmp.Compare(min(a.counts.unfinished, 1), min(b.counts.unfinished, 1)), busiestFirst(a, b))
	}
	rows, _ := topRows(groupRates(x.Store, selected, window, groupOf), maxCauseRows, unfinishedLast)
	return rows
}

// groupingOf returns a function that keeps the named fields of a key.
func groupingOf(by []string) (func(Key) group, error) {
	if len(by) == 0 {
		by = []string{"service", "caller", "client-region", "region"}
	}
	by = slices.Compact(slices.Sorted(slices.Values(by)))
	for _, field := range by {
		if keyFields[field] == nil {
			return nil, apierror.Invalid("cannot group by %.80q: expected one of %s", field, strings.Join(slices.Sorted(maps.Keys(keyFields)), ", "))
		}
	}
	named := slices.Contains(by, "service") || slices.Contains(by, "version")
	var copiers []func(to, from *Key)
	for _, field := range by {
		copiers = append(copiers, keyFields[field])
	}
	var kept group // outside the function, so that it is allocated once
	var from Key
	return func(k Key) group {
		kept = group{}
		from = k
		for _, copyField := range copiers {
			copyField(&kept.Key, &from)
		}
		if named {
			kept.destination = k.Kind.destination()
		}
		return kept
	}, nil
}

func busiestFirst(a, b *Rates) int {
	return cmp.Compare(b.Requests+b.Connections, a.Requests+a.Connections)
}

func topRows(groups map[group]*Rates, limit int, compare func(a, b *Rates) int) (rows []*loadpb.TopRow, omitted uint32) {
	all := make([]*entry[group, *Rates], 0, len(groups))
	for k, g := range groups {
		all = append(all, &entry[group, *Rates]{k, g})
	}
	slices.SortFunc(all, func(a, b *entry[group, *Rates]) int {
		if order := compare(a.counts, b.counts); order != 0 {
			return order
		}
		return cmp.Or(a.key.Compare(b.key.Key), cmp.Compare(a.key.destination, b.key.destination))
	})
	for _, e := range all[:min(len(all), limit)] {
		row := e.counts.Encode()
		row.Key = encodeKey(e.key.Key)
		row.Key.DestinationKind = string(e.key.destination)
		rows = append(rows, row)
	}
	return rows, uint32(len(all) - len(rows))
}

// History implements [loadpb.LoadServer].
func (x *Service) History(_ context.Context, r *loadpb.HistoryRequest) (*loadpb.HistoryResponse, error) {
	selected, err := x.selectionOf(r.GetFilter())
	if err != nil {
		return nil, err
	}
	length := cmp.Or(r.GetLength().AsDuration(), HistoryLength)
	if length < HistoryStep || length > HistoryLength {
		return nil, apierror.Invalid("length %s: expected 10s to 15m", length)
	}
	out := &loadpb.HistoryResponse{Step: durationpb.New(HistoryStep)}
	points := x.Store.History(selected.service, length, selected.accept)
	rates := x.Store.goldenHistory(selected, points)
	for i, p := range points {
		rates[i].addLoad("", selected.counted(p.Counts), HistoryStep)
		counts := &loadpb.Counts{
			Requests: uint64(math.Round(rates[i].Requests * HistoryStep.Seconds())),
			Errors:   uint64(math.Round(rates[i].Errors * HistoryStep.Seconds())),
			Timed:    p.Timed,
			Seconds:  p.Seconds,
		}
		out.Points = append(out.Points, &loadpb.Point{Time: timestamppb.New(p.Time), Counts: counts, Rates: rates[i].Encode()})
	}
	return out, nil
}
