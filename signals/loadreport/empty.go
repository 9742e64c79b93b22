package loadreport

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/brief"
)

// Names knows the services that clients can call.
type Names interface {
	// Exists reports whether a federated service, an external service or a Service of the own cluster has a name.
	Exists(catalog.ServiceName) bool
	// Federated returns the names of the federated services.
	Federated() []string
	// RoutedTo returns the other services that have a service as a backend.
	RoutedTo(catalog.ServiceName) []catalog.ServiceName
}

func empty(reason, format string, args ...any) *loadpb.Empty {
	return &loadpb.Empty{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// explainEmpty says why a request has no rows.
func (x *Service) explainEmpty(r *loadpb.TopRequest, selected selection, window time.Duration, answer *loadpb.TopResponse) *loadpb.Empty {
	filter := r.GetFilter()
	service := selected.service
	covered := shortDuration(min(window, answer.GetPeriods()[0].GetCovered().AsDuration()))
	byZone := selected.loadOnly
	if selected.routes {
		return empty("no-route", "No matching request has met a rule of an HTTPRoute or a GRPCRoute in the last %s. "+
			"Only Envoys count by route. Leave it out of --by to see all traffic.", covered)
	}
	selected.loadOnly = true
	if len(groupRates(x.Store, selected, window, func(Key) bool { return true })) > 0 {
		return empty("no-signals", "Envoys have sent load reports, but no golden signals for these requests yet. "+
			"Signals arrive every 5 seconds, and count a request only where its last attempt went. Pass --by zone to see every attempt.")
	}
	if answer.GetTotal().GetSaturation().GetOpenRequests() > 0 {
		return empty("only-open-requests", "Requests are open, but none has ended in the last %s. Pass --saturation to see them.", covered)
	}
	if service != allServices && len(x.keysOf(&loadpb.Key{Service: filter.GetService()}, window)) == 0 {
		if parents := x.parentsOf(service, window); len(parents) > 0 {
			return empty("version-of-service", "%s is a version of %s, and requests count for the service that the client called. "+
				"Run \"federator top %s --by version\".", service, brief.List(parents, 3), parents[0])
		}
		if x.Names != nil && !x.Names.Exists(service) && !x.Store.knows(service) {
			return empty("unknown-service", "There is no federated service, external service or Service of this cluster named %s; %s",
				service, apierror.Suggestion("service", service.String(), x.Names.Federated()))
		}
	}
	if caller, _ := catalog.SPIFFEID(x.TrustDomain, filter.GetCaller()); filter.GetCaller() != "" && !x.Store.knowsCaller(caller) {
		anyCaller := proto.CloneOf(filter)
		anyCaller.Caller = ""
		var elsewhere []string
		for k := range x.keysOf(anyCaller, window) {
			if k.Caller == "" {
				elsewhere = append(elsewhere, k.ClientRegion)
			}
		}
		if len(elsewhere) > 0 {
			return empty("caller-not-in-region", "The caller %.200s has reported no traffic to region %s. "+
				"Callers are known only in their own region: connect to %s to look for it there.",
				filter.GetCaller(), x.Region, brief.List(slices.Compact(slices.Sorted(slices.Values(elsewhere))), 5))
		}
	}
	to := ""
	if filter.GetService() != "" {
		to = " to " + filter.GetService()
	}
	if all := x.keysOf(&loadpb.Key{Service: filter.GetService()}, window); len(all) > 0 {
		var regions []string
		for k := range all {
			regions = append(regions, k.ClientRegion)
		}
		reason := "the filters leave all of it out"
		if byZone {
			reason += ", or it is TCP, which --by zone does not show"
		}
		return empty("filtered", "No matching requests were reported. There is traffic%s, but %s. Its clients are in %s.",
			to, reason, brief.List(slices.Compact(slices.Sorted(slices.Values(regions))), 5))
	}
	return empty("no-traffic", "No traffic%.200s was reported in the last %s. "+
		"Only gRPC and Envoy clients report; see \"federator xds clients\".", to, covered)
}

// shortDuration returns 5m for five minutes, and 1h for an hour.
func shortDuration(d time.Duration) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}

// keysOf returns the traffic that a valid filter selects, by service, caller and client region.
func (x *Service) keysOf(filter *loadpb.Key, window time.Duration) map[Key]*Rates {
	selected, _ := x.selectionOf(filter)
	return groupRates(x.Store, selected, window, func(k Key) Key {
		return Key{Service: k.Service, Caller: k.Caller, ClientRegion: k.ClientRegion}
	})
}

// parentsOf returns the services for which a service answers: those with such traffic, or else those with such a route.
func (x *Service) parentsOf(version catalog.ServiceName, window time.Duration) (parents []string) {
	for k := range x.keysOf(&loadpb.Key{Version: version.String()}, window) {
		parents = append(parents, k.Service.String())
	}
	if len(parents) == 0 && x.Names != nil {
		for _, parent := range x.Names.RoutedTo(version) {
			parents = append(parents, parent.String())
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(parents)))
}

// knowsCaller reports whether an identity has reported to this region within the [Retention].
func (s *Store) knowsCaller(caller string) bool {
	return s.loads.has(caller) || s.golden.has(caller)
}

// knows reports whether the region's clients have called a service within the [Retention].
func (s *Store) knows(service catalog.ServiceName) (found bool) {
	s.loads.each(service, func(Key, *series) { found = true })
	s.golden.each(service, func(goldenKey, *series) { found = true })
	return found
}
