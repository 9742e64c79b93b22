package loadreport

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/signals"
)

// clientKindOf returns the kind that an Envoy's load reports have for a kind of destination, or "" for an unknown one.
func clientKindOf(destination signals.Kind) ClientKind {
	switch destination {
	case signals.Federated:
		return Envoy
	case signals.Local:
		return Local
	case signals.External:
		return External
	case signals.Gateway:
		return Gateway
	case signals.CallerFault:
		return CallerFault
	}
	return ""
}

// loadKeyOf returns the key that an Envoy's load reports have for the same traffic.
func loadKeyOf(k signals.Key) Key {
	key := Key{k.Caller, clientKindOf(k.Kind), k.ClientRegion, k.Service, k.Version, k.Locality, k.Cluster, k.Cause, k.Rule, k.Route}
	if k.Proxyless {
		key.Kind = GRPC
	}
	if k.Cause == signals.PlaintextRefused { // the server has reported it, and the caller has no identity
		key.Caller = ""
	}
	return key
}

// isPlainText reports whether a rule or a route is short, and safe to print.
func isPlainText(s string) bool {
	return len(s) <= signals.MaxRuleBytes && !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' })
}

func (k *goldenKey) valid() bool {
	emptyOrLabel := func(s string) bool { return s == "" || isLabel(s) }
	names := k.Service.Validate() == nil && k.Version.Validate() == nil && len(k.Caller) <= maxCallerBytes
	places := emptyOrLabel(k.ClientRegion) && emptyOrLabel(k.Locality.Region) && emptyOrLabel(k.Locality.Zone) &&
		(k.Cluster == "" || isCluster(k.Cluster))
	outcome := emptyOrLabel(string(k.Cause)) && isPlainText(k.Rule) && isPlainText(k.Route)
	return names && places && outcome && clientKindOf(k.Kind) != "" &&
		(k.Protocol == signals.HTTP || k.Protocol == signals.TCP) &&
		(k.Encryption == "" || k.Encryption == signals.Encrypted || k.Encryption == signals.Plaintext)
}

func encodeGoldenRow(k goldenKey, counts packed) *loadpb.GoldenRow {
	key := encodeKey(loadKeyOf(k.Key))
	key.Caller = k.Caller
	if !k.Proxyless {
		key.ClientKind = ""
	}
	key.DestinationKind = string(k.Kind)
	return &loadpb.GoldenRow{
		Key:        key,
		Protocol:   string(k.Protocol),
		Encryption: string(k.Encryption),
		Counts:     counts,
	}
}

// decodeGoldenRow returns false for a row that no replica of this release would send. c is working memory.
func decodeGoldenRow(r *loadpb.GoldenRow, c *signals.Counts) (e entry[goldenKey, packed], valid bool) {
	k := r.GetKey()
	service, serviceErr := catalog.ParseServiceName(k.GetService())
	version, versionErr := catalog.ParseServiceName(k.GetVersion())
	e.counts = r.GetCounts()
	e.key.Key = signals.Key{
		Caller:       k.GetCaller(),
		ClientRegion: k.GetClientRegion(),
		Service:      service,
		Version:      version,
		Locality:     catalog.Locality{Region: k.GetRegion(), Zone: k.GetZone()},
		Cluster:      k.GetCluster(),
		Kind:         signals.Kind(k.GetDestinationKind()),
		Protocol:     signals.Protocol(r.GetProtocol()),
		Encryption:   signals.Encryption(r.GetEncryption()),
		Proxyless:    k.GetClientKind() == string(GRPC),
		Cause:        signals.Cause(k.GetCause()),
		Rule:         k.GetRule(),
		Route:        k.GetRoute(),
	}
	c.Reset()
	validKey := serviceErr == nil && versionErr == nil && e.key.valid() || e.key == droppedByEnvoy || e.key == droppedRoutes
	if !validKey || c.AddPacked(e.counts) != nil {
		return e, false
	}
	return e, !c.IsZero() && max(c.Errors, c.GRPCErrors) <= c.Requests() && c.Failures <= c.Connections
}

func encodeGoldenBatches(batches []batch[goldenKey, packed], now time.Time) (out []*loadpb.GoldenBatch) {
	for _, b := range batches {
		encoded := &loadpb.GoldenBatch{Age: durationpb.New(now.Sub(b.at)), Rows: make([]*loadpb.GoldenRow, 0, len(b.entries))}
		for _, e := range b.entries {
			row := encodeGoldenRow(*e.key, e.counts)
			if e.key.Route != "" {
				encoded.RouteRows = append(encoded.RouteRows, row)
			} else {
				encoded.Rows = append(encoded.Rows, row)
			}
		}
		out = append(out, encoded)
	}
	return out
}

// addGoldenBatches adds the golden signals that another replica of the region received.
func (s *Store) addGoldenBatches(batches []*loadpb.GoldenBatch, now time.Time) {
	var working signals.Counts
	for _, b := range batches {
		at := now.Add(-max(0, b.GetAge().AsDuration()))
		if at.Before(s.epoch) { // it would inflate the first second
			continue
		}
		entries := make([]entry[goldenKey, packed], 0, len(b.GetRows())+len(b.GetRouteRows()))
		for _, encoded := range slices.Concat(b.GetRows(), b.GetRouteRows()) {
			if e, valid := decodeGoldenRow(encoded, &working); valid {
				entries = append(entries, e)
			}
		}
		s.admitGolden(at, entries)
	}
}

func decodeGoldenSummary(encoded *loadpb.GoldenSummary, region string) goldenSummary {
	out := goldenSummary{
		region:     region,
		version:    encoded.GetVersion(),
		window:     encoded.GetWindow().AsDuration(),
		dropped:    encoded.GetDropped(),
		saturation: decodeSaturationSummary(encoded.GetSaturation()),
	}
	var working signals.Counts
	bytes := 0
	rows := encoded.GetRows()[:min(len(encoded.GetRows()), MaxSummaryRows)]
	routes := encoded.GetRouteRows()[:min(len(encoded.GetRouteRows()), maxRouteSummaryRows)]
	for _, r := range slices.Concat(rows, routes) {
		bytes += len(r.GetCounts())
		if e, valid := decodeGoldenRow(r, &working); valid && e.key.valid() && bytes <= maxGoldenSummaryBytes+maxRouteSummaryBytes {
			e.key.Caller = ""
			out.rows = append(out.rows, entry[signals.Key, packed]{e.key.Key, e.counts})
		}
	}
	return out
}
