package replication

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
)

// RecordToPB converts a record to its protobuf form. Free text is made printable, and cut to the length that receivers accept.
func RecordToPB(r *catalog.Record) *pb.Record {
	switch {
	case r.Set != nil:
		return &pb.Record{Fact: &pb.Record_Set{Set: SetToPB(r.Set)}}
	case r.Health != nil:
		return &pb.Record{Fact: &pb.Record_Health{Health: healthToPB(r.Health)}}
	case r.Cluster != nil:
		return &pb.Record{Fact: &pb.Record_Cluster{Cluster: clusterToPB(r.Cluster)}}
	case r.Replica != nil:
		return &pb.Record{Fact: &pb.Record_Replica{Replica: ReplicaToPB(r.Replica)}}
	case r.Object != nil:
		return &pb.Record{Fact: &pb.Record_Object{Object: ObjectToPB(r.Object)}}
	case r.Region != nil:
		return &pb.Record{Fact: &pb.Record_Region{Region: RegionToPB(r.Region)}}
	case r.Trust != nil:
		return &pb.Record{Fact: &pb.Record_Trust{Trust: &pb.Trust{List: r.Trust.List}}}
	}
	return &pb.Record{}
}

// VersionToPB converts a version; the zero version is nil.
func VersionToPB(v catalog.Version) *pb.Version {
	if v == (catalog.Version{}) {
		return nil
	}
	return &pb.Version{Epoch: v.Epoch, Seq: v.Seq}
}

func healthVersionToPB(v catalog.HealthVersion) *pb.HealthVersion {
	if v == (catalog.HealthVersion{}) {
		return nil
	}
	return &pb.HealthVersion{Epoch: v.Epoch, Term: v.Tenure, Seq: v.Seq}
}

// healthStateToPB adds an offset: both enums have the same order, but protobuf reserves 0 for "unspecified".
func healthStateToPB(h catalog.Health) pb.Health { return pb.Health(h) + pb.Health_HEALTH_UNKNOWN }

func serviceToPB(n catalog.ServiceName) *pb.ServiceName {
	return &pb.ServiceName{Namespace: n.Namespace, Name: n.Name}
}

// SetToPB converts an endpoint set. Adjacent endpoints with equal ports share one map.
func SetToPB(s *catalog.EndpointSet) *pb.EndpointSet {
	out := &pb.EndpointSet{
		Cluster:         s.Cluster,
		Service:         serviceToPB(s.Service),
		Source:          s.Source,
		Headless:        s.Headless,
		Check:           checkToPB(s.Check),
		CreatedAt:       timeToPB(s.CreatedAt),
		AffinitySeconds: s.AffinitySeconds,
		Identities:      s.Identities,
		Unexported:      s.Unexported,
		Properties:      propertiesToPB(s.Properties),
		Endpoints:       make([]*pb.Endpoint, len(s.Endpoints)),
	}
	for _, p := range s.Ports {
		out.Ports = append(out.Ports, &pb.Port{
			Name: p.Name, Protocol: protocolToPB[p.Protocol], Number: uint32(p.Number), AppProtocol: p.AppProtocol,
		})
	}
	for i := range s.Endpoints {
		e := &s.Endpoints[i]
		out.Endpoints[i] = endpointToPB(e)
		if i > 0 && samePorts(e.Ports, out.Endpoints[i-1].Ports) {
			out.Endpoints[i].Ports = out.Endpoints[i-1].Ports
		} else {
			out.Endpoints[i].Ports = portOverridesToPB(e.Ports)
		}
	}
	return out
}

func propertiesToPB(p *catalog.Properties) *pb.Properties {
	if p.Empty() {
		return nil
	}
	return &pb.Properties{
		Labels: p.Labels, Annotations: p.Annotations,
		NodeLocal: p.NodeLocal, TrafficDistribution: p.TrafficDistribution, Ipv4: p.IPv4, Ipv6: p.IPv6,
		KeptName: string(p.KeptName),
	}
}

// endpointToPB converts an endpoint without its ports.
func endpointToPB(e *catalog.Endpoint) *pb.Endpoint {
	return &pb.Endpoint{
		Id:       e.ID,
		Address:  e.Address.AsSlice(),
		Zone:     e.Zone,
		Hostname: e.Hostname,
		Weight:   e.Weight,
		Health:   healthStateToPB(e.Health),
		Slot:     uint32(e.Slot),
		Sidecar:  e.Sidecar,
		Origin:   e.Origin,
	}
}

func portOverridesToPB(ports map[string]uint16) map[string]uint32 {
	if len(ports) == 0 {
		return nil
	}
	out := make(map[string]uint32, len(ports))
	for name, n := range ports {
		out[name] = uint32(n)
	}
	return out
}

func checkToPB(c *catalog.Check) *pb.Check {
	if c == nil {
		return nil
	}
	return &pb.Check{
		Kind:               checkKindToPB[c.Kind],
		Port:               c.Port,
		Path:               c.Path,
		Host:               c.Host,
		Service:            c.Service,
		Interval:           durationpb.New(c.Interval),
		Timeout:            durationpb.New(c.Timeout),
		HealthyThreshold:   uint32(c.HealthyThreshold),
		UnhealthyThreshold: uint32(c.UnhealthyThreshold),
		Detail:             checkDetailToPB(&c.Detail),
	}
}

func checkDetailToPB(d *catalog.CheckDetail) *pb.CheckDetail {
	if *d == (catalog.CheckDetail{}) {
		return nil
	}
	return &pb.CheckDetail{
		Kind: checkKindToPB[d.Kind], Tls: d.TLS, ServerName: d.ServerName, Ca: d.CA, SkipVerify: d.SkipVerify,
		Status: d.Status, Headers: d.Headers,
	}
}

func healthToPB(t *catalog.HealthTable) *pb.HealthTable {
	out := &pb.HealthTable{Cluster: t.Cluster, Service: serviceToPB(t.Service)}
	if len(t.Health) > 0 {
		out.Health = make(map[string]pb.Health, len(t.Health))
		for id, h := range t.Health {
			out.Health[id] = healthStateToPB(h)
		}
	}
	return out
}

func clusterToPB(c *catalog.Cluster) *pb.Cluster {
	out := &pb.Cluster{
		Name:        c.Name,
		HealthOwner: c.HealthOwner,
		HealthTerm:  c.HealthTenure,
		Confirmed:   healthVersionToPB(c.Confirmed),
		SourceError: printable(c.SourceError, maxText),
		StaleSince:  timeToPB(c.StaleSince),
	}
	for _, p := range c.Prefixes {
		out.Prefixes = append(out.Prefixes, &pb.ClientPrefix{
			Address: p.Prefix.Addr().AsSlice(), Length: uint32(max(p.Prefix.Bits(), 0)), Zone: p.Zone,
		})
	}
	return out
}

// ReplicaToPB converts a replica.
func ReplicaToPB(r *catalog.Replica) *pb.Replica {
	return &pb.Replica{
		Name:          r.Name,
		Region:        r.Region,
		Cluster:       r.Cluster,
		Zone:          r.Zone,
		Network:       r.Network,
		DiskId:        r.DiskID,
		PeerAddress:   r.PeerAddress,
		GossipAddress: r.GossipAddress,
		DnsAddress:    r.DNSAddress,
		Recipient:     r.Recipient,
		PublicKey:     r.PublicKey,
		MinProtocol:   uint32(r.MinProtocol),
		MaxProtocol:   uint32(r.MaxProtocol),
		Build:         printable(r.Build, maxText),
		JoinedAt:      timeToPB(r.JoinedAt),
	}
}

// ObjectToPB converts an object.
func ObjectToPB(o *catalog.Object) *pb.Object {
	p := &pb.Object{
		Kind:        string(o.Kind),
		Name:        o.Name,
		Version:     &pb.ObjectVersion{Generation: o.Version.Generation, Hlc: o.Version.HLC, Region: o.Version.Region},
		Spec:        o.Spec,
		Deleted:     o.Deleted,
		Actor:       printable(o.Actor, maxText),
		Unconfirmed: o.Unconfirmed,
	}
	if o.Signature != nil {
		p.SigningKey, p.Signature = o.Signature.Key, o.Signature.Value
	}
	return p
}

// RegionToPB converts an entry of the region registry.
func RegionToPB(r *catalog.Region) *pb.Region {
	p := &pb.Region{
		Name:         r.Name,
		Epoch:        r.Epoch,
		Founder:      r.Founder,
		Clusters:     r.Clusters,
		Authority:    r.Authority,
		Removed:      r.Removed,
		Intermediate: r.Intermediate,
		Since:        timeToPB(r.Since),
	}
	if r.Seed != nil {
		p.Seed = ReplicaToPB(r.Seed)
	}
	return p
}

// sortedKeys returns the keys of a map in order, so that the encoding is deterministic.
func sortedKeys[K ~string, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }
