package catalog

import (
	"fmt"
	"maps"
	"net/netip"
	"time"
)

// Health is the state of one endpoint. Unknown, Healthy and Degraded endpoints may serve.
// Package locality defines how each is weighted.
type Health uint8

// The health states, as Envoy's health_status names them.
const (
	// Unknown means that a health check is configured but has no result yet. Kubernetes, which has no such check, reports it for
	// a pod that is starting or stopping. [Backend.Health] has that pod as unhealthy, but it does not count; see [Backend.Counts].
	Unknown Health = iota
	Healthy
	// Degraded endpoints serve only when no healthy endpoint is left.
	Degraded
	Unhealthy
	// Draining endpoints are being removed, and get no new clients.
	Draining
)

// Protocol is the transport protocol of a port.
type Protocol string

// The protocols a port can have.
const (
	TCP  Protocol = "TCP"
	UDP  Protocol = "UDP"
	SCTP Protocol = "SCTP"
)

// Port is one port of a service. Name may be empty for a service's only port;
// SRV records exist for named ports only (Multi-Cluster Services DNS 1.0.0).
type Port struct {
	// Name has up to 15 characters of a-z, 0-9 and hyphens, including a letter. Only a named port has its own SRV name.
	Name string `json:"name,omitempty"`
	// Protocol is TCP, which is the default, UDP or SCTP.
	Protocol Protocol `json:"protocol"`
	// Number is from 1 to 65535.
	Number uint16 `json:"port"`
	// AppProtocol is the protocol of the application, such as http or grpc.
	AppProtocol string `json:"appProtocol,omitempty"`
}

// Endpoint is one address of a service in a cluster.
type Endpoint struct {
	// ID is unique within the endpoint set and stable while the endpoint lives.
	ID      string     `json:"id"`
	Address netip.Addr `json:"address"`
	Zone    string     `json:"zone,omitempty"`
	// Hostname names the endpoint of a headless service.
	Hostname string `json:"hostname,omitempty"`
	// Weight is this endpoint's share within its locality, 1 to 65535.
	Weight uint32 `json:"weight"`
	// Ports overrides the number of named service ports at this endpoint.
	Ports map[string]uint16 `json:"ports,omitempty"`
	// Health is reported by the source. It is [Unknown] if a check decides.
	Health Health `json:"health"`
	// Slot selects the [Lane] by which other networks reach the endpoint, 1 to [MaxSlots]. It stays
	// the same while the endpoint exists. Endpoints share a slot only if the set has too many. It
	// is 0 until the federation has a second network, and if the set cannot be tunnelled. The region's
	// state machine assigns it, and sources leave it 0.
	Slot uint8 `json:"slot,omitempty"`
	// Sidecar is the service account of the endpoint's pod, in the namespace of the service, if a transparent
	// sidecar accepts mTLS on all its ports.
	Sidecar string `json:"sidecar,omitempty"`
	// Origin is empty for an endpoint of the set's own Source, if that is a file, the API or Kubernetes. Otherwise
	// it is "kube", or names the machine that registered the endpoint. The origin then also reports the
	// endpoint's health, and the health owner does not apply the set's Check to it.
	Origin string `json:"origin,omitempty"`
}

// PortNumber returns the number of the service port p at this endpoint.
func (e *Endpoint) PortNumber(p Port) uint16 {
	if n, ok := e.Ports[p.Name]; ok {
		return n
	}
	return p.Number
}

// SharePorts makes adjacent endpoints with equal port overrides share one map. Call it before
// the endpoints are published. The pods of a service usually have the same ports, and separate
// maps would dominate their memory use.
func SharePorts(endpoints []Endpoint) {
	for i := 1; i < len(endpoints); i++ {
		if before := endpoints[i-1].Ports; len(before) > 0 && maps.Equal(before, endpoints[i].Ports) {
			endpoints[i].Ports = before
		}
	}
}

// SetKey identifies an endpoint set: exactly one region, the cluster's own,
// writes it.
type SetKey struct {
	Cluster string      `json:"cluster"`
	Service ServiceName `json:"service"`
}

// String returns "cluster/namespace/name".
func (k SetKey) String() string { return k.Cluster + "/" + k.Service.String() }

// EndpointSet is everything one cluster exports of one service. Values are
// shared and must not be changed once published.
type EndpointSet struct {
	SetKey
	// Source is what the set came from: "file", "api" or "kube".
	Source   string `json:"source"`
	Headless bool   `json:"headless,omitempty"`
	Ports    []Port `json:"ports"`
	Check    *Check `json:"check,omitempty"`
	// CreatedAt decides conflicts between clusters: the oldest wins (KEP-1645).
	CreatedAt time.Time `json:"createdAt"`
	// AffinitySeconds is for how long a client of the service's virtual address
	// keeps its endpoint, 1 to [MaxAffinitySeconds]; 0 is no session affinity.
	AffinitySeconds uint32 `json:"affinitySeconds,omitempty"`
	// Properties are further settings of the exported service. Optional.
	Properties *Properties `json:"properties,omitempty"`
	// Identities are the workloads that serve the set; see [ValidateIdentities]. A set with
	// identities offers mTLS.
	Identities []string `json:"identities,omitempty"`
	// Unexported marks a set that is published only as a backend of its cluster's routes. Clients
	// cannot look it up by name.
	Unexported bool       `json:"unexported,omitempty"`
	Endpoints  []Endpoint `json:"endpoints"`
	// Hosts are the endpoints that were written as host names. They have no address, and their ID starts with
	// the name. Endpoints has one entry for each of their addresses. Hosts are not sent to other regions.
	Hosts []Endpoint `json:"hosts,omitempty"`
}

// MaxAffinitySeconds bounds [EndpointSet.AffinitySeconds]: a day, as Kubernetes
// bounds it.
const MaxAffinitySeconds = 86400

// HealthTable is the committed health of the endpoints of one set. Endpoints that are not
// listed have the health that their source reports.
type HealthTable struct {
	SetKey
	Health map[string]Health `json:"health"`
}

// HealthChange is one change of one endpoint's health.
type HealthChange struct {
	Service  ServiceName   `json:"service"`
	Endpoint string        `json:"endpoint"`
	Health   Health        `json:"health"`
	Version  HealthVersion `json:"version"`
}

// HealthDelta carries health changes of one cluster. It can change only known endpoints, and
// expires unless the region's records confirm it.
type HealthDelta struct {
	Cluster string         `json:"cluster"`
	Changes []HealthChange `json:"changes"`
}

var healthNames = [...]string{"unknown", "healthy", "degraded", "unhealthy", "draining"}

// String returns the lower-case name of the state.
func (h Health) String() string {
	if int(h) < len(healthNames) {
		return healthNames[h]
	}
	return "invalid"
}

// MarshalText writes the name of the state.
func (h Health) MarshalText() ([]byte, error) { return []byte(h.String()), nil }

// UnmarshalText reads the name of a state.
func (h *Health) UnmarshalText(b []byte) error {
	for i, name := range healthNames {
		if name == string(b) {
			*h = Health(i)
			return nil
		}
	}
	return fmt.Errorf("health %q: expected unknown, healthy, degraded, unhealthy or draining", b)
}
