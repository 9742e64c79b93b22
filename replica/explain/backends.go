package explain

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/locality"
)

// basisPoints converts parts per million to hundredths of a percent.
func basisPoints(perMillion uint32) uint32 {
	const each = locality.Unit / 10_000
	return (perMillion + each/2) / each
}

// resolvedSplit returns the split of a resolution, or nil if the service has none.
func resolvedSplit(res *locality.Resolution) *pb.ResolvedSplit {
	if len(res.Versions) == 0 && res.Unsplit == "" {
		return nil
	}
	out := &pb.ResolvedSplit{Unsplit: res.Unsplit}
	for _, v := range res.Versions {
		out.Versions = append(out.Versions, &pb.ResolvedVersion{
			Service: v.Service.String(), Cluster: v.Cluster, Reason: v.Reason,
			ConfiguredBp: basisPoints(v.Configured), AchievedBp: basisPoints(v.Achieved), ShareBp: basisPoints(v.Share),
		})
	}
	return out
}

// addSplitSources names the objects that define the splits for a client. split may be nil.
func addSplitSources(split *pb.ResolvedSplit, in locality.Input) {
	for _, port := range in.Service.Ports {
		if split == nil || in.Port != 0 && in.Port != port.Number {
			continue
		}
		for _, s := range locality.SplitsOf(in.Service, port.Number, in.Client.Region) {
			if source := s.Origin.String(); !slices.Contains(split.Sources, source) {
				split.Sources = append(split.Sources, source)
			}
		}
	}
}

// addBackends resolves the backends that the request can reach.
func (e *explanation) addBackends() {
	header := e.out.Resolution
	switch in := e.in; {
	case e.out.Outcome == routespb.OutcomeNoRoute || e.rule != nil && e.rule.Default:
		e.out.Resolution = resolution(locality.Resolve(in), in.Conditions)
		addSplitSources(e.out.Resolution.Split, in)
	case e.rule != nil && len(e.rule.Backends) > 0:
		e.out.Resolution = e.resolveRule()
	}
	res := e.out.Resolution
	res.Service = header.Service
	res.From = header.From
	res.FromReason = header.FromReason
	res.Headless = header.Headless
}

// backendGroups returns the backends that stand in for each other, because they share an xDS
// cluster. Those are the usable ones with the same filters. Each unusable backend is alone.
func (e *explanation) backendGroups() (groups [][]traffic.Backend) {
	for _, b := range e.rule.Backends {
		i := slices.IndexFunc(groups, func(g []traffic.Backend) bool {
			return b.Problem == "" && g[0].Problem == "" &&
				reflect.DeepEqual(traffic.SupportedFilters(e.client, g[0].Filters), traffic.SupportedFilters(e.client, b.Filters))
		})
		if i < 0 {
			i = len(groups)
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], b)
	}
	return groups
}

func totalWeight(backends []traffic.Backend) (total uint64) {
	for _, b := range backends {
		total += uint64(b.Weight)
	}
	return total
}

// resolveRule resolves each group of the rule's backends, and scales it to its share of the rule.
func (e *explanation) resolveRule() *pb.ResolveResponse {
	out := &pb.ResolveResponse{Split: &pb.ResolvedSplit{Sources: []string{e.rule.Origin.String()}}}
	for _, group := range e.backendGroups() {
		scale := func(bp uint32) uint32 {
			return uint32(uint64(bp) * totalWeight(group) / max(1, totalWeight(e.rule.Backends)))
		}
		if b := group[0]; b.Problem != "" {
			share := scale(10_000)
			out.Split.Versions = append(out.Split.Versions, &pb.ResolvedVersion{
				Service: b.Service.String(), Cluster: b.Cluster, Reason: b.Problem, Fails: true,
				ConfiguredBp: share, AchievedBp: share, ShareBp: share,
			})
			continue
		}
		in := e.in
		in.Backends = group
		part := resolution(locality.Resolve(in), in.Conditions)
		for _, v := range part.GetSplit().GetVersions() {
			v.ConfiguredBp, v.AchievedBp, v.ShareBp = scale(v.ConfiguredBp), scale(v.AchievedBp), scale(v.ShareBp)
			out.Split.Versions = append(out.Split.Versions, v)
		}
		if totalWeight(group) == 0 {
			continue
		}
		for _, priority := range part.Priorities {
			for _, l := range priority.Localities {
				l.ShareBp = scale(l.ShareBp)
			}
		}
		out.Priorities = append(out.Priorities, part.Priorities...)
		out.Omissions = append(out.Omissions, part.Omissions...)
		out.Explanation = append(out.Explanation, part.Explanation...)
		out.Remarks = append(out.Remarks, part.Remarks...)
		out.Policy = part.Policy
		out.Drill = cmp.Or(out.Drill, part.Drill)
		out.Panic = out.Panic || part.Panic
		out.Stale = out.Stale || part.Stale
	}
	return out
}

// addConnections says how the clients that see no requests divide their connections.
func (e *explanation) addConnections() {
	split := func(in locality.Input) *pb.ResolvedSplit {
		res := locality.Resolve(in)
		out := cmp.Or(resolvedSplit(&res), &pb.ResolvedSplit{})
		addSplitSources(out, in)
		if len(out.Versions) == 0 && out.Unsplit == "" {
			out.Unsplit = e.whyNoSplit()
		}
		return out
	}
	addresses := e.in
	addresses.Service = e.service
	addresses.Port = 0
	addresses.DirectOnly = true
	e.out.Tcp = split(e.in)
	e.out.Dns = split(addresses)
}

// whyNoSplit says why the routes of the port do not reach connections, or returns "" if they ask
// for nothing else than the service's own endpoints.
func (e *explanation) whyNoSplit() string {
	rules := e.service.Traffic.RulesFor(e.port.Number, e.in.Cluster)
	i := slices.IndexFunc(rules, func(r traffic.Rule) bool { return r.Match.All() })
	switch {
	case len(rules) == 0 || i >= 0 && rules[i].Default:
		return ""
	case i < 0:
		return "every rule has matches, and only a rule without matches applies to connections"
	case !slices.ContainsFunc(rules[i].Backends, isUsable):
		return "the rule without matches has no usable backend"
	case slices.ContainsFunc(rules[i].Backends, func(b traffic.Backend) bool { return b.Cluster != rules[i].Cluster }):
		return "a route on one cluster's Service has a ServiceImport as a backend"
	case slices.ContainsFunc(rules[i].Backends, func(b traffic.Backend) bool { return b.Port != e.port.Number }):
		return "the route sends to another port, and its parentRef does not name a port"
	}
	return ""
}
