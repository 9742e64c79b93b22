package catalog

import (
	"bytes"
	"encoding/json"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/identity"
)

// ObjectKind tells what the Spec of an [Object] holds.
type ObjectKind string

// The kinds of last-writer-wins objects.
const (
	KindPolicy     ObjectKind = "policy"     // Spec is a [Policy]
	KindEvacuation ObjectKind = "evacuation" // Spec is a [RegionEvacuation]
	KindOperator   ObjectKind = "operator"   // Spec is an [Operator]
	KindExportRule ObjectKind = "exportrule" // Spec is an [ExportRule]
)

// The kinds of objects by which credentials are revoked.
const (
	// KindProvenance records with whose certificates a credential was created.
	KindProvenance ObjectKind = "provenance"
	// KindDeparture records the keys of a replica that was removed from its region.
	KindDeparture ObjectKind = "departure"
)

// MaxSpec limits the spec of an object, in bytes of JSON. Regions neither write nor accept larger ones.
const MaxSpec = 64 << 10

// ObjectKey identifies an object across the federation.
type ObjectKey struct {
	Kind ObjectKind `json:"kind"`
	Name string     `json:"name"`
}

// String returns "kind/name".
func (k ObjectKey) String() string { return string(k.Kind) + "/" + k.Name }

// KindSignatureList is the kind in which release 0.8 and earlier signed lists of objects. Those are ignored, and then dropped.
const KindSignatureList ObjectKind = "signature"

// TombstoneLifetime is how long every region remembers a deletion.
const TombstoneLifetime = 400 * 24 * time.Hour

// Object is a federation-wide fact that any region may write; the last writer wins by [ObjectVersion]. A deletion is an object with
// Deleted set, called a tombstone. Nothing else deletes an object.
type Object struct {
	ObjectKey
	Version ObjectVersion   `json:"version"`
	Spec    json.RawMessage `json:"spec,omitempty"`
	Deleted bool            `json:"deleted,omitempty"`
	// Acks names the regions that held a tombstone. Only the replay of the logs of release 0.8 and earlier reads it.
	Acks []string `json:"acks,omitempty"`
	// Actor made the change, for the audit trail.
	Actor string `json:"actor"`
	// Signature is nil for a moment after the write, and while the writer is the only region.
	Signature *Signature `json:"signature,omitempty"`
	// Unconfirmed marks a copy from a backup so old that the other regions may have deleted the object, and forgotten that.
	// Such a copy is in effect only in the restored region, until that has compared it with another region.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
}

// SameWrite reports whether two copies have the same version and content. other may be nil.
func (o *Object) SameWrite(other *Object) bool {
	return other != nil && o.Version == other.Version && o.Deleted == other.Deleted && bytes.Equal(o.Spec, other.Spec)
}

// IsFromOperator reports whether a person wrote this version. What a replica has written, it writes again by itself.
func (o *Object) IsFromOperator() bool {
	id, err := identity.ParseIDString(o.Actor)
	return o.Kind != KindSignatureList && (err != nil || id.Kind != identity.Replica) // those lists name no actor
}

// Signature proves who wrote a version of an object, even if another region forwards it.
type Signature struct {
	// Key is the SubjectPublicKeyInfo of a region's CA.
	Key   []byte `json:"key"`
	Value []byte `json:"value"`
}

// Equal reports whether two signatures are the same. Either may be nil.
func (s *Signature) Equal(other *Signature) bool {
	return s == other || s != nil && other != nil && bytes.Equal(s.Value, other.Value) && bytes.Equal(s.Key, other.Key)
}

// DefaultPolicy is the name of the policy that applies to services without one of their own, and from which
// those inherit. A service's own policy is named "namespace/name".
const DefaultPolicy = "default"

// Policy configures how a service is resolved. The zero value of a field selects that of the default policy, and then the built-in
// default. An empty list is not the zero value.
type Policy struct {
	// Inherit says whether the unset fields of a service's policy come from the default policy. Nil means yes in a user's
	// file, and no in a stored policy; see [Policy.ForStorage].
	Inherit *bool `json:"inherit,omitempty"`
	// RegionOrder ranks the regions after the client's own; regions it does not
	// name follow by measured round-trip time.
	RegionOrder []string `json:"regionOrder,omitzero"`
	// RegionOrderFrom overrides RegionOrder for clients in the named region.
	RegionOrderFrom map[string][]string `json:"regionOrderFrom,omitzero"`
	// FixedOrder ranks the regions of the order before the client's own, so that one region
	// is active for all clients and the others stand by.
	FixedOrder *bool `json:"fixedOrder,omitempty" protocol:"16"`
	// Weights gives localities ("region" or "region/zone") a relative weight, 0 to
	// 1000000. Regions with a weight share one priority instead of being ranked, and
	// a zone that is not named beside others of its region has 1.
	Weights map[string]uint32 `json:"weights,omitzero"`
	// OverprovisioningPercent sets the spill-over threshold: a priority keeps all
	// its traffic while healthy * this / 100 covers it. 100 to 1000, default 140.
	OverprovisioningPercent uint32 `json:"overprovisioningPercent,omitempty"`
	// PanicThresholdPercent: below this share of available endpoints health checks are
	// ignored. 0 to 100, where 0 turns panic off. If it is nil, they are ignored only while no endpoint is available.
	PanicThresholdPercent *uint32 `json:"panicThresholdPercent,omitempty"`
	// FailoverRegions, when set, lists the only regions that may serve.
	FailoverRegions []string `json:"failoverRegions,omitzero"`
	// Ramp is the time over which recovered capacity regains its share, up to 10 minutes. Nil
	// selects the default, which is 0 with a fixed order.
	Ramp *Duration `json:"ramp,omitempty"`
	// Safety is what must remain of the service during drills and evacuations.
	Safety *Safety `json:"safety,omitempty"`
	// RegionGroups lists regions that share one priority, at the position of the best of them. A
	// client's own region is never part of a group.
	RegionGroups [][]string `json:"regionGroups,omitzero" protocol:"19"`
	// SpreadWithin lets regions that are ranked by round-trip time share one priority with the
	// nearest of them, if they are at most this much further away.
	SpreadWithin *Duration `json:"spreadWithin,omitempty" protocol:"19"`
	// Capacity limits the traffic that a locality gets while others have room.
	Capacity *Capacity `json:"capacity,omitempty" protocol:"19"`
	// Failback delays the return of traffic to a locality that has failed.
	Failback *Failback `json:"failback,omitempty" protocol:"19"`
	// OutsideTraffic lets a DNS provider or a CDN ask each region whether it should take the service's traffic.
	OutsideTraffic *OutsideTraffic `json:"outsideTraffic,omitempty" protocol:"20"`
	// SkipProbes keeps "federator check --probe" from connecting to the service's endpoints. Health checks go on.
	SkipProbes *bool `json:"skipProbes,omitempty" protocol:"20"`
	// TestRequest is sent during drills.
	TestRequest *TestRequest `json:"testRequest,omitempty" protocol:"20"`
	// CloseConnections makes machines close the kept connections of an endpoint that is evacuated, drilled or in maintenance.
	CloseConnections *bool `json:"closeConnections,omitempty" protocol:"22"`
	// IgnoreCallers are up to 32 networks, such as 10.0.9.0/24, whose connections machines neither report nor close. It is for
	// monitoring, which calls each endpoint by its address.
	IgnoreCallers []string `json:"ignoreCallers,omitzero" protocol:"22"`
	// SingleWriter gives all traffic to one region, which a [PrimaryRecord] names. The default policy cannot have it.
	SingleWriter bool `json:"singleWriter,omitempty" protocol:"25"`
}

// HasCapacity reports whether the policy declares a capacity.
func (p Policy) HasCapacity() bool { return p.Capacity != nil }

// Allows reports whether [Policy.FailoverRegions] lets a region serve.
func (p *Policy) Allows(region string) bool {
	return len(p.FailoverRegions) == 0 || slices.Contains(p.FailoverRegions, region)
}

// ForbidsOwnPods reports whether the pods of a Service in a region may have to get no call although they are ready. Kubernetes routes a
// Service with a selector to those pods whenever a deployment tool restores the selector, or no replica runs. So such a Service
// cannot keep its name under the policy.
func (p *Policy) ForbidsOwnPods(region string) bool { return p.SingleWriter || !p.Allows(region) }

// OrderFrom returns the order of the regions for the clients in a region.
func (p *Policy) OrderFrom(clientRegion string) []string {
	if order, ok := p.RegionOrderFrom[clientRegion]; ok {
		return order
	}
	return p.RegionOrder
}

// Position returns the index of a region in [Policy.OrderFrom]. The regions that are not listed share the one after the last.
func (p *Policy) Position(clientRegion, region string) int {
	order := p.OrderFrom(clientRegion)
	if i := slices.Index(order, region); i >= 0 {
		return i
	}
	return len(order)
}

// FailsOverOneWay reports whether traffic must never return to a region by itself, once a later one in the order has replaced it. The
// policy has one active region, leaves the failback to an operator, and prefers no answer to a wrong one.
func (p *Policy) FailsOverOneWay() bool {
	isPanicOff := p.PanicThresholdPercent != nil && *p.PanicThresholdPercent == 0
	return p.HasFixedOrder() && p.Failback != nil && p.Failback.Manual && isPanicOff
}

// IgnoredNetworks returns [Policy.IgnoreCallers], without invalid entries.
func (p *Policy) IgnoredNetworks() (networks []netip.Prefix) {
	for _, written := range p.IgnoreCallers {
		if network, err := netip.ParsePrefix(written); err == nil {
			networks = append(networks, network)
		}
	}
	return networks
}

// TestRequest is a harmless HTTP GET request to a service, which succeeds with a status from 200 to 299, or a TCP connection.
type TestRequest struct {
	// Port is a TCP port of the service.
	Port uint32 `json:"port"`
	// Path begins with a slash, and may have a query. Without it, the test only opens a connection.
	Path string `json:"path"`
	// TLS makes the request use TLS. The server's certificate is not verified.
	TLS bool `json:"tls,omitempty"`
	// Contains is a text that the body of the response must have, or without a path the server's greeting.
	Contains string `json:"contains,omitempty"`
	// Timeout is how long the whole request may take, from 10ms to 5s. The default is 2s.
	Timeout *Duration `json:"timeout,omitempty"`
}

// OutsideTraffic describes the DNS provider or the CDN that sends a service's users to its regions.
type OutsideTraffic struct {
	// Regions are those to which the provider can send users. The default is all regions.
	Regions []string `json:"regions,omitempty"`
	// ProviderDelay is how long the provider needs to move the users, including the TTL of its answers. 1s to 24h, default 2m30s.
	ProviderDelay *Duration `json:"providerDelay,omitempty"`
}

// Capacity declares how many requests the endpoints of a service can serve.
type Capacity struct {
	// RequestsPerEndpoint is the rate per second of an endpoint with the weight 1.
	RequestsPerEndpoint uint32 `json:"requestsPerEndpoint"`
	// UnreportedDemand is the requests per second of the clients that send no load reports, by
	// the clients' locality ("region" or "region/zone").
	UnreportedDemand map[string]uint32 `json:"unreportedDemand,omitempty"`
	// Load measures the demand that is neither reported nor declared.
	Load *LoadQuery `json:"load,omitempty" protocol:"20"`
}

// LoadQuery asks a Prometheus server for the requests per second that a service's endpoints in one region receive.
type LoadQuery struct {
	// Prometheus is the name of a server in each region's file of alarm credentials.
	Prometheus string `json:"prometheus"`
	// Query is a PromQL expression with one value. "$region" stands for the name of the region.
	Query string `json:"query"`
}

// Failback says when traffic returns to a locality that has failed. Exactly one field is set.
type Failback struct {
	// After is how long the locality must have been healthy, from 1s to 24h.
	After *Duration `json:"after,omitempty"`
	// Manual leaves the return to an operator.
	Manual bool `json:"manual,omitempty"`
}

// Role is what an operator may do; each includes the ones before it.
type Role string

// The roles.
const (
	RoleViewer   Role = "viewer"
	RoleOperator Role = "operator"
	RoleAdmin    Role = "admin"
)

// Operator grants a role to the holder of spiffe://TD/operator/NAME.
type Operator struct {
	Role Role `json:"role"`
	// Grant is chosen when the role is granted or changed, and is in each certificate issued for it, so
	// that earlier certificates stay invalid if the name is used again. A role
	// that release 0.2 or older wrote has none, and accepts every certificate of its name.
	Grant string `json:"grant,omitempty"`
}

// Duration is a time.Duration that reads and writes as "10m30s".
type Duration = traffic.Duration
