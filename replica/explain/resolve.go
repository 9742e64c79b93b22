package explain

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dns"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/peering/rpc"
)

// Resolve explains where the clients in a locality are sent.
func (s *Explainer) Resolve(_ context.Context, r *pb.ResolveRequest) (*pb.ResolveResponse, error) {
	service, err := s.Service(r.GetService())
	if err != nil {
		return nil, err
	}
	cond := s.Catalog.Conditions()
	from, err := s.locateClient(cond, r)
	if err != nil {
		return nil, err
	}
	in := locality.Input{Service: service, Conditions: cond, Client: from.Locality, Cluster: from.cluster}
	if s.Ramp != nil {
		in.Ramp = s.Ramp(service.Name)
	}
	shown := locality.Resolve(in)
	mtls := serverport.MTLSOf(cond, service)
	res := shown // for address records
	if cond.Topology.Separate() {
		direct := in
		direct.DirectOnly = true
		res = locality.Resolve(direct)
	}
	if r.GetPort() != "" {
		port, err := dialledPort(service, mtls, r.GetPort())
		if err != nil {
			return nil, err
		}
		in.Service = service.Offering(port, mtls, s.TrustDomain)
		if port.Protocol == catalog.TCP {
			in.Port = port.Number
		}
		shown = locality.Resolve(in)
	}
	out := resolution(shown, cond)
	addLanes(out, &shown, service)
	addLoads(out, locality.Loads(in))
	out.Headless = service.Headless
	out.From = from.String()
	out.FromReason = from.reason
	addSplitSources(out.Split, in)
	out.DnsAnswers = dns.Answers(res, service.Headless, from.known)
	var remarks []string
	if vips := s.clustersetIPs(service, from); len(vips) > 0 {
		out.DnsAnswers = vips
		remarks = append(remarks, fmt.Sprintf("DNS answers clients in cluster %s with its clusterset IP %s, which forwards to these endpoints",
			s.Self.Cluster, strings.Join(vips, ", ")))
	}
	remarks = slices.Concat(remarks, s.networkRemarks(in, res, shown), splitRemarks(res, shown),
		xdsRemarks(service, cond.MTLS[service.Name.String()], s.TrustDomain), defaultRemarks(cond, service),
		routeRemarks(s.Catalog, service), keptNameRemarks(service), outsideRemarks(service, cond))
	out.Explanation = append(out.Explanation, remarks...)
	out.Remarks = append(out.Remarks, remarks...)
	for _, omission := range maintenanceOmissions(service) {
		out.Omissions = append(out.Omissions, omission)
		out.Explanation = append(out.Explanation, omission.GetReason())
	}
	for _, refusal := range s.Catalog.RefusalsOf(service.Name) {
		why := fmt.Sprintf("cluster %s of %s exports it, refused by %s", refusal.Cluster, refusal.Region, apierror.RulesNamed(refusal.Rules))
		out.Omissions = append(out.Omissions, &pb.Omission{Subject: "cluster " + refusal.Cluster, Reason: why})
		out.Explanation = append(out.Explanation, why)
	}
	return out, nil
}

// addLoads adds to each locality what all clients send there, and its capacity.
func addLoads(out *pb.ResolveResponse, loads []locality.Load) {
	for _, p := range out.GetPriorities() {
		for _, l := range p.GetLocalities() {
			var requests, capacity float64
			for _, load := range loads {
				version := ""
				if load.Version != nil {
					version = load.Version.Service.String()
				}
				if load.Region == l.GetRegion() && load.Zone == l.GetZone() && version == l.GetVersion() {
					requests += load.Requests
					capacity += load.Capacity
				}
			}
			if capacity > 0 {
				l.Reason += fmt.Sprintf(", %.0f of %.0f requests/s", requests, capacity)
			}
		}
	}
}

// splitRemarks explains a split that address records do not follow. res is the resolution for
// those records, and shown is the one in the response.
func splitRemarks(res, shown locality.Resolution) []string {
	switch {
	case res.Unsplit == "" || len(res.Versions) > 0:
		return nil
	case shown.Unsplit == res.Unsplit:
		return []string{fmt.Sprintf("to see the split that xDS clients follow, run: federator resolve %s --port PORT", res.Service)}
	}
	return []string{"address records in DNS do not follow the split: " + res.Unsplit}
}

// clustersetIPs returns the clusterset IPs that DNS returns for a service, or nil if DNS returns endpoints.
func (s *Explainer) clustersetIPs(service *catalog.Service, from clientLocation) (out []string) {
	if s.VIPs == nil || service.Headless || !from.inside {
		return nil
	}
	for _, ip := range s.VIPs(service.Name) {
		out = append(out, ip.String())
	}
	return out
}

// Service finds an exported service by its written name.
func (s *Explainer) Service(written string) (*catalog.Service, error) {
	service, err := apierror.FindService(s.Catalog, written)
	name, _ := catalog.ParseServiceName(written)
	if rpc.Reason(err) == "NOT_FOUND" && s.Withdrawal != nil && len(s.Catalog.RefusalsOf(name)) == 0 {
		if how := s.Withdrawal(name); how != "" {
			return nil, rpc.Error(codes.NotFound, "NOT_FOUND", fmt.Sprintf("service %s does not exist; it %s", name, how))
		}
	}
	if rpc.Reason(err) == "NOT_FOUND" && s.Cluster != nil && s.Cluster.Directory.Service(name, "") != nil {
		return nil, rpc.Error(codes.NotFound, "NOT_FOUND", fmt.Sprintf("service %s is not exported; to follow a call to it in cluster %s, "+
			"run: federator explain NAMESPACE/POD HOST:PORT", name, s.Self.Cluster))
	}
	return service, err
}

// clientLocation is a client's locality, and how it was determined. known is true if DNS would treat the
// address as a single client instead of a shared resolver.
type clientLocation struct {
	catalog.Locality
	cluster string // empty if unknown
	reason  string
	known   bool
	inside  bool // in the replica's own cluster
}

// locateClient determines the client's locality from a request.
func (s *Explainer) locateClient(cond *catalog.Conditions, r *pb.ResolveRequest) (clientLocation, error) {
	switch {
	case r.GetFrom() != "" && r.GetClientAddress() != "":
		return clientLocation{}, apierror.Invalid("expected a locality or a client address, found both; pass only one")
	case r.GetClientAddress() != "":
		return s.locateAddress(cond, r.GetClientAddress())
	case r.GetFrom() == "":
		return clientLocation{Locality: s.own(), cluster: s.Self.Cluster, reason: "(where this replica is)", known: true}, nil
	}
	from, err := catalog.ParseLocality(r.GetFrom())
	if err != nil {
		return clientLocation{}, apierror.Invalid("%v", err)
	}
	if known := s.Known.Regions(); !slices.Contains(known, from.Region) {
		return clientLocation{}, apierror.Missing("region", from.Region, known)
	}
	reason := ""
	if from.Zone != "" && !slices.Contains(cond.Localities, from) {
		reason = "(no known endpoint or client is in that zone)"
	}
	return clientLocation{Locality: from, reason: reason, known: true}, nil
}

func (s *Explainer) own() catalog.Locality {
	return catalog.Locality{Region: s.Self.Region, Zone: s.Self.Zone}
}

// locatePod returns the locality of an address, if it belongs to the replica's Kubernetes cluster.
func (s *Explainer) locatePod(address netip.Addr) (at catalog.Locality, inside bool) {
	if s.PodZone == nil {
		return at, false
	}
	zone, inside := s.PodZone(address)
	return catalog.Locality{Region: s.Self.Region, Zone: zone}, inside
}

// locateAddress locates an address as DNS does: as a pod of this cluster, by the longest matching prefix, or else in
// this replica's locality.
func (s *Explainer) locateAddress(cond *catalog.Conditions, written string) (clientLocation, error) {
	addr, err := netip.ParseAddr(written)
	if err != nil {
		return clientLocation{}, apierror.Invalid("client address %q: expected an IP address, for example 10.1.2.3", written)
	}
	addr = addr.Unmap().WithZone("")
	if at, inside := s.locatePod(addr); inside {
		reason := fmt.Sprintf("(%s is a pod or node of this cluster)", addr)
		return clientLocation{Locality: at, cluster: s.Self.Cluster, reason: reason, known: true, inside: true}, nil
	}
	at, network, inside := cond.Place(addr, s.Self.Cluster)
	from := clientLocation{Locality: at, cluster: cond.ClusterOf(addr, s.Self.Cluster), known: inside || network.IsValid(), inside: inside}
	switch {
	case inside:
		from.reason = fmt.Sprintf("(%s is in %s of this cluster)", addr, network)
	case from.known:
		from.reason = fmt.Sprintf("(%s is in %s)", addr, network)
	default:
		from.Locality = s.own()
		from.reason = fmt.Sprintf("(no cluster announces a network with %s, so the locality of this replica is used)", addr)
	}
	return from, nil
}

// resolution converts a resolution and its explanation for the operator API.
func resolution(res locality.Resolution, cond *catalog.Conditions) *pb.ResolveResponse {
	distances, _ := cond.DistancesFrom(res.Client.Region)
	out := &pb.ResolveResponse{Service: res.Service.String(), Policy: res.Policy, Panic: res.Panic, Stale: res.Stale}
	out.Split = resolvedSplit(&res)
	if d := res.Drill; d != nil {
		out.Drill = fmt.Sprintf("%s takes %d %% of the traffic of %s", d.ID, d.Share/(locality.Unit/100), d.Scope)
	}
	steps := locality.Explain(res)
	for i := range res.Priorities {
		out.Priorities = append(out.Priorities, priority(uint32(i), &res.Priorities[i], distances))
	}
	for _, step := range steps {
		switch step.Kind {
		case locality.StepOmitted, locality.StepEndpoint:
			out.Omissions = append(out.Omissions, &pb.Omission{Subject: step.Locality, Reason: step.Text})
		}
		out.Explanation = append(out.Explanation, step.Text)
	}
	out.Remarks = locality.Remarks(res)
	return out
}

func priority(i uint32, p *locality.Priority, distances map[string]time.Duration) *pb.ResolvedPriority {
	out := &pb.ResolvedPriority{Priority: i, HealthPercent: p.Health, LoadPercent: p.Load, Panic: p.Panic, Reason: loadReason(i, p)}
	for j := range p.Localities {
		out.Localities = append(out.Localities, resolvedLocality(p, &p.Localities[j], distances))
	}
	return out
}

// loadReason says why a priority has the load it has.
func loadReason(i uint32, p *locality.Priority) string {
	switch {
	case p.Panic:
		return "panic" // the remarks explain panic mode
	case p.Load == 0 && p.Health == 0:
		return "no endpoint is available"
	case p.Load == 0:
		return "stands by"
	case i == 0:
		return "first choice"
	}
	return "gets the overflow from higher priorities"
}

// rankWords say why a locality has its rank.
var rankWords = map[locality.Reason]string{
	locality.SameZone:      "same zone",
	locality.SameRegion:    "same region",
	locality.ByPolicy:      "policy's order",
	locality.ByMeasurement: "nearest by round-trip time",
	locality.ByName:        "by name, because the round-trip time is unknown",
}

func resolvedLocality(p *locality.Priority, l *locality.Locality, distances map[string]time.Duration) *pb.ResolvedLocality {
	reason := rankWords[l.Why]
	if p.Weighted {
		reason = "policy's weights"
	} else if p.Localities[0].Region != p.Localities[len(p.Localities)-1].Region {
		reason = "shared by available endpoints"
	}
	if l.OwnCluster {
		reason = "own cluster, " + reason
	}
	if l.Version != nil {
		reason += ", backend " + l.Version.Service.String()
	}
	if l.Admitted < locality.Unit {
		reason += fmt.Sprintf(", returning: %d %% of its capacity is in use", l.Admitted/(locality.Unit/100))
	}
	if slices.ContainsFunc(l.Endpoints, func(e locality.Endpoint) bool { return e.Leaving > 0 }) {
		reason += ", partly moved away"
	}
	out := &pb.ResolvedLocality{
		Region: l.Region, Zone: l.Zone, Weight: l.Configured, ShareBp: l.Weight / (locality.Unit / 10_000),
		Reason: reason,
	}
	if l.Version != nil {
		out.Version = new(l.Version.Service.String())
	}
	if rtt := distances[l.Region]; rtt != 0 {
		out.Rtt = durationpb.New(rtt)
	}
	if remote := l.Remote(); remote != nil {
		out.Network = new(remote.Network)
		out.Path = new(string(remote.State))
		out.Reason += fmt.Sprintf(", through gateways to network %s (path %s)", remote.Network, remote.State)
	}
	for i := range l.Endpoints {
		out.Endpoints = append(out.Endpoints, resolvedEndpoint(p, l, &l.Endpoints[i]))
	}
	return out
}

func resolvedEndpoint(p *locality.Priority, l *locality.Locality, e *locality.Endpoint) *pb.ResolvedEndpoint {
	out := &pb.ResolvedEndpoint{
		Id: e.ID, Address: e.AddressInOwnNetwork().Addr().String(), Cluster: e.Cluster, Health: e.Health.String(),
		Weight: e.Endpoint.Weight, Serves: e.Weight > 0 && l.Weight > 0, Stale: l.Stale,
	}
	switch {
	case out.Serves && p.Panic && e.Health != catalog.Healthy && e.Health != catalog.Degraded:
		out.Reason = "panic"
	case e.Uncounted && e.Health != catalog.Draining:
		out.Reason = "starting or stopping"
	case e.Weight == 0:
		out.Reason = e.Health.String()
	case l.Weight == 0:
		out.Reason = "stands by"
	}
	if e.Version != nil {
		out.Reason = strings.TrimPrefix(out.Reason+", backend "+e.Version.Service.String(), ", ")
	}
	return out
}

// dialledPort returns the port that xDS clients connect to when they request the given one, after
// redirects.
func dialledPort(service *catalog.Service, mtls *catalog.MTLS, written string) (catalog.Port, error) {
	p, err := apierror.FindPort(service, written)
	if n, notNumber := strconv.ParseUint(written, 10, 16); notNumber == nil {
		p.Number = uint16(n) // a redirect outlives its port
	}
	if mtls != nil && mtls.Redirect[p.Number] != 0 {
		return apierror.FindPort(service, strconv.Itoa(int(mtls.Redirect[p.Number])))
	}
	return p, err
}

// xdsRemarks returns remarks on clusters that DNS clients are sent to and xDS clients are not.
func xdsRemarks(service *catalog.Service, mtls *catalog.MTLS, trustDomain string) (remarks []string) {
	for _, cluster := range mtls.Lacking(service, trustDomain) {
		remarks = append(remarks, fmt.Sprintf("xDS clients are not sent to cluster %s: the service requires mTLS, "+
			"and that cluster lists no identity for it; --port shows where they go", cluster))
	}
	for _, p := range service.Ports {
		if n := len(service.Offering(p, nil, trustDomain).Backends); p.Protocol == catalog.TCP && n < len(service.Backends) {
			remarks = append(remarks, fmt.Sprintf("port %d is in %d of %d clusters; --port %[1]d shows where its xDS clients go",
				p.Number, n, len(service.Backends)))
		}
	}
	return remarks
}

// defaultRemarks names the defaults that make the ports of a service strict, or that exempt them.
func defaultRemarks(cond *catalog.Conditions, service *catalog.Service) (remarks []string) {
	own := cond.MTLS[service.Name.String()]
	for _, p := range service.Ports {
		if p.Protocol != catalog.TCP || own.Covers(p) && own.Default == (traffic.Origin{}) {
			continue
		}
		clusters := map[defaults.Decision][]string{}
		for pool := range serverport.Pools(service, p) {
			d := serverport.DefaultMTLS(cond, service.Name, p.Number, pool.Set.Cluster)
			if own.Covers(p) {
				d = defaults.Decision{Strict: true, By: own.Default}
			}
			clusters[d] = append(clusters[d], pool.Set.Cluster)
		}
		delete(clusters, defaults.Decision{})
		for d, names := range clusters {
			verb := "exempts port %d from mTLS"
			if d.Strict {
				verb = "requires mTLS on port %d"
			}
			remarks = append(remarks, fmt.Sprintf("%s "+verb+" in cluster %s", d.By, p.Number, brief.List(names, maxSuggested)))
		}
	}
	slices.Sort(remarks)
	return remarks
}

// maintenanceOmissions explains the endpoints in maintenance, also those of a service's versions.
func maintenanceOmissions(service *catalog.Service) (omissions []*pb.Omission) {
	seen := map[*catalog.Endpoint]bool{}
	for _, s := range slices.AppendSeq([]*catalog.Service{service}, maps.Values(service.Versions)) {
		for i := 0; s != nil && i < len(s.Backends); i++ {
			b := &s.Backends[i]
			for _, w := range b.Withheld {
				if seen[w.Endpoint] {
					continue
				}
				seen[w.Endpoint] = true
				subject := fmt.Sprintf("endpoint %s of cluster %s", w.Endpoint.Address, b.Set.Cluster)
				reason := fmt.Sprintf("%s is in maintenance %s", subject, w.Entries[0])
				omissions = append(omissions, &pb.Omission{Subject: subject, Reason: reason})
			}
		}
	}
	slices.SortStableFunc(omissions, func(a, b *pb.Omission) int { return strings.Compare(a.GetSubject(), b.GetSubject()) })
	return omissions
}
