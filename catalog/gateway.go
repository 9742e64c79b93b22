package catalog

import (
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// The kinds of objects that describe east-west gateways. Only the region in an object's name may write it.
const (
	KindGateway          ObjectKind = "networkgateway"   // Spec is a [Gateway]; see [GatewayKey]
	KindTunnelGeneration ObjectKind = "tunnelgeneration" // Spec is a [TunnelGeneration]; named after the region
)

// The fixed ports of a gateway. It also listens on two ports for each [Lane], which lead to endpoints in another network.
const (
	// GatewayTunnelPort accepts tunnels from the gateways of other networks, over mTLS.
	GatewayTunnelPort = 7445
	// GatewayProbePort accepts the probes of replicas, over mTLS.
	GatewayProbePort = 7446
	// GatewayStatusPort serves readiness and metrics, in plaintext.
	GatewayStatusPort = 7447
)

// GatewayAccount is the service account in the SPIFFE ID of a gateway.
const GatewayAccount = "federator-gateway"

// The limits of a region's gateways. Readers ignore what exceeds them.
const (
	MaxGateways         = 64
	MaxGatewayAddresses = 8 // of [Gateway.Advertise]
)

// Gateway is one Envoy of a region's pool. The replica that serves its configuration registers it.
type Gateway struct {
	// Name is unique in the region. It is part of the object's name.
	Name    string `json:"-"`
	Cluster string `json:"cluster"`
	// Identity is the SPIFFE ID that the gateway presented.
	Identity string `json:"identity"`
	// Address is where the clients and replicas of its own network reach it.
	Address netip.Addr `json:"address"`
	// Advertise lists the HOST:PORT at which other networks reach its tunnel port. Gateways behind
	// one load balancer list the same. It is empty while the balancer has no address.
	Advertise []string `json:"advertise,omitempty"`
	// Withdrawn is set by the region's leader while the gateway is draining or does not answer.
	Withdrawn bool `json:"withdrawn,omitempty"`
	// Balances is always written as true. Replicas of release 0.8.0 use no balancing lanes without it.
	Balances bool `json:"balances,omitempty"`
}

// GatewayKey returns the key of a gateway's object. The name is REGION/NAME.
func GatewayKey(region, name string) ObjectKey { return ObjectKey{KindGateway, region + "/" + name} }

// ReadGateway decodes an object. The gateway is nil unless the object is a valid one that its own
// region wrote.
func ReadGateway(o *Object) (region string, g *Gateway) {
	if o == nil || o.Kind != KindGateway || o.Deleted {
		return "", nil
	}
	g = new(Gateway)
	region, g.Name, _ = strings.Cut(o.Name, "/")
	if o.Version.Region != region || g.Name == "" || json.Unmarshal(o.Spec, g) != nil || !g.Address.IsValid() {
		return "", nil
	}
	g.Advertise = g.Advertise[:min(len(g.Advertise), MaxGatewayAddresses)]
	return region, g
}

// TunnelGeneration moves the clients in other networks off a gateway that is draining. A client cannot know which remote gateway
// carries its connection, and a tunnel cannot ask it to reconnect. So every [Lane] has two ports, and a change of port makes
// all clients reconnect.
//
// The region's leader first raises Gateways, which makes the gateways of other networks use new connections for new tunnels.
// It then sets Clients to the same value. The lowest bit of Clients selects the port of a lane.
type TunnelGeneration struct {
	Gateways uint64 `json:"gateways"`
	Clients  uint64 `json:"clients"`
}

// ReadTunnelGeneration decodes an object. It returns zero unless the region wrote the object itself.
func ReadTunnelGeneration(o *Object) (g TunnelGeneration) {
	if o == nil || o.Deleted || o.Version.Region != o.Name || json.Unmarshal(o.Spec, &g) != nil {
		return TunnelGeneration{}
	}
	return g
}

// GatewayPool holds the gateways of one region.
type GatewayPool struct {
	Region string
	// Gateways is ordered by name, and never empty.
	Gateways   []Gateway
	Generation TunnelGeneration
}

// Advertised returns the addresses that the gateways of other networks dial, in order. It leaves out
// withdrawn gateways, unless no other has an address. The pool may be nil.
func (p *GatewayPool) Advertised() []string {
	if p == nil {
		return nil
	}
	var active, withdrawn []string
	for _, g := range p.Gateways {
		if g.Withdrawn {
			withdrawn = append(withdrawn, g.Advertise...)
		} else {
			active = append(active, g.Advertise...)
		}
	}
	if len(active) == 0 {
		active = withdrawn
	}
	slices.Sort(active)
	return slices.Compact(active)
}

// GatewayState is the result of probing a gateway of the replica's own network.
type GatewayState string

// The states of a gateway. It has none before its first probe has ended.
const (
	GatewayReady       GatewayState = "ready"
	GatewayDraining    GatewayState = "draining"
	GatewayUnreachable GatewayState = "unreachable"
)

// GatewayHealth is what a replica has found out about a gateway of its own network.
type GatewayHealth struct {
	State GatewayState
	// Reaches holds the regions of other networks to which the gateway has a working tunnel.
	Reaches map[string]bool
}

func (h GatewayHealth) equal(other GatewayHealth) bool {
	return h.State == other.State && maps.Equal(h.Reaches, other.Reaches)
}

func (c *Catalog) gatewayPools(gateways []*Object, networkOfRegion map[string]string) map[string]*GatewayPool {
	pools := map[string]*GatewayPool{}
	for _, o := range gateways {
		region, g := ReadGateway(o)
		if g == nil || networkOfRegion[region] == "" { // the gateway is invalid, or its region is unknown or removed
			continue
		}
		if pools[region] == nil {
			pools[region] = &GatewayPool{Region: region, Generation: ReadTunnelGeneration(c.objects.find(ObjectKey{KindTunnelGeneration, region}))}
		}
		if p := pools[region]; len(p.Gateways) < MaxGateways {
			p.Gateways = append(p.Gateways, *g)
		}
	}
	return pools
}
