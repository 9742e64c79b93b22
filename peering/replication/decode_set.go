package replication

import (
	"maps"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
)

var (
	protocolToPB = map[catalog.Protocol]pb.Protocol{
		catalog.TCP:  pb.Protocol_PROTOCOL_TCP,
		catalog.UDP:  pb.Protocol_PROTOCOL_UDP,
		catalog.SCTP: pb.Protocol_PROTOCOL_SCTP,
	}
	checkKindToPB = map[catalog.CheckKind]pb.CheckKind{
		catalog.CheckHTTP: pb.CheckKind_CHECK_KIND_HTTP,
		catalog.CheckTCP:  pb.CheckKind_CHECK_KIND_TCP,
		catalog.CheckGRPC: pb.CheckKind_CHECK_KIND_GRPC,
	}
	protocolFromPB  = inverse(protocolToPB)
	checkKindFromPB = inverse(checkKindToPB)
)

func inverse[A, B comparable](m map[A]B) map[B]A {
	out := make(map[B]A, len(m))
	for a, b := range m {
		out[b] = a
	}
	return out
}

// SetFromPB validates and converts a received endpoint set.
func SetFromPB(p *pb.EndpointSet) (*catalog.EndpointSet, error) {
	var f fields // each of its methods validates one field, and f.err keeps the first error
	s := &catalog.EndpointSet{
		SetKey: catalog.SetKey{
			Cluster: f.cluster("cluster", p.GetCluster()),
			Service: f.service(p.GetService()),
		},
		Source:          intern(f.label("source", p.GetSource())),
		Headless:        p.GetHeadless(),
		Check:           f.check("check", p.GetCheck()),
		CreatedAt:       f.time("created_at", p.GetCreatedAt()),
		AffinitySeconds: f.between("affinity_seconds", p.GetAffinitySeconds(), 0, catalog.MaxAffinitySeconds),
		Properties:      f.properties("properties", p.GetProperties()),
		Identities:      p.GetIdentities(),
		Unexported:      p.GetUnexported(),
	}
	f.fail("identities", catalog.ValidateIdentities(s.Identities...))
	if f.count("ports", len(p.GetPorts()), maxPorts) {
		for i, port := range p.GetPorts() {
			var inner fields
			s.Ports = append(s.Ports, inner.servicePort(port))
			f.item("ports", i, inner)
		}
	}
	if f.count("endpoints", len(p.GetEndpoints()), maxEndpoints) {
		s.Endpoints = f.endpoints(p.GetEndpoints())
		f.fail("endpoints", s.ValidateSidecars())
	}
	return s, f.err
}

func (f *fields) properties(field string, p *pb.Properties) *catalog.Properties {
	out := &catalog.Properties{
		Labels: p.GetLabels(), Annotations: p.GetAnnotations(),
		NodeLocal: p.GetNodeLocal(), TrafficDistribution: p.GetTrafficDistribution(),
		IPv4: p.GetIpv4(), IPv6: p.GetIpv6(),
		KeptName: catalog.KeptName(p.GetKeptName()),
	}
	if out.Empty() {
		return nil
	}
	f.fail(field, out.Validate())
	return out
}

func (f *fields) servicePort(p *pb.Port) catalog.Port {
	protocol, ok := protocolFromPB[p.GetProtocol()]
	if !ok {
		f.failf("protocol", "%d: expected TCP, UDP or SCTP", p.GetProtocol())
	}
	return catalog.Port{
		Name:        f.optionalLabel("name", p.GetName()),
		Protocol:    protocol,
		Number:      f.port("number", p.GetNumber()),
		AppProtocol: f.text("app_protocol", p.GetAppProtocol(), maxName),
	}
}

func (f *fields) endpoints(list []*pb.Endpoint) []catalog.Endpoint {
	if len(list) == 0 {
		return nil
	}
	out := make([]catalog.Endpoint, len(list))
	seen := make(map[string]bool, len(list))
	for i, p := range list {
		var inner fields
		out[i] = inner.endpoint(p)
		if i > 0 && samePorts(out[i-1].Ports, p.GetPorts()) {
			out[i].Ports = out[i-1].Ports // the pods of a service usually have the same ports
		} else {
			out[i].Ports = inner.portOverrides(p.GetPorts())
		}
		if seen[out[i].ID] {
			inner.failf("id", "%q twice", printable(out[i].ID, maxName))
		}
		seen[out[i].ID] = true
		f.item("endpoints", i, inner)
	}
	return out
}

// endpoint decodes an endpoint without its ports.
func (f *fields) endpoint(p *pb.Endpoint) catalog.Endpoint {
	return catalog.Endpoint{
		ID:       f.required("id", p.GetId(), maxName),
		Address:  f.address("address", p.GetAddress()),
		Zone:     f.zone(p.GetZone()),
		Hostname: f.optionalLabel("hostname", p.GetHostname()),
		Weight:   f.between("weight", p.GetWeight(), 1, 65535),
		Health:   f.health("health", p.GetHealth()),
		Slot:     uint8(f.between("slot", p.GetSlot(), 0, catalog.MaxSlots)),
		Sidecar:  intern(f.text("sidecar", p.GetSidecar(), maxName)),
		Origin:   f.text("origin", p.GetOrigin(), maxName),
	}
}

func (f *fields) portOverrides(ports map[string]uint32) map[string]uint16 {
	if len(ports) == 0 || !f.count("ports", len(ports), maxPorts) {
		return nil
	}
	out := make(map[string]uint16, len(ports))
	for name, number := range ports {
		out[intern(f.optionalLabel("ports", name))] = f.port("ports", number)
	}
	return out
}

func samePorts(decoded map[string]uint16, encoded map[string]uint32) bool {
	return maps.EqualFunc(decoded, encoded, func(a uint16, b uint32) bool { return uint32(a) == b })
}

func (f *fields) check(field string, p *pb.Check) *catalog.Check {
	if p == nil {
		return nil
	}
	var inner fields
	kind, ok := checkKindFromPB[p.GetKind()]
	if !ok {
		inner.failf("kind", "%d: expected HTTP, TCP or gRPC", p.GetKind())
	}
	c := &catalog.Check{
		Kind:               kind,
		Port:               inner.optionalLabel("port", p.GetPort()),
		Path:               inner.text("path", p.GetPath(), maxText),
		Host:               inner.text("host", p.GetHost(), maxName),
		Service:            inner.text("service", p.GetService(), maxName),
		Interval:           inner.duration("interval", p.GetInterval(), minCheckInterval, maxCheckInterval),
		Timeout:            inner.duration("timeout", p.GetTimeout(), minCheckInterval, maxCheckInterval),
		HealthyThreshold:   int(inner.between("healthy_threshold", p.GetHealthyThreshold(), 1, maxThreshold)),
		UnhealthyThreshold: int(inner.between("unhealthy_threshold", p.GetUnhealthyThreshold(), 1, maxThreshold)),
		Detail:             inner.checkDetail("detail", p.GetDetail()),
	}
	f.nested(field, inner)
	return c
}

// checkDetail decodes the details of a check. It drops those of an unknown kind, which leaves the TCP check in Check.Kind.
func (f *fields) checkDetail(field string, p *pb.CheckDetail) catalog.CheckDetail {
	kind, ok := checkKindFromPB[p.GetKind()]
	if !ok {
		return catalog.CheckDetail{}
	}
	d := catalog.CheckDetail{
		Kind: kind, TLS: p.GetTls(), ServerName: p.GetServerName(), CA: intern(p.GetCa()), SkipVerify: p.GetSkipVerify(),
		Status: p.GetStatus(), Headers: p.GetHeaders(),
	}
	f.fail(field, d.Validate())
	return d
}

func healthFromPB(p *pb.HealthTable) (*catalog.HealthTable, error) {
	var f fields
	t := &catalog.HealthTable{SetKey: catalog.SetKey{
		Cluster: f.cluster("cluster", p.GetCluster()),
		Service: f.service(p.GetService()),
	}}
	if n := len(p.GetHealth()); n > 0 && f.count("health", n, maxEndpoints) {
		t.Health = make(map[string]catalog.Health, n)
		for _, id := range sortedKeys(p.GetHealth()) {
			t.Health[f.required("health", id, maxName)] = f.health("health", p.GetHealth()[id])
		}
	}
	return t, f.err
}

func clusterFromPB(p *pb.Cluster) (*catalog.Cluster, error) {
	var f fields
	c := &catalog.Cluster{
		Name:         f.cluster("name", p.GetName()),
		HealthOwner:  f.optionalLabel("health_owner", p.GetHealthOwner()),
		HealthTenure: p.GetHealthTerm(),
		Confirmed:    healthVersionFromPB(p.GetConfirmed()),
		SourceError:  f.text("source_error", p.GetSourceError(), maxText),
		StaleSince:   f.time("stale_since", p.GetStaleSince()),
	}
	if f.count("prefixes", len(p.GetPrefixes()), maxPrefixes) {
		for i, cp := range p.GetPrefixes() {
			var inner fields
			c.Prefixes = append(c.Prefixes, catalog.ClientPrefix{
				Prefix: inner.prefix(cp.GetAddress(), cp.GetLength()),
				Zone:   inner.zone(cp.GetZone()),
			})
			f.item("prefixes", i, inner)
		}
	}
	return c, f.err
}

// ReplicaFromPB validates and converts a received replica.
func ReplicaFromPB(p *pb.Replica) (*catalog.Replica, error) {
	var f fields
	r := &catalog.Replica{
		Name:          f.label("name", p.GetName()),
		Region:        f.label("region", p.GetRegion()),
		Cluster:       f.cluster("cluster", p.GetCluster()),
		Zone:          f.zone(p.GetZone()),
		Network:       f.optionalLabel("network", p.GetNetwork()),
		DiskID:        f.text("disk_id", p.GetDiskId(), maxName),
		PeerAddress:   f.hostPort("peer_address", p.GetPeerAddress()),
		GossipAddress: f.hostPort("gossip_address", p.GetGossipAddress()),
		DNSAddress:    f.optionalHostPort("dns_address", p.GetDnsAddress()),
		Recipient:     f.text("recipient", p.GetRecipient(), maxText),
		PublicKey:     f.blob("public_key", p.GetPublicKey(), maxDERBytes),
		MinProtocol:   int(f.between("min_protocol", p.GetMinProtocol(), 0, maxProtocol)),
		MaxProtocol:   int(f.between("max_protocol", p.GetMaxProtocol(), p.GetMinProtocol(), maxProtocol)),
		Build:         f.text("build", p.GetBuild(), maxText),
		JoinedAt:      f.time("joined_at", p.GetJoinedAt()),
	}
	return r, f.err
}
