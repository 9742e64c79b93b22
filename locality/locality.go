package locality

import (
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

// Unit is 100 % of a share or a factor, which are in parts per million.
const Unit = 1_000_000

// The built-in defaults of a [catalog.Policy].
const (
	DefaultOverprovisioning = 140
	DefaultRamp             = 10 * time.Second
)

// Input is everything a resolution depends on.
type Input struct {
	Service    *catalog.Service
	Conditions *catalog.Conditions
	// Client is the client's locality. If its region is empty, the replica's own region is used.
	Client catalog.Locality
	// Pin, when set, is the only region that may serve.
	Pin string
	// Ramp limits the traffic to localities that have just recovered; see [SparseRamps].
	Ramp Factors
	// Port is the TCP port of the service that the client connects to. It selects the split, and
	// fills in [Endpoint.Port]. It is 0 for clients that get only addresses; they follow a split
	// only if that is correct for every port (see [Resolution.Unsplit]).
	Port uint16
	// Cluster is the client's cluster, if it is known. It matters only for a service whose
	// traffic policy prefers the local cluster.
	Cluster string
	// Backends, if set, are the backends of one rule of a route. They replace the split of the
	// port. Backends with a Problem are skipped. A single backend gets all traffic, whatever its
	// weight. Only backends that are limited to one cluster fail over to the service's other clusters.
	Backends []traffic.Backend
	// Mirror is true if Backends receive copies of requests, which must never reach the service itself.
	Mirror bool
	// Reporting is true for a client that sends load reports. Only such clients are sent to a
	// locality whose breaker is half-open.
	Reporting bool
	// DirectOnly is true for a client that cannot use gateways, such as one that takes endpoint
	// addresses from DNS, or that sends UDP. It gets no endpoint of another network. It is implied if
	// the service cannot be tunnelled; see [CanTunnel].
	DirectOnly bool
	// Divisions, if set, saves work when a service with a capacity is resolved for several clients.
	Divisions *Divisions
}

// Factors are the admitted parts of the healthy capacity of localities, in parts
// per million. Localities that are not listed are admitted in full. Each version of a service
// ramps separately, and its localities have the name of the version appended to their zone.
type Factors map[catalog.Locality]uint32

// Resolution says where the clients of one service in one locality are sent.
// Everything in it is ordered and depends on the [Input] alone.
type Resolution struct {
	Service catalog.ServiceName
	Client  catalog.Locality
	// Policy is the name of the policy in effect, "" for the built-in defaults.
	Policy string
	// Priorities is the failover order. No priority is empty, and the loads add up to 100.
	Priorities []Priority
	// Omitted lists the localities that must not serve, and why.
	Omitted []Omission
	// Ignored lists the exclusions that were not applied, because they would have left no endpoint
	// or broken a safety rule.
	Ignored []Omission
	// Stale is true if some traffic goes to endpoints whose state cannot be confirmed now.
	Stale bool
	// Degraded is true if some traffic goes to degraded endpoints.
	Degraded bool
	// Panic is true if some traffic goes to a priority in panic mode.
	Panic bool
	// Drill is the drill that applies to the service. It is nil if the drill is ignored, or if its scope has no endpoint
	// that this client could use.
	Drill *Drill
	// Versions lists the backends of the splits that apply, including those without traffic.
	Versions []Version
	// Unsplit says why the service's own endpoints are used although it has a split.
	Unsplit string

	in       Input
	partial  []Omission // see [plan.partial]
	laneless []lanelessEndpoint
	// trustsDoubted is true if endpoints count as healthy only because there are no others; see doubt.go.
	trustsDoubted bool
}

// Version is one backend of a split. Its shares are in parts per million.
type Version struct {
	Service catalog.ServiceName
	// Cluster is set if only the endpoints of that cluster serve.
	Cluster string
	// Configured is the backend's share of the split by its weight, and Achieved the share that it
	// gets now. A cluster's split divides only the traffic that the cluster receives.
	Configured uint32
	Achieved   uint32
	// Share is the backend's share of all traffic.
	Share uint32
	// Reason says why the backend gets less than its configured share.
	Reason string
}

// Drill describes the effect of a drill on one service.
type Drill struct {
	ID    string
	Scope catalog.Scope
	// Share is the part of its traffic that the scope loses, in parts per million.
	Share uint32
	// LossPanics is true if a real loss of the scope would leave the service in panic mode. The drill itself never causes that.
	LossPanics bool
}

// Priority is one level of the failover order.
type Priority struct {
	// Load is the percentage of all traffic that this priority gets, and
	// DegradedLoad the part of it that goes to degraded endpoints.
	Load         uint32
	DegradedLoad uint32
	// Health is min(100, floor(overprovisioning * healthy / total)), before any ramp.
	Health uint32
	// Panic is true if this priority ignores health checks. Pods that are not ready still get no traffic.
	Panic bool
	// Weighted is true if the policy's weights divide this priority among its regions.
	Weighted   bool
	Localities []Locality
}

// Locality is one (region, zone) of a priority. A (region, zone) appears at most once in a
// resolution for each Version, and once more if the client's own cluster is preferred.
type Locality struct {
	catalog.Locality
	// Version is the version that all its endpoints belong to; see [Endpoint.Version].
	Version *traffic.Target
	// OwnCluster is true if it holds the endpoints of the client's cluster, which are preferred.
	OwnCluster bool
	// Why is the reason for the region's rank. RTT is set if that is [ByMeasurement].
	Why Reason
	RTT time.Duration
	// Configured is the locality's share of its priority regardless of health, in parts per million. It follows the policy's
	// weights, or by default the weights of the endpoints.
	Configured uint32
	// Weight is the effective share of all traffic, in parts per million.
	Weight uint32
	// Serving tells which of its endpoints serve.
	Serving Serving
	// Total, Healthy and Degraded count endpoints.
	Total    int
	Healthy  int
	Degraded int
	// Admitted is the part of the healthy capacity that is let in, in parts per
	// million; less than [Unit] while the locality ramps up.
	Admitted uint32
	// Stale is true if the state of some of these endpoints cannot be confirmed now.
	Stale     bool
	Endpoints []Endpoint
}

// uncounted returns how many of the endpoints in Total are starting or stopping.
func (l *Locality) uncounted() (n int) {
	for i := range l.Endpoints {
		if l.Endpoints[i].Uncounted {
			n++
		}
	}
	return n
}

// Endpoint is one endpoint of a locality. If it is in another network than the client, its Address is
// the zero value, its Port is 0, and Remote says how to reach it.
type Endpoint struct {
	*catalog.Endpoint
	Cluster string
	// Weight is the endpoint's share relative to the others in its locality, or 0 if it gets no
	// traffic. The configured weight is Endpoint.Weight.
	Weight uint32
	// Health is the effective health.
	Health catalog.Health
	// Uncounted is true if the endpoint is starting or stopping, and so does not lower the health of its priority.
	Uncounted bool
	// Leaving is the part of its traffic that a partial exclusion moves, in parts per million.
	Leaving uint32
	// Port is the number to connect to. It is 0 if [Input.Port] is 0, or if the endpoint's
	// cluster does not expose that port.
	Port uint16
	// Version is the backend that the endpoint belongs to, as a key of catalog.Service.Versions.
	// It is nil if the endpoint belongs to the service itself. Compare versions by value.
	Version *traffic.Target
	// Remote is set if the client reaches the endpoint through gateways.
	Remote *Remote
}

// Omission is an excluded locality. Zone is empty if the whole region is excluded. Cluster is set if a drill or an
// evacuation excludes only the endpoints of that cluster.
type Omission struct {
	catalog.Locality
	Cluster string
	Cause   Cause
	// Share is the part of its traffic that an evacuation, a breaker, a hold or a drill takes, in parts per million. It is 0 for the
	// other causes, which take all.
	Share uint32
	// Drill is the ID of the drill, if that is the cause.
	Drill string
	// Evacuation is the name of the evacuation's object, if that is the cause.
	Evacuation string
	// Rule explains why the exclusion was ignored. It begins with a verb, as in "would leave 1
	// region serving, the policy asks for 2". It is empty if the exclusion would have left no
	// usable endpoint.
	Rule string
	// Version names the backend for which an exclusion was ignored, unless that is the service itself.
	Version string
}

// String returns what is left out, such as "us-west/a" or "us-west, cluster west-1".
func (o Omission) String() string { return o.scope().String() }

func (o Omission) scope() catalog.Scope {
	return catalog.Scope{Region: o.Region, Zone: o.Zone, Cluster: o.Cluster}
}

// Serving is a bit set that says which endpoints of a locality get traffic.
type Serving uint8

// The bits of a [Serving].
const (
	ServeHealthy  Serving = 1 << iota // the healthy endpoints
	ServeDegraded                     // the degraded endpoints
	ServeAll                          // all endpoints, in panic mode
)

func (s Serving) includes(h catalog.Health) bool {
	return s&ServeAll != 0 ||
		s&ServeHealthy != 0 && h == catalog.Healthy ||
		s&ServeDegraded != 0 && h == catalog.Degraded
}

// Reason is why a locality has its rank.
type Reason uint8

// The reasons, best rank first.
const (
	SameZone      Reason = iota // the client's own zone
	SameRegion                  // the client's own region
	ByPolicy                    // the region order of the policy
	ByMeasurement               // the measured round-trip time
	ByName                      // alphabetical order, if nothing else applies
)

// Cause is why a locality is left out.
type Cause uint8

// The causes. [plan.choose] has the order in which they apply.
const (
	NotPinned    Cause = iota // the queried name is pinned to another region
	NotAllowed                // the policy's failoverRegions do not list it
	RegionOut                 // neither its replicas nor its endpoints answer from here
	WeIsolated                // this region is cut off from every other region
	Evacuated                 // an evacuation excludes it
	ZeroWeight                // the policy gives it weight 0
	Drilled                   // a drill excludes it
	Failing                   // its breaker is open, because too many requests fail there
	NoPath                    // it is in another network, and the path to it is not up, or no gateway port forwards to it
	OtherNetwork              // it is in another network, and the client cannot use gateways
	Held                      // it has failed, and the policy delays the failback
	Detour                    // it has fallen silent, and there is no verdict yet
)

var causeNames = [...]string{"not-pinned", "not-in-failover-regions", "out", "isolated", "evacuated", "zero-weight",
	"drilled", "failing", "no-path", "other-network", "held", "detour"}

// String returns the name of the cause.
func (c Cause) String() string { return causeNames[c] }

// Empty reports whether no endpoint gets traffic: the policy allows none, all are pods that are not ready, or all
// are dead and panic mode is off.
func (r Resolution) Empty() bool {
	for i := range r.Priorities {
		for j := range r.Priorities[i].Localities {
			l := &r.Priorities[i].Localities[j]
			if l.Weight > 0 && slices.ContainsFunc(l.Endpoints, func(e Endpoint) bool { return e.Weight > 0 }) {
				return false
			}
		}
	}
	return true
}
