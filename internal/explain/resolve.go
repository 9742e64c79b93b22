package operator

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/dns"
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/diagnose"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/peering/pb"
	"github.com/federator/federator/peering/rpc"
)

// Resolve explains where the clients in a locality are sent.
func (s *Server) Resolve(_ context.Context, r *pb.ResolveRequest) (*pb.ResolveResponse, error) {
	service, err := s.service(r.GetService())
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
	shown, mtls := locality.Resolve(in), cond.MTLS[service.Name.String()]
	res := shown // for address records
	if cond.Topology.Separate() {
		res = locality.Resolve(directOnly(in))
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
	out.Headless, out.From, out.FromReason = service.Headless, from.String(), from.reason
	addSplitSources(out.Split, in)
	out.DnsAnswers = dns.Answers(res, service.Headless, from.known)
	if vips := s.clustersetIPs(service, from); len(vips) > 0 {
		out.DnsAnswers = vips
		why := fmt.Sprintf("DNS answers clients in cluster %s with its clusterset IP %s, which forwards to these endpoints", s.Self.Cluster, strings.Join(vips, ", "))
		out.Explanation, out.Remarks = append(out.Explanation, why), append(out.Remarks, why)
	}
	for _, why := range slices.Concat(s.networkRemarks(in, res, shown), splitRemarks(res, shown), xdsRemarks(service, mtls, s.TrustDomain), s.routeRemarks(service)) {
		out.Explanation, out.Remarks = append(out.Explanation, why), append(out.Remarks, why)
	}
	for _, omission := range maintenanceOmissions(service) {
		out.Omissions = append(out.Omissions, omission)
		out.Explanation = append(out.Explanation, omission.GetReason())
	}
	for _, refusal := range s.Catalog.RefusalsOf(service.Name) {
		why := fmt.Sprintf("cluster %s of %s exports it, refused by %s", refusal.Cluster, refusal.Region, diagnose.RulesNamed(refusal.Rules))
		out.Omissions = append(out.Omissions, &pb.Omission{Subject: "cluster " + refusal.Cluster, Reason: why})
		out.Explanation = append(out.Explanation, why)
	}
	return out, nil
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
func (s *Server) clustersetIPs(service *catalog.Service, from clientLocation) (out []string) {
	if s.VIPs == nil || service.Headless || !from.inside {
		return nil
	}
	for _, ip := range s.VIPs(service.Name) {
		out = append(out, ip.String())
	}
	return out
}

// service finds a service by its written name.
func (s *Server) service(written string) (*catalog.Service, error) {
	name, err := catalog.ParseServiceName(written)
	if err != nil {
		return nil, invalid("%v", err)
	}
	if service := s.Catalog.Service(name); service != nil {
		return service, nil
	}
	if refusals := s.Catalog.RefusalsOf(name); len(refusals) > 0 {
		return nil, refusedEverywhere(name, refusals)
	}
	if cluster := s.ownCluster(); cluster != nil && cluster.Directory.Service(name, "") != nil {
		return nil, rpc.Error(codes.NotFound, "NOT_FOUND", fmt.Sprintf("service %s is not exported; to follow a call to it in cluster %s, "+
			"run: federator explain NAMESPACE/POD HOST:PORT", name, s.Self.Cluster))
	}
	return nil, missing("service", written, s.serviceNames())
}

// refusedEverywhere returns the error for a service whose exports are all refused.
func refusedEverywhere(name catalog.ServiceName, refusals []catalog.Refusal) error {
	var by []string
	for _, r := range refusals {
		by = append(by, fmt.Sprintf("cluster %s exports it, refused by %s", r.Cluster, diagnose.RulesNamed(r.Rules)))
	}
	return rpc.Error(codes.NotFound, "REFUSED", fmt.Sprintf("service %s does not exist: %s; if the export is intended, allow the cluster in one of these rules", name, strings.Join(most(by, maxSuggested), "; ")))
}

func (s *Server) serviceNames() []string {
	var names []string
	for _, service := range s.Catalog.Services() {
		names = append(names, service.Name.String())
	}
	return names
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
func (s *Server) locateClient(cond *catalog.Conditions, r *pb.ResolveRequest) (clientLocation, error) {
	switch {
	case r.GetFrom() != "" && r.GetClientAddress() != "":
		return clientLocation{}, invalid("expected a locality or a client address, found both; pass only one")
	case r.GetClientAddress() != "":
		return s.locateAddress(cond, r.GetClientAddress())
	case r.GetFrom() == "":
		return clientLocation{Locality: s.own(), cluster: s.Self.Cluster, reason: "(where this replica is)", known: true}, nil
	}
	from, err := catalog.ParseLocality(r.GetFrom())
	if err != nil {
		return clientLocation{}, invalid("%v", err)
	}
	if known := s.Known.Regions(); !slices.Contains(known, from.Region) {
		return clientLocation{}, missing("region", from.Region, known)
	}
	reason := ""
	if from.Zone != "" && !slices.Contains(cond.Localities, from) {
		reason = "(no known endpoint or client is in that zone)"
	}
	return clientLocation{Locality: from, reason: reason, known: true}, nil
}

func (s *Server) own() catalog.Locality {
	return catalog.Locality{Region: s.Self.Region, Zone: s.Self.Zone}
}

// locateAddress locates an address as DNS does: by the longest matching prefix, or else in this
// replica's locality.
func (s *Server) locateAddress(cond *catalog.Conditions, written string) (clientLocation, error) {
	addr, err := netip.ParseAddr(written)
	if err != nil {
		return clientLocation{}, invalid("client address %q: expected an IP address, for example 10.1.2.3", written)
	}
	addr = addr.Unmap().WithZone("")
	cluster := cond.ClusterOf(addr, s.Self.Cluster)
	switch at, network, inside := cond.Place(addr, s.Self.Cluster); {
	case inside:
		return clientLocation{Locality: at, cluster: cluster, reason: fmt.Sprintf("(%s is in %s of this cluster)", addr, network), known: true, inside: true}, nil
	case network.IsValid():
		return clientLocation{Locality: at, cluster: cluster, reason: fmt.Sprintf("(%s is in %s)", addr, network), known: true}, nil
	}
	return clientLocation{Locality: s.own(), cluster: cluster, reason: fmt.Sprintf("(no cluster announces a network with %s, so the locality of this replica is used)", addr)}, nil
}

// resolution converts a resolution and its explanation for the operator API.
func resolution(res locality.Resolution, cond *catalog.Conditions) *pb.ResolveResponse {
	distances, _ := cond.DistancesFrom(res.Client.Region)
	out := &pb.ResolveResponse{Service: res.Service.String(), Policy: res.Policy, Panic: res.Panic, Stale: res.Stale, Split: resolvedSplit(&res)}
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
	if l.Drilled > 0 && l.Serving&locality.ServeUndrilled != 0 {
		reason += fmt.Sprintf(", %d drilled", l.Drilled)
	} else if l.Drilled > 0 {
		reason += ", drilled"
	}
	out := &pb.ResolvedLocality{
		Region: l.Region, Zone: l.Zone, Weight: l.Configured, ShareBp: l.Weight / (locality.Unit / 10_000),
		Rtt: durationProto(distances[l.Region]), Reason: reason, Version: versionOf(l),
	}
	if remote := l.Remote(); remote != nil {
		out.Network, out.Path = new(remote.Network), new(string(remote.State))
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
	case out.Serves && p.Panic && !diagnose.IsAvailable(e.Health):
		out.Reason = "panic"
	case e.Drilled && l.Serving&locality.ServeUndrilled != 0:
		out.Reason = "drilled"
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
