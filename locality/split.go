package locality

import (
	"cmp"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

// resolveVersions resolves a service that may have a split, or the backends of a rule. The service that is split is the parent.
func resolveVersions(in Input) Resolution {
	p := newPlan(in)
	s := splitter{in: p.in, port: in.Port}
	if len(in.Backends) > 0 {
		return s.resolveRule()
	}
	unsplitReason := ""
	if in.Port == 0 {
		s.port, unsplitReason = addressPort(in.Service, p.client.Region)
	}
	splits := SplitsOf(in.Service, s.port, p.client.Region)
	var res Resolution
	switch {
	case len(splits) == 0:
		res = resolveSet(in, setOptions{})
		res.Unsplit = unsplitReason
		return res
	case splits[0].Cluster == "":
		res = s.federationWide(splits[0])
	default:
		res = s.byCluster(splits)
	}
	if res.ready() {
		return res
	}
	// No backend is ready. Fall back to the service's own endpoints if those are ready, or if only they can serve at all.
	parent := resolveSet(in, setOptions{})
	fallsBack := !parent.Empty() && (parent.ready() || res.Empty())
	if !fallsBack {
		return res
	}
	for _, v := range res.Versions {
		v.Achieved, v.Share = 0, 0
		parent.Versions = append(parent.Versions, v)
	}
	parent.Unsplit = "no backend of the split has a ready endpoint"
	return parent
}

// SplitsOf returns the splits of a TCP port for the clients in a region: either one for the whole
// federation, or one for each exporting cluster that has a split.
func SplitsOf(s *catalog.Service, port uint16, clientRegion string) (splits []*traffic.Split) {
	if split := s.Traffic.SplitFor(port, "", clientRegion); split != nil {
		return append(splits, split)
	}
	for _, b := range s.Backends {
		if b.Set == nil {
			continue
		}
		// In the sidecars' catalog of their own cluster, a service can have several backends in one cluster. List their split once.
		if split := s.Traffic.SplitFor(port, b.Set.Cluster, clientRegion); split != nil && !slices.Contains(splits, split) {
			splits = append(splits, split)
		}
	}
	return splits
}

// AllBackends returns the clusters of a service, followed by those of every version that has weight
// in one of its splits. The caller must not change the result.
func AllBackends(s *catalog.Service) []catalog.Backend {
	if s.Traffic == nil {
		return s.Backends
	}
	all, seen := slices.Clip(s.Backends), map[traffic.Target]bool{}
	for _, split := range s.Traffic.Splits {
		for _, b := range split.Backends {
			if version := s.Versions[b.Target()]; version != nil && version.Name != s.Name && b.Weight > 0 && !seen[b.Target()] {
				seen[b.Target()] = true
				all = append(all, version.Backends...)
			}
		}
	}
	return all
}

// splitter resolves the backends of the splits of one port.
type splitter struct {
	in   Input  // its Service and Conditions are not nil
	port uint16 // the port whose splits apply; it is set even if in.Port is 0
}

// backend is one backend of a split while it is resolved.
type backend struct {
	Version
	target traffic.Target
	weight uint64
	in     Input // resolves the backend's endpoints under the name and the policies of the parent
	res    Resolution
}

// withBackends returns a service with the name and the policies of parent, and other endpoints.
func withBackends(parent *catalog.Service, backends []catalog.Backend) *catalog.Service {
	s := *parent
	s.Backends, s.Versions = backends, nil
	return &s
}

// backends returns the usable backends of a split, with their configured shares.
func (s *splitter) backends(split *traffic.Split) []*backend {
	var list []*backend
	for _, b := range split.Backends {
		if b.Problem != "" {
			continue
		}
		next := &backend{target: b.Target(), weight: uint64(b.Weight), in: s.in}
		next.Service, next.Cluster = catalog.ServiceName(b.Service), b.Cluster
		if len(split.Backends) == 1 {
			next.weight = 1 // a single backend gets all traffic, even with the weight 0
		}
		port := cmp.Or(b.Port, s.port)
		next.in.Service = withBackends(s.in.Service, nil)
		if version := s.in.Service.Versions[next.target]; version != nil {
			next.in.Service.Ports = version.Ports
			next.in.Service.Backends = exposing(version, port)
		}
		if s.in.Port != 0 {
			next.in.Port = port
		}
		list = append(list, next)
	}
	prorate(Unit, len(list), func(i int) uint64 { return list[i].weight }, func(i int, part uint64) { list[i].Configured = uint32(part) })
	return list
}

// exposing returns the clusters of a service that expose a TCP port, or all for port 0.
func exposing(s *catalog.Service, port uint16) (backends []catalog.Backend) {
	for _, b := range s.Backends {
		if b.Set == nil {
			continue
		}
		if _, ok := b.Set.Exposes(s.TCPPort(port)); ok || port == 0 {
			backends = append(backends, b)
		}
	}
	return backends
}

// federationWide resolves a split that divides all traffic.
func (s *splitter) federationWide(split *traffic.Split) Resolution {
	backends := s.backends(split)
	m := newMixer(s.in)
	s.divide(m, split, backends, setOptions{}, portion{share: Unit, standby: Unit})
	for _, b := range backends {
		if b.Achieved > 0 {
			m.addExclusions(&b.res, s.versionName(b))
		}
	}
	if len(m.groups) == 0 { // no backend has contributed an endpoint, so report the exclusions of all of them as the reason
		for _, b := range backends {
			m.addExclusions(&b.res, s.versionName(b))
		}
	}
	return m.finish()
}

// versionName returns the name of a backend, or "" if it is the parent itself.
func (s *splitter) versionName(b *backend) string {
	if b.Service == s.in.Service.Name {
		return ""
	}
	return b.Service.String()
}

// divide resolves the backends of a split, and adds them to m, which mixes them into one resolution. whole is the portion of
// all traffic that the split divides.
//
// Each backend is first resolved with its Configured share, such as 90 % and 10 %. That shows which backends can serve, and so
// the Achieved shares, such as 100 % and 0 %. The share affects a backend's resolution only if the policy declares a capacity.
func (s *splitter) divide(m *mixer, split *traffic.Split, backends []*backend, options setOptions, whole portion) {
	resolve := func(b *backend, share uint32) {
		options.rampSuffix = rampSuffix(s.in.Service.Name, b.target)
		options.demandPart = demandPart{otherVersionsShare: uint64(Unit - share)}
		if s.versionName(b) != "" {
			options.demandPart.version = b.Service
		}
		b.res = resolveSet(b.in, options)
	}
	for _, b := range backends {
		if b.weight > 0 {
			resolve(b, b.Configured)
		}
	}
	if s.checksWork(backends, options) {
		options.checksWork = true
		for _, b := range backends {
			if b.res.ignoresChecks() {
				resolve(b, b.Configured)
			}
		}
	}
	stable := s.stable(split, backends)
	setAchievedShares(backends, stable)
	for _, b := range backends {
		// A backend that takes over another's share also takes over its declared demand.
		if b.Achieved > b.Configured && s.in.Conditions.Policies.Get(b.res.Policy).Capacity != nil {
			resolve(b, b.Achieved)
		}
	}
	add := func(b *backend) {
		if b.Achieved == 0 || whole == (portion{}) { // whole is zero if the split neither serves nor stands by
			return
		}
		var version *traffic.Target
		if s.versionName(b) != "" {
			version = &b.target
		}
		part := uint64(b.Achieved)
		// standby weights the localities that get no traffic now, and must not round to 0. nil skips no endpoint.
		ofBackend := portion{share: whole.share * part / Unit, standby: max(1, whole.standby*part/Unit)}
		m.add(&b.res, origin{b.target, version}, ofBackend, nil)
	}
	if stable != nil {
		add(stable) // first, so that it keeps the endpoints that it shares with other backends
	}
	for _, b := range backends {
		if b != stable {
			add(b)
		}
		b.Share = uint32(whole.share * uint64(b.Achieved) / Unit)
		m.res.Versions = append(m.res.Versions, b.Version)
	}
}

// checksWork reports whether a backend is in panic mode without need, because another one is ready and is not, or because all of
// them together would not be.
func (s *splitter) checksWork(backends []*backend, options setOptions) bool {
	if !slices.ContainsFunc(backends, func(b *backend) bool { return b.res.ignoresChecks() }) {
		return false
	}
	var clusters []catalog.Backend
	for _, b := range backends {
		if b.res.ready() && !b.res.ignoresChecks() {
			return true
		}
		if b.weight > 0 {
			clusters = append(clusters, b.in.Service.Backends...)
		}
	}
	together := backends[0].in
	together.Service = withBackends(together.Service, clusters)
	return !new(resolveSet(together, options)).ignoresChecks()
}

// ignoresChecks reports whether traffic goes to endpoints that do not pass their check.
func (r *Resolution) ignoresChecks() bool { return r.Panic || r.trustsDoubted }

// stable returns the backend that keeps its share when an exclusion would leave it no endpoint. It is the first backend of a
// rollout, or else the parent itself, or else the heaviest backend. The result is nil if no backend has weight.
func (s *splitter) stable(split *traffic.Split, backends []*backend) *backend {
	for _, b := range backends {
		if b.weight > 0 && (split.ClientRegion != "" || s.versionName(b) == "") { // only a rollout's split has a ClientRegion
			return b
		}
	}
	return heaviest(backends, func(*backend) bool { return true })
}

// heaviest returns the first backend with the highest positive weight among those that satisfy ok, or nil.
func heaviest(backends []*backend, ok func(*backend) bool) (best *backend) {
	for _, b := range backends {
		if b.weight > 0 && (best == nil || b.weight > best.weight) && ok(b) {
			best = b
		}
	}
	return best
}

// setAchievedShares sets the achieved shares of the resolved backends of one split.
//
// A backend without ready endpoints gives its share to the others. So does a backend that exists
// only where an evacuation, a drill or another exclusion sends no traffic, unless it is the stable
// one: an exclusion must not raise the share of a canary. If no backend is ready, those that serve
// in panic mode keep their shares.
func setAchievedShares(backends []*backend, stable *backend) {
	anyReady := slices.ContainsFunc(backends, func(b *backend) bool { return b.res.ready() })
	weights := make([]uint64, len(backends)) // multiplied by Unit, so that a part of a weight can move
	var movedToStable uint64
	for i, b := range backends {
		switch {
		case b.weight == 0:
		case !b.res.ready():
			b.Reason = "it has no ready endpoint"
			if !anyReady && !b.res.Empty() { // no backend is ready, so one that serves as a last resort keeps its weight
				weights[i] = b.weight * Unit
			}
		case b != stable && stable.res.ready():
			lost, cause := b.res.excludedShare(&stable.res)
			weights[i] = b.weight * (Unit - lost)
			movedToStable += b.weight * lost
			if lost > 0 {
				b.Reason = "its only ready endpoints are in an excluded locality (" + cause + ")"
			}
		default:
			weights[i] = b.weight * Unit
		}
	}
	if movedToStable > 0 {
		weights[slices.Index(backends, stable)] += movedToStable
	}
	prorate(Unit, len(backends), func(i int) uint64 { return weights[i] }, func(i int, part uint64) { backends[i].Achieved = uint32(part) })
}

// ready reports whether some traffic goes to a healthy or degraded endpoint in a region that is not out, and whose path is up.
func (r *Resolution) ready() bool {
	serves := func(e Endpoint) bool {
		pathUp := e.Remote == nil || e.Remote.State == catalog.PathUp
		return e.Weight > 0 && e.Health.Available() && pathUp
	}
	for i := range r.Priorities {
		for j := range r.Priorities[i].Localities {
			l := &r.Priorities[i].Localities[j]
			if l.Weight > 0 && r.in.Conditions.Reach[l.Region] != catalog.Out && slices.ContainsFunc(l.Endpoints, serves) {
				return true
			}
		}
	}
	return false
}

// excludedShare returns the part of a version's traffic that should move to the stable version, and the reason. For example, a
// canary that runs only in an evacuated region ignores the evacuation, because it has no other endpoint, although the stable
// version could take its traffic. Exclusions that the stable version also ignores do not count.
func (r *Resolution) excludedShare(stable *Resolution) (lost uint64, cause string) {
	for _, o := range r.Ignored {
		// Nothing moves if a rule, such as a safety rule, forbids the exclusion (o.Rule), or if the stable version ignores it too.
		if o.Rule != "" || slices.ContainsFunc(stable.Ignored, o.sameExclusion) {
			continue
		}
		if part := uint64(cmp.Or(o.Share, Unit)); part > lost {
			lost, cause = part, o.String()+": "+o.Cause.String()
		}
	}
	return lost, cause
}
