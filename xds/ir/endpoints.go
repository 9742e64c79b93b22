package ir

import (
	"math"
	"net/netip"
	"strconv"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/locality"
)

// ListEndpoints returns the endpoints of a cluster. in is the input of the service, with a client.
//
// gRPC leaves a priority only when all of its endpoints fail, and Envoy's spill-over does not know
// about ramps or drills. Priority 0 therefore has every locality that gets traffic, weighted by its
// share. The standby localities follow in order, for clients that detect a failure before federator
// does. Excluded endpoints are left out, so that a client's own panic mode cannot use them.
//
// An endpoint in another network is listed as its lane on the local gateways. The lane keeps the
// endpoint's locality, so load reports attribute its requests to the remote region.
//
// The cluster of a [share] has the endpoints of its own version first. The other versions follow as a last resort.
func (s *Service) ListEndpoints(cluster string, in locality.Input, trustDomain string) *PriorityList {
	spec, whole := s.Clusters[cluster], s.Whole(cluster)
	in.Service, in.Port, in.Backends = in.Service.Offering(spec.Port, s.MTLS, trustDomain), spec.Port.Number, s.Backends[whole]
	in.Mirror = spec.mirror
	if config := in.Service.Traffic; config != nil { // a rule may have its own preference for the local cluster
		in.Service.Traffic = new(*config)
		in.Service.Traffic.Policy.LoadBalancer = spec.Settings.LoadBalancer
	}
	l := &PriorityList{
		listed: map[netip.AddrPort]*endpointv3.LocalityLbEndpoints{}, localities: map[localityKey]*endpointv3.LocalityLbEndpoints{},
		ring: spec.Settings.LoadBalancer.Algorithm() == traffic.RingHash,
	}
	resolution := locality.Resolve(in)
	if spec.shareOf != "" {
		filter := newShareFilter(s.Name, s.splitsOf(whole, resolution.Client.Region), spec.versions, resolution.Priorities)
		l.addPriorities(resolution.Priorities, filter.factor, filter.standsBy)
		l.own = len(l.listed)
		l.nextPriority()
	}
	l.addPriorities(resolution.Priorities, everyEndpoint, everyEndpoint)
	if spec.shareOf == "" {
		l.own, l.mixed = len(l.listed), len(resolution.Versions) > 1
	} else {
		l.scaleBackups()
	}
	if l.ring {
		WeighEndpointsForRing(l.Out)
	}
	return l
}

// scaleBackups makes the weights of each backup priority add up to about the same total. Clients use only their ratios.
// Their sizes follow those of the shares, so each change of a split would otherwise send its endpoints too.
func (l *PriorityList) scaleBackups() {
	const total = 1000
	sums := map[uint32]float64{}
	for _, group := range l.Out {
		sums[group.GetPriority()] += float64(group.GetLoadBalancingWeight().GetValue())
	}
	for _, group := range l.Out {
		if group.GetPriority() > 0 {
			part := float64(group.GetLoadBalancingWeight().GetValue()) / sums[group.GetPriority()]
			group.LoadBalancingWeight = wrapperspb.UInt32(uint32(max(1, math.Round(total*part))))
		}
	}
}

// EnvoyPolicy tells Envoy how ejected endpoints move traffic between priorities, and may give the endpoints
// weights for that. It returns nil for Envoy's default, which counts the endpoints of a priority. gRPC ignores both.
func (l *PriorityList) EnvoyPolicy() *endpointv3.ClusterLoadAssignment_Policy {
	// With this factor Envoy leaves a priority only when all of its endpoints have failed, as gRPC does.
	const lastEndpoint = 1_000_000
	if l.own < len(l.listed) { // the loss of a few endpoints must not spill over to another version
		return &endpointv3.ClusterLoadAssignment_Policy{OverprovisioningFactor: wrapperspb.UInt32(lastEndpoint)}
	}
	if !l.mixed || l.ring { // a ring needs the weights for itself
		return nil
	}
	// The endpoints of a version that fails must move its share, whatever their number.
	for _, group := range l.Out {
		weight := max(1, group.GetLoadBalancingWeight().GetValue()/uint32(len(group.GetLbEndpoints())))
		for _, e := range group.GetLbEndpoints() {
			e.LoadBalancingWeight = wrapperspb.UInt32(weight)
		}
	}
	return &endpointv3.ClusterLoadAssignment_Policy{WeightedPriorityHealth: true}
}

// endpointFactor scales the weight of an endpoint. An endpoint with the factor 0 is not listed.
type endpointFactor func(*locality.Endpoint) float64

func everyEndpoint(*locality.Endpoint) float64 { return 1 }

// addPriorities adds one priority with the localities that get traffic, and then those that stand by.
func (l *PriorityList) addPriorities(priorities []locality.Priority, active, standby endpointFactor) {
	for _, p := range priorities {
		for i := range p.Localities {
			l.add(&p.Localities[i], p.Localities[i].Weight, active)
		}
	}
	for _, p := range priorities {
		l.nextPriority()
		for i := range p.Localities {
			if backup := &p.Localities[i]; backup.Weight == 0 {
				l.add(backup, backup.Configured, standby)
			}
		}
	}
}

// PriorityList collects localities as gRPC demands them (gRFC A27): no gap in the priorities, no
// weight of 0, no address twice, and no locality twice in one priority.
type PriorityList struct {
	localities map[localityKey]*endpointv3.LocalityLbEndpoints
	listed     map[netip.AddrPort]*endpointv3.LocalityLbEndpoints
	ring       bool // clients hash their requests
	priority   uint32
	Out        []*endpointv3.LocalityLbEndpoints
	// sidecars is true for each listed address behind which every endpoint has a sidecar.
	sidecars map[netip.AddrPort]bool
	// own is the number of listed addresses that are not a last resort.
	own int
	// mixed is true if versions may share a priority.
	mixed bool
}

type localityKey struct {
	priority uint32
	catalog.Locality
	subZone string
}

func (l *PriorityList) nextPriority() {
	if n := len(l.Out); n > 0 {
		l.priority = l.Out[n-1].GetPriority() + 1
	}
}

// add divides a share among the endpoints of a locality.
func (l *PriorityList) add(at *locality.Locality, share uint32, factor endpointFactor) {
	weights := map[*endpointv3.LocalityLbEndpoints]float64{}
	var total float64
	for i := range at.Endpoints {
		e := &at.Endpoints[i]
		if share == 0 || e.Weight == 0 {
			continue
		}
		scale := factor(e)
		if scale == 0 {
			total += float64(e.Weight)
		} else if group := l.list(at, e); group != nil {
			weights[group] += scale * float64(e.Weight)
			total += float64(e.Weight)
		}
	}
	for group, weight := range weights {
		part := uint32(max(1, math.Round(float64(share)*weight/total)))
		group.LoadBalancingWeight = wrapperspb.UInt32(group.GetLoadBalancingWeight().GetValue() + part)
	}
}

// list adds the address or the lane of an endpoint, and returns the group that gets the endpoint's
// weight, or nil. A lane that several endpoints share is listed once, and gets the weight of them all.
func (l *PriorityList) list(at *locality.Locality, e *locality.Endpoint) *endpointv3.LocalityLbEndpoints {
	var buffer [gatewaysPerLane]netip.AddrPort
	targets := e.AppendTargets(buffer[:0], l.gatewaysPerLane())
	if len(targets) == 0 {
		return nil
	}
	l.noteSidecar(e, targets)
	if group := l.listed[targets[0]]; group != nil {
		if e.Remote == nil || group.GetPriority() != l.priority {
			return nil
		}
		return group
	}
	key := localityKey{l.priority, at.Locality, subZone(e)}
	group := l.localities[key]
	if group == nil {
		group = &endpointv3.LocalityLbEndpoints{Priority: l.priority, Locality: &corev3.Locality{Region: at.Region, Zone: at.Zone, SubZone: key.subZone}}
		l.localities[key], l.Out = group, append(l.Out, group)
	}
	for _, address := range targets {
		if l.listed[address] != nil {
			continue
		}
		listed := HealthyAt(address)
		if l.ring && e.Remote != nil {
			listed.Metadata = laneHashKey(e)
		}
		l.listed[address], group.LbEndpoints = group, append(group.LbEndpoints, listed)
	}
	return group
}

// gatewaysPerLane is 1 for a hash ring, where each endpoint must have one position.
func (l *PriorityList) gatewaysPerLane() int {
	if l.ring {
		return 1
	}
	return gatewaysPerLane
}

// subZone is the endpoint's cluster. gRPC's round robin ignores the weights of endpoints and
// keeps those of localities, so endpoints that weigh differently get localities of their own. So does
// each version, which load reports then count separately.
func subZone(e *locality.Endpoint) string {
	name := e.Cluster
	if e.Endpoint.Weight > 1 {
		name += "/weight-" + strconv.Itoa(int(e.Endpoint.Weight))
	}
	if e.Health == catalog.Degraded {
		name += "/degraded"
	}
	if e.Version != nil {
		name += "@" + e.Version.Service.String()
	}
	return name
}

func HealthyAt(address netip.AddrPort) *endpointv3.LbEndpoint {
	return &endpointv3.LbEndpoint{
		HealthStatus:   corev3.HealthStatus_HEALTHY,
		HostIdentifier: &endpointv3.LbEndpoint_Endpoint{Endpoint: &endpointv3.Endpoint{Address: SocketAt(address)}},
	}
}

// WeighEndpointsForRing makes a hash ring keep the weights of localities in every client.
//
// Envoy, and gRPC since gRFC A113, divide a locality's weight among its endpoints. Earlier gRPC
// clients multiply it by the weight of each endpoint, so a locality with more endpoints gets more
// than its share. Both agree if the endpoints' weights add up to the same total in every locality.
func WeighEndpointsForRing(localities []*endpointv3.LocalityLbEndpoints) {
	const total = 2000 // times the million that localities share, this fits in 32 bits
	for _, l := range localities {
		n := uint32(len(l.GetLbEndpoints()))
		for _, e := range l.GetLbEndpoints() {
			e.LoadBalancingWeight = wrapperspb.UInt32(max(1, (total+n/2)/n))
		}
	}
}

func Socket(host string, port uint16) *corev3.Address {
	return &corev3.Address{Address: &corev3.Address_SocketAddress{SocketAddress: &corev3.SocketAddress{
		Address: host, PortSpecifier: &corev3.SocketAddress_PortValue{PortValue: uint32(port)},
	}}}
}

func SocketAt(at netip.AddrPort) *corev3.Address { return Socket(at.Addr().String(), at.Port()) }

// LabelEndpoints gives each endpoint its locality as metadata. Envoy reads that from the endpoint of a
// request's last attempt, so the value is right after a retry in another region. Access logs need the region,
// and golden signals the [EndpointLabel].
func LabelEndpoints(localities []*endpointv3.LocalityLbEndpoints, forLogs, forSignals bool) {
	for _, l := range localities {
		fields := map[string]string{}
		if forLogs {
			fields["region"] = l.GetLocality().GetRegion()
		}
		if forSignals {
			fields[EndpointLabel] = endpointLabel(l.GetLocality())
		}
		labels := &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{MetadataKey: StringStruct(fields)}}
		for _, e := range l.GetLbEndpoints() {
			if own := e.GetMetadata(); own != nil {
				own.FilterMetadata[MetadataKey] = labels.GetFilterMetadata()[MetadataKey]
			} else {
				e.Metadata = labels
			}
		}
	}
}

func StringStruct(all ...map[string]string) *structpb.Struct {
	out := &structpb.Struct{Fields: map[string]*structpb.Value{}}
	for _, fields := range all {
		for name, text := range fields {
			out.Fields[name] = structpb.NewStringValue(text)
		}
	}
	return out
}

// gatewaysPerLane is on how many gateways a client gets each lane. With two, it survives the loss of one
// without the help of a replica. More would only multiply its connections.
const gatewaysPerLane = 2

// laneHashKey fixes the position of a lane on a hash ring. By default that follows the address, which
// changes whenever a gateway on either side is replaced.
func laneHashKey(e *locality.Endpoint) *corev3.Metadata {
	key := e.Cluster + "/" + strconv.Itoa(int(e.Slot))
	if e.Version != nil {
		key += "@" + e.Version.Service.String()
	}
	return &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{"envoy.lb": StringStruct(map[string]string{"hash_key": key})}}
}
